package agent_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// wantChecks checks the name that the health check of the pool shop carries, and whether it has the client's scheme.
func (c migrationRig) wantChecks(when, host string, asClient bool) {
	c.t.Helper()
	c.wantDefaults(when, webDefaults{HealthHost: host, ChecksAsClient: asClient, HasAffinity: true, StreamDrain: 30 * time.Second})
}

// rejectSiteName has the droplets of the pool shop accept only requests for localhost.
func (c migrationRig) rejectSiteName() {
	c.check(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{UserData: "shop:v1"}, dosim.Behaviour{AllowedHosts: "localhost"}))
}

func TestStagedChangeConvertsHealthCheck(t *testing.T) {
	runMigrations(t, 3, func(c migrationRig) {
		file := c.file("v1", "desired: 2")
		c.createOldPool(file)
		c.wantSameDroplets(func() {
			c.expect(0, "apply --at-once -f "+file, "shop: unchanged")
			c.wantChecks("without a trial", "", false)

			c.expect(0, "apply -f "+file, "backend.health_as_client: false → true")
		})
		c.wantChecks("after a trial", "shop.test", true)
		c.expect(0, "apply -f "+file, "shop: unchanged")
	})
}

func TestStagedChangeRevertsHealthCheckThatFails(t *testing.T) {
	runMigrations(t, 3, func(c migrationRig) {
		file := c.file("v1", "desired: 2")
		c.createOldPool(file)
		c.rejectSiteName()
		c.wantSameDroplets(func() { c.expect(4, "apply -f "+file, "its trial failed") })
		c.wantChecks("after the trial", "", false)
		c.AwaitServing("shop", 2)
	})
}

func TestRolloutConvertsHealthHostOnSingleNode(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		file := c.siteFile("")
		c.createOldPool(file)
		old := c.State().PoolDroplets("shop")[0]

		c.expect(0, "deploy shop shop:v2")
		c.wantChecks("after a deploy", "www.example.com", false)
		if got := c.pool().BackendOf(old).HealthHost; got != "" {
			t.Errorf("got the name %q for the old droplet, want localhost", got)
		}
		c.expect(0, "apply -f "+file, "shop: unchanged")

		c.expect(0, "rollback shop")
		c.expect(0, "apply -f "+file, "shop: unchanged")
		c.expect(0, "deploy --skip-guard shop shop:v3")
		c.wantChecks("after a rollback and a deploy that nothing judges", "", false)
	})
}
