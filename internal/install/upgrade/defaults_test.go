package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// storedCluster is a node's configuration and its records.
type storedCluster struct {
	*inventory.State

	cfg *config.Config
	web *inventory.Pool
}

// newStoredCluster returns a cluster that aa59ee90 has created, with one container pool.
func newStoredCluster() *storedCluster {
	c := &storedCluster{State: inventory.NewState(), cfg: new(config.Config)}
	c.Meta = &inventory.Meta{HasRoles: true, ModernCiphers: true, AbortsOnClose: true}
	c.Settings = &inventory.Settings{Ingress: inventory.Ingress{StripProxyHeaders: new(true)}}
	c.web = &inventory.Pool{PoolSpec: inventory.PoolSpec{
		Name:     "web",
		Template: inventory.Template{Container: &inventory.Container{RuntimeVersion: 1}},
		Backend:  inventory.Backend{HealthAsClient: new(true), GenerationAffinity: new(true), HealthStatus: "200"},
		Policy:   inventory.Policy{StreamDrainDeadline: inventory.Duration(30 * time.Second)},
		Rollout:  &inventory.RolloutPolicy{MaxErrorRate: "25%"},
	}}
	c.Pools.Set("web", c.web)
	return c
}

// makeOld removes every default that an earlier build did not store.
func (c *storedCluster) makeOld() {
	c.Meta = new(inventory.Meta)
	c.web.PoolSpec = inventory.PoolSpec{Name: "web", Template: inventory.Template{Container: new(inventory.Container)}}
}

func TestChangedDefaults(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(c *storedCluster)
		want    []string // what precedes each colon
	}{
		"a cluster of the release": {func(*storedCluster) {}, nil},
		"a pool with the default health check": {
			func(c *storedCluster) { c.web.Backend.HealthStatus = "" }, []string{"backend.health_status of web"},
		},
		"a cluster that passes proxy headers": {
			func(c *storedCluster) { c.Settings.Ingress.StripProxyHeaders = nil }, []string{"ingress.strip_proxy_headers"},
		},
		"a split with request headers": {func(c *storedCluster) {
			c.web.Backend.Split = []inventory.SplitTarget{{Pool: "green"}}
			c.web.Backend.RequestHeaders = map[string]string{"X-Admin": ""}
		}, []string{"backend.split of web"}},
		"an old container pool": {(*storedCluster).makeOld, []string{
			"backend.abort_on_close of web", "rollout.max_error_rate of web", "template.container of web", "backend.generation_affinity of web",
			"policy.stream_drain_deadline of web", "backend.health_as_client of web", "backend.health_status of web",
		}},
		"an old pool with user data": {func(c *storedCluster) {
			c.makeOld()
			c.web.Template.Container = nil
		}, []string{"backend.abort_on_close of web", "rollout.max_error_rate of web", "backend.health_status of web"}},
		"an old worker": {func(c *storedCluster) {
			c.makeOld()
			c.web.Worker = true
		}, []string{"template.container of web"}},
		"an old TCP pool": {func(c *storedCluster) {
			c.makeOld()
			c.web.Backend.TCPPort = 5432
		}, []string{"rollout.max_error_rate of web", "template.container of web"}},
		"an old pool that takes every way out": {func(c *storedCluster) {
			c.makeOld()
			c.web.Template.Container.RuntimeVersion = 1
			c.web.Backend = inventory.Backend{AbortOnClose: new(false), GenerationAffinity: new(false), HealthAsClient: new(false)}
			c.web.Backend.HealthStatus = "200-399"
			c.web.Policy.DrainDeadline = inventory.Duration(time.Minute)
			c.web.Rollout = &inventory.RolloutPolicy{MaxErrorRate: "60%"}
		}, nil},
		"old ciphers without TLS": {func(c *storedCluster) { c.Meta.ModernCiphers = false }, nil},
		"old ciphers with a node's certificate": {func(c *storedCluster) {
			c.Meta.ModernCiphers = false
			c.cfg.HAProxy.Certificate = "/etc/site.pem"
		}, []string{"ingress.https.ciphers"}},
		"old ciphers with HTTPS": {func(c *storedCluster) {
			c.Meta.ModernCiphers = false
			c.Settings.Ingress.HTTPS = new(inventory.HTTPS)
		}, []string{"ingress.https.ciphers", "doproxy https add"}},
		"chosen ciphers": {func(c *storedCluster) {
			c.Meta.ModernCiphers = false
			c.Settings.Ingress.HTTPS = &inventory.HTTPS{Ciphers: "compatible"}
		}, []string{"doproxy https add"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newStoredCluster()
			test.prepare(c)
			texts, err := describeChanges(changedDefaults, c.State, c.cfg)
			if err != nil {
				t.Fatal(err)
			}

			var got []string
			for _, text := range texts {
				subject, _, _ := strings.Cut(text, ":")
				got = append(got, subject)
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("changed defaults (-want +got):\n%s", diff)
			}
		})
	}
}

func TestUpgradeStopsBeforeCertificatesLoseAccess(t *testing.T) {
	for name, test := range map[string]struct {
		hasRoles  bool
		ca        string
		roles     auth.Roles
		wantsStop bool
	}{
		"certificates are admins":        {false, "/etc/ca.pem", auth.DefaultRoles, true},
		"a certificate has a role":       {false, "/etc/ca.pem", auth.Roles{"certificate:alice": inventory.RoleAdmin}, false},
		"no CA":                          {false, "", auth.DefaultRoles, false},
		"certificates were never admins": {true, "/etc/ca.pem", auth.DefaultRoles, false},
	} {
		c := newStoredCluster()
		c.Meta.HasRoles = test.hasRoles
		c.cfg.API = config.API{Roles: test.roles, TLS: &config.TLS{ClientCAFile: test.ca}}

		_, err := describeChanges(changedDefaults, c.State, c.cfg)
		if stops := strings.HasPrefix(fmt.Sprint(err), "api.roles"); stops != test.wantsStop {
			t.Errorf("%s: got the error %v, want a stop: %t", name, err, test.wantsStop)
		}
	}
}

func TestChangedDefaultsHaveUpgradeSteps(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range changedDefaults {
		if row := "\n| `" + d.key + "` |"; !strings.Contains(string(changelog), row) {
			t.Errorf("CHANGELOG.md has no upgrade step for %s, want a row that begins with %q", d.key, row)
		}
	}
}

// The command of aa59ee90 reads a report from the last opening brace of the installer's output.
func TestReportHasOneBrace(t *testing.T) {
	var report Report
	for _, d := range changedDefaults {
		report.ChangedDefaults = append(report.ChangedDefaults, d.key+d.effect+d.wayOut)
	}
	out, err := json.Marshal(report)
	if got := strings.Count(string(out), "{"); got != 1 {
		t.Errorf("got %d opening braces, want 1: %s (%v)", got, out, err)
	}
}
