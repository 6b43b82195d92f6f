package agent_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
	"github.com/doproxy/doproxy/test/agenttest"
)

var (
	defaultErrorRate     = new(inventory.Pool).MaxErrorRate()
	defaultErrorRateText = schema.Declared[inventory.RolloutPolicy, string]("max_error_rate", "none")
)

// rolloutFile returns the flag for a file of the pool shop with some keys of rollout.
func (c migrationRig) rolloutFile(version, keys string) string {
	return " -f " + c.file(version, "min: 1, rollout: {"+keys+"}")
}

func (c migrationRig) wantRolloutKeys(when, checks string, rate float64) {
	c.t.Helper()
	if got := fmt.Sprint(c.pool().RolloutChecks()); got != checks {
		c.t.Errorf("%s: got the checks %s, want %s", when, got, checks)
	}
	if got := c.pool().MaxErrorRate(); got != rate {
		c.t.Errorf("%s: got the error rate %v, want %v", when, got, rate)
	}
}

func (c migrationRig) wantStoredErrorRate(when, want string) {
	c.t.Helper()
	if got := c.pool().Rollout.WithDefaults().MaxErrorRate; got != want {
		c.t.Errorf("%s: got the stored error rate %q, want %q", when, got, want)
	}
}

// wantSameDroplets checks that the pool shop keeps its template's hash and its droplets, for some time after a step.
func (c migrationRig) wantSameDroplets(step func()) {
	c.t.Helper()
	describe := func() string { return fmt.Sprint(c.pool().Template.Hash(), c.Droplets("shop")) }
	want := describe()

	step()
	time.Sleep(2 * time.Minute)
	if got := describe(); got != want {
		c.t.Errorf("got the hash and droplets %s, want %s", got, want)
	}
}

func TestRolloutKeysAreStoredAndKept(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply"+c.rolloutFile("v1", ""))
		c.wantRolloutKeys("when it is created", "[]", defaultErrorRate)
		c.expect(0, "apply"+c.rolloutFile("v1", "checks: []"), "shop: unchanged")

		const checks = "checks: [{path: /api/orders}, {path: '/?a=b', status: 200}]"
		const stored = "[{/api/orders 200-299} {/?a=b 200}]"
		c.expect(0, "apply"+c.rolloutFile("v1", checks+", max_error_rate: 40%"), "rollout.checks", "/api/orders", "rollout.max_error_rate", "40%")
		if r := c.State().Rollouts.Get("shop"); r != nil && r.Generation != 1 {
			t.Errorf("got generation %d, want no rollout", r.Generation)
		}
		c.expect(0, "apply"+c.rolloutFile("v1", checks), "shop: unchanged")
		c.wantRolloutKeys("when the file omits the rate", stored, 0.4)

		exported := c.expect(0, "pool show shop -o yaml", "path: /api/orders", "max_error_rate:")
		c.expect(0, "apply -f "+writeFile(t, exported), "shop: unchanged")

		c.expect(0, "apply"+c.rolloutFile("v1", ""), "rollout.checks")
		c.wantRolloutKeys("when the file omits the checks", "[]", 0.4)
	})
}

//test:tier full (slow)
func TestRollbackKeepsRolloutKeys(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply"+c.rolloutFile("v1", "checks: [{path: /}]"))
		c.expect(0, "apply"+c.rolloutFile("v2", "checks: [{path: /}, {path: /new}], max_error_rate: 40%"))
		if got, want := fmt.Sprint(c.State().Rollouts.Get("shop").NewChecks), "[/new]"; got != want {
			t.Errorf("got the new checks %s, want %s", got, want)
		}

		c.expect(0, "rollback shop")
		c.wantRolloutKeys("after a rollback", "[{/ 200-299} {/new 200-299}]", 0.4)
	})
}

//test:tier full (slow)
func TestPoolWithoutStoredErrorRateGetsTheDefault(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply"+c.rolloutFile("v1", ""))
		c.wantStoredErrorRate("when it is created", "")
		c.wantRolloutKeys("as it is stored", "[]", defaultErrorRate)
		c.wantSameDroplets(func() { c.expect(0, "apply"+c.rolloutFile("v1", ""), "shop: unchanged") })
		c.expect(0, "apply --dry-run"+c.rolloutFile("v1", "max_error_rate: 60%"), defaultErrorRateText+" (default) → 60%")
		c.expect(0, "apply --dry-run"+c.rolloutFile("v1", "max_error_rate: "+defaultErrorRateText)+c.asCI(), "shop: unchanged")
		c.expect(0, "deploy shop shop:v2")
		c.wantRolloutKeys("after a deploy", "[]", defaultErrorRate)

		backup := writeFile(t, c.Doproxy("backup", "--secrets"))
		c.expect(0, "pool delete shop --delete-droplets")
		c.expect(0, "restore --yes --no-wait -f "+backup)
		c.wantStoredErrorRate("after a restore", "")
	})
}

func TestPoolOfAgentFileGetsErrorRate(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		if got, want := c.State().Pools.Get("web").MaxErrorRate(), defaultErrorRate; got != want {
			t.Errorf("got the error rate %v, want %v", got, want)
		}
		if status := c.Doproxy("status"); strings.Contains(status, "max_error_rate") {
			t.Errorf("got a status that names max_error_rate, want no difference from the file:\n%s", status)
		}
	})
}

func TestCITokenSetsChecksButNoErrorRate(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(0, "apply"+c.rolloutFile("v1", ""))
		ci := c.asCI()

		c.expect(0, "apply"+c.rolloutFile("v1", "checks: [{path: /, status: 200-399}]")+ci)
		c.wantRolloutKeys("after its apply", "[{/ 200-399}]", defaultErrorRate)
		c.expect(0, "apply"+c.rolloutFile("v1", "max_error_rate: "+defaultErrorRateText)+ci)
		c.expect(8, "apply"+c.rolloutFile("v1", "max_error_rate: 90%")+ci, "may not change rollout.max_error_rate")
	})
}

func TestApplyNamesBadRolloutKeys(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.expect(2, "apply"+c.rolloutFile("v1", "checks: [{path: api/orders}]"), "rollout.checks[0].path", "api/orders", "begin with one /")
		c.expect(2, "apply"+c.rolloutFile("v1", "checks: [{path: /, status: 2xx}]"), "rollout.checks[0].status", "2xx", "such as 200-399")
		c.expect(2, "apply"+c.rolloutFile("v1", "checks: [{status: 200}]"), "rollout.checks[0].path")
		c.expect(2, "apply"+c.rolloutFile("v1", "checks: [/api]"), "rollout.checks[0]", "path:")
		c.expect(2, "apply"+c.rolloutFile("v1", "max_error_rate: 0.25"), "rollout.max_error_rate", "0.25", "such as 25%")

		file := writeFile(t, "{name: shop, min: 0, backend: {hosts: [shop.test], paths: [/app]}, rollout: {checks: [{path: /api}]}, "+
			"template: {container: {image: 'shop:v1', port: 8080}}}")
		c.expect(0, "apply --dry-run -f "+file, "rollout.checks[0].path", "/api matches none of the pool's routes")
	})
}
