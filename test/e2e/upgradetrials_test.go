package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestTrialsAcrossUpgrade: changes that one version has begun get a true verdict from the other.
//
//test:part old-releases
func TestTrialsAcrossUpgrade(t *testing.T) {
	t.Parallel()
	previous, current := program(t, released.Newest().Program("doproxy")), program(t, "doproxy")
	for name, versions := range map[string][2]string{"upgrade": {previous, current}, "rollback": {current, previous}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startWith(t, versions[0], "--desired", "1")
			c.follows(1)
			c.beginTrials(versions[0])
			for i := range c.Nodes {
				c.replaceAgent(versions[1], i)
			}
			c.checkVerdicts(versions[1])
		})
	}
}

// trialPool returns the line of a pool file for one droplet that runs an image.
func (c *cluster) trialPool(name, tag, backend string) string {
	return fmt.Sprintf("  - {name: %s, min: 1, max: 1, template: {region: nyc3, size: s-1vcpu-1gb, container: {image: \"%s/app:%s\"}},\n"+
		"     rollout: {min_healthy_time: 20s, canary: {duration: 20s}},\n"+
		"     backend: {check_interval: 1s, health_path: /health, %s}}\n", name, c.Registry, tag, backend)
}

// beginTrials starts a good and a bad change of each kind, under load.
func (c *cluster) beginTrials(doproxy string) {
	c.t.Helper()
	apply := func(flag string, pools ...string) {
		c.okWith(doproxy, 0, "apply", flag, "-f", c.file("pools.yml", "pools:\n"+strings.Join(pools, "")))
	}
	apply("--yes",
		c.trialPool("deploy", "v1", "hosts: [deploy.test]"),
		c.trialPool("backend", "v1", "hosts: [backend.test]"),
		c.trialPool("headers", "v1", "hosts: [headers.test]"),
		c.trialPool("source", "v1", "hosts: [goodmove.test, badmove.test, source.test]"),
		c.trialPool("goodshift", "v1", "hosts: [goodshift.test], split: [{pool: good}]"),
		c.trialPool("badshift", "v1", "hosts: [badshift.test], split: [{pool: bad}]"),
		c.trialPool("good", "v1", "target_only: true"),
		c.trialPool("bad", "v3", "target_only: true"))
	if err := c.admin().SetBehaviour(c.t.Context(), dosim.Selector{UserData: "app:v3"}, dosim.Behaviour{ErrorRate: 1}); err != nil {
		c.t.Fatal(err)
	}

	var sites []node
	for _, name := range []string{"deploy", "backend", "headers", "goodmove", "badmove", "goodshift", "badshift"} {
		sites = slices.Concat(sites, at(c.Nodes, "http://"+name+".test/"))
	}
	load := startLoad(c.t, sites, 10)
	c.t.Cleanup(func() { load.stop(); load.wg.Wait() }) // the bad changes fail requests
	load.more(2000)

	apply("--no-wait",
		c.trialPool("deploy", "broken", "hosts: [deploy.test]"),
		c.trialPool("backend", "v1", "hosts: [backend.test], health_status: 500"),
		c.trialPool("headers", "v1", "hosts: [headers.test], request_headers: {X-Tier: web}"),
		c.trialPool("source", "v1", "hosts: [source.test]"),
		c.trialPool("goodmove", "v1", "hosts: [goodmove.test]"),
		c.trialPool("badmove", "broken", "hosts: [badmove.test]"))
	c.okWith(doproxy, 0, "traffic", "goodshift", "good=100", "--steps", "50", "--no-wait")
	c.okWith(doproxy, 0, "traffic", "badshift", "bad=100", "--steps", "50", "--no-wait")
}

// checkVerdicts waits until the good changes of beginTrials have taken effect, and the bad ones have failed.
func (c *cluster) checkVerdicts(doproxy string) {
	c.t.Helper()
	for _, command := range []struct{ args, want string }{
		{"events --type rollout.reverted", "deploy"},
		{"events --type backend.reverted", "backend"},
		{"events --type backend.confirmed", "headers"},
		{"traffic badshift", "rolled back"},
		{"traffic goodshift", "good 100"},
		{"status", "badmove.test stay with pool source"},
	} {
		eventually(c.t, command.args+" says "+command.want, func() error {
			if out := c.okWith(doproxy, 0, strings.Fields(command.args)...); !strings.Contains(out, command.want) {
				return errors.New(out)
			}
			return nil
		})
	}

	for site, pool := range map[string]string{
		"deploy": "deploy", "backend": "backend", "goodmove": "goodmove", "badmove": "source", "goodshift": "good", "badshift": "badshift",
	} {
		n := expectingPool(c.Nodes, "http://"+site+".test/", pool)[0]
		client := &http.Client{Transport: n.transport}
		eventually(c.t, "pool "+pool+" serves all of "+n.HTTP, func() (err error) {
			for range 20 {
				err = errors.Join(err, post(client, n.HTTP))
			}
			return err
		})
	}
}
