package agent_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// webDefaults are the settings that a container pool gets.
type webDefaults struct {
	HealthHost                  string
	ChecksAsClient, HasAffinity bool
	StreamDrain                 time.Duration
}

func (c migrationRig) wantDefaults(when string, want webDefaults) {
	c.t.Helper()
	p := c.pool()
	got := webDefaults{p.Backend.HealthHost, p.Backend.ChecksAsClient(), p.HasAffinity(), time.Duration(p.StreamDrainTime())}
	if diff := cmp.Diff(want, got); diff != "" {
		c.t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

// siteFile has two HTTPS names, of which a later pool takes the first.
func (c migrationRig) siteFile(shopKeys string) string {
	return writeFile(c.t, `ingress: {https: {names: [api.example.com, www.example.com]}}
pools:
- {name: shop, min: 1, template: {container: {image: 'shop:v1', port: 8080}}, `+shopKeys+`}
- {name: api, min: 0, backend: {hosts: [api.example.com]}, template: {container: {image: 'api:v1', port: 8080}}}
- {name: web, backend: {hosts: [web.example.com], port: 8080}, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}`)
}

func TestNewContainerPoolKeepsItsDefaults(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		want := webDefaults{"www.example.com", true, true, 30 * time.Second}
		c.Doproxy("apply", "-f", c.siteFile(""))
		c.wantDefaults("when it is created", want)
		c.expect(0, "apply -f "+c.siteFile(""), "shop: unchanged")
		c.expect(0, "deploy shop shop:v2")
		c.wantDefaults("after a deploy", want)

		c.Doproxy("apply", "-f", c.siteFile("backend: {health_as_client: false, generation_affinity: false}, policy: {stream_drain_deadline: 5m}"))
		c.wantDefaults("when they are turned off", webDefaults{})
	})
}

// createOldPool creates the pool shop, and removes all defaults from its record.
func (c migrationRig) createOldPool(file string) {
	c.Doproxy("apply", "-f", file)
	c.ChangePool("shop", func(p *inventory.Pool, _ []*inventory.Droplet) {
		p.Backend = inventory.Backend{Port: 8080, Hosts: p.Backend.Hosts}
		p.Policy = inventory.Policy{}
	})
}

func TestOldContainerPoolGetsAffinityAndStreamDrain(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.createOldPool(c.siteFile(""))
		c.wantDefaults("as it is stored", webDefaults{HasAffinity: true, StreamDrain: 30 * time.Second})
		c.wantSameDroplets(func() { c.expect(0, "apply -f "+c.siteFile(""), "shop: unchanged") })
		if got := c.State().Pools.Get("web").StreamDrainTime(); got != 0 {
			t.Errorf("got the stream drain time %v without a container, want none", got)
		}

		c.expect(0, "apply --dry-run -f "+c.siteFile("policy: {stream_drain_deadline: 1m}"), "stream_drain_deadline: 30s (default) → 1m")
		c.expect(0, "apply -f "+c.siteFile("backend: {generation_affinity: false}, policy: {drain_deadline: 5m}"),
			"generation_affinity: true (default) → false", "stream_drain_deadline: 30s (default) → 5m")
		c.wantDefaults("when they are turned off", webDefaults{})
	})
}

func TestOnlyAdminSetsHostScripts(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		file := func(scripts string) string {
			return writeFile(t, "{name: shop, min: 1, backend: {hosts: [shop.test]}, "+
				"template: {container: {image: 'shop:v1', port: 8080, secrets: {KEY: hunter22}, "+scripts+"}}}")
		}
		const scripts = "host_scripts: {setup: echo one, secrets: [KEY]}"
		c.expect(2, "apply -f "+file("host_scripts: {setup: echo one, secrets: [TYPO]}"), "host_scripts.secrets", "TYPO")
		c.expect(0, "apply -f "+file(scripts))
		c.expect(2, "secret delete shop KEY", "host_scripts.secrets")

		ci := c.asCI()
		for _, other := range []string{"host_scripts: {setup: echo two, secrets: [KEY]}", ""} {
			c.expect(8, "apply -f "+file(other)+ci, "may not change template.container.host_scripts")
		}
		c.expect(0, "apply -f "+file(scripts)+ci)
		c.expect(0, "deploy shop shop:v2"+ci)
	})
}

// TestDeniedApplyAdvisesChangingTheFile checks that a pipeline is not told to get a token with more rights.
func TestDeniedApplyAdvisesChangingTheFile(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		const pool = "pools: [{name: shop, min: 1, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:v1', port: 8080}}}]"
		c.expect(0, "apply -f "+writeFile(t, pool))
		ci := c.asCI()

		for file, fix := range map[string]string{
			"ingress: {https: {}}\n" + pool:                     "fix: move the cluster settings, such as ingress, to a separate file",
			strings.Replace(pool, "shop.test", "other.test", 1): "fix: keep the values from `doproxy pool show shop -o yaml`",
		} {
			if out := c.expect(8, "apply -f "+writeFile(t, file)+ci, fix); strings.Contains(out, "the token comes from") {
				t.Errorf("got %q, want no advice about the token", out)
			}
		}
	})
}

//test:tier full (slow)
func TestCrashIsShownAtFirstExitAndStaysInHistory(t *testing.T) {
	const crashError, crashEvery = "order.rb:2: uninitialized constant Billable (NameError)", 40 * time.Second
	log := crashError
	for i := range 90 {
		log += fmt.Sprintf("\n\tfrom /usr/lib/ruby/loader.rb:%d:in `require'", i)
	}
	runMigrations(t, 1, func(c migrationRig) {
		c.startV2("", dosim.ContainerBehaviour{ExitCode: 1, Log: log, CrashEvery: dosim.Duration(crashEvery)})
		c.until("both containers have crashed", func() bool { return c.containers("v2", "crashed") == 2 })
		began := time.Now()

		out := c.expect(4, "deploy shop shop:v2", "is not healthy yet", "the release failed")
		if got := strings.Count(out, crashError); got != 2 {
			t.Errorf("got the error %d times, want it at the first exit and at the end", got)
		}
		if got := time.Since(began); got >= 2*crashEvery {
			t.Errorf("got the failure after %s, want it before the third exit", got)
		}

		c.expect(0, "deploy shop shop:v3")
		c.expect(0, "rollout history shop -o json", crashError)
		c.expect(0, "rollout history shop -o table", "The log of generation 2", crashError)
	})
}

func TestDeploySaysWhatItsDrainWaitsFor(t *testing.T) {
	runGroup(t, func(c migrationRig) {
		c.scriptPool("jobs", "shop:v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Minute)}})
		c.expect(0, "deploy shop shop:v2", "jobs-0 finishes its jobs, until 00:", "(policy.drain_deadline)")
	})
}
