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

// rejectSiteName has the droplets of an image accept only requests for localhost.
func (c migrationRig) rejectSiteName(image string) {
	c.check(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{UserData: image}, dosim.Behaviour{AllowedHosts: "localhost"}))
}

func TestUnchangedFileKeepsHealthCheck(t *testing.T) {
	runMigrations(t, 3, func(c migrationRig) {
		file := c.file("v1", "desired: 2")
		c.createOldPool(file)
		c.rejectSiteName("shop:v1")
		c.wantSameDroplets(func() { c.expect(0, "apply -f "+file, "shop: unchanged") })
		c.wantChecks("after an apply", "", false)
	})
}

func TestImageThatRejectsSiteNameLeavesOldDropletsServing(t *testing.T) {
	runMigrations(t, 3, func(c migrationRig) {
		file := c.file("v1", "desired: 2")
		c.createOldPool(file)
		c.rejectSiteName("shop:v1")
		c.rejectSiteName("shop:v2")

		c.expect(4, "deploy shop shop:v2", "set backend.health_host")
		c.AwaitServing("shop", 2)

		c.expect(0, "rollback shop")
		c.wantChecks("after the rollback", "", false)
		c.expect(0, "apply -f "+file, "shop: unchanged")
	})
}

func TestNewImageIsCheckedWithSiteName(t *testing.T) {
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
