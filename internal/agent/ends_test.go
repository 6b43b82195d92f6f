package agent_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestRequestsEnd: a command that follows a pool ends though DigitalOcean refuses the pool's template, or that of the rollout before. It
// succeeds if the pool gets what it wants by another template, and otherwise says what to change.
//
//test:tier full (slow)
func TestRequestsEnd(t *testing.T) {
	const goodSize, retiredSize, retiredImage = "s-1vcpu-1gb", "s-4vcpu-8gb", "ubuntu-14-04-x64"
	ctx := context.Background() // that of t belongs to real time
	type cluster struct {
		*agenttest.Cluster
		ends func(fix string, args ...string) // fix: what the error says to change; empty if the command succeeds
	}
	for name, test := range map[string]func(t *testing.T, c cluster){
		"twice wrong": func(t *testing.T, c cluster) {
			c.Doproxy("create", "-n", "3")
			applyEdited(t, c.Cluster, formerImage, retiredImage)
			c.ends("", "create")
			applyEdited(t, c.Cluster, retiredImage, formerImage, goodSize, retiredSize)
			c.ends("", "scale", "web=+1")
			applyEdited(t, c.Cluster, retiredSize, goodSize, "template:", "template:\n      ssh_keys: [4711]")
			c.ends("", "create")
			c.ends("", "scale", "web=+1")
			c.ends("", "delete", "web-0")
			if n := len(c.Droplets("web")); n != 6 {
				t.Errorf("the pool wants 6 droplets, and %d exist", n)
			}
		},
		"never good": func(t *testing.T, c cluster) {
			applyEdited(t, c.Cluster, formerImage, retiredImage)
			c.ends("template.image", "create")
			applyEdited(t, c.Cluster, retiredImage, formerImage, goodSize, retiredSize)
			c.ends("template.size", "create")
			c.ends("template.size", "scale", "web=+1")
		},
		"canary": func(t *testing.T, c cluster) {
			c.Doproxy("create", "-n", "3")
			applyEdited(t, c.Cluster, formerImage, nextImage, "backend:", "rollout: {start: manual, canary: {}}\n    backend:")
			if err := c.Cloud.Retire(ctx, formerImage); err != nil {
				t.Fatal(err)
			}
			c.ends("template.image", "create")
			c.ends("template.image", "scale", "web=+1")
			c.ends("", "delete", "web-0")
		},
		"one may be missing": func(t *testing.T, c cluster) {
			c.Doproxy("create", "-n", "3")
			applyEdited(t, c.Cluster, formerImage, retiredImage, "backend:", "rollout: {max_surge: 0, max_unavailable: 1}\n    backend:")
			time.Sleep(10 * time.Second)
			c.ends("", "create")
			c.ends("template.image", "scale", "web=+1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			fast := dosim.Options{BootDelay: time.Second, AppDelay: time.Second, DeleteDelay: time.Second}
			agenttest.Run(t, agenttest.Options{Nodes: 1, Cloud: fast}, func(c *agenttest.Cluster) {
				if err := c.Cloud.Retire(ctx, retiredSize, retiredImage); err != nil {
					t.Fatal(err)
				}
				test(t, cluster{c, func(fix string, args ...string) {
					t.Helper()
					_, errs, exit := c.Try(append(args, "--timeout", "20m")...)
					if fix == "" && exit != cli.ExitOK || fix != "" && (exit != cli.ExitRefused || !strings.Contains(errs, "fix: change "+fix)) {
						t.Errorf("doproxy %s, which should say %q: exit code %d\n%s", strings.Join(args, " "), fix, exit, errs)
					}
				}})
			})
		})
	}
}
