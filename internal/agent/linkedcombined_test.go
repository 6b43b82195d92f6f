package agent_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

func TestLinkedPoolStoresRuntimeVersionWithItsSource(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("restore", "--yes", "-f", writeFile(t, "pools:\n- {name: shop, worker: true, min: 1, template: {container: {image: 'shop:v1'}}}\n- "+
			linkedWorker))
		c.wantRelease("v1", "", "shop", "jobs")
		c.ChangePool("jobs", func(p *inventory.Pool, _ []*inventory.Droplet) {
			p.Template.Container = new(*p.Template.Container)
			p.Template.Container.RuntimeVersion = 0
		})
		c.expect(0, "deploy shop shop:v2")
		if got := c.State().Pools.Get("jobs").Template.Container.RuntimeVersion; got != 1 {
			t.Errorf("got runtime_version %d, want 1", got)
		}
	})
}

func TestLinkedPoolExportOutlivesReleases(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.groupFile("v1", linkedWorker))
		exported := writeFile(t, c.Doproxy("pools", "get", "jobs", "-o", "yaml"))
		c.expect(0, "deploy shop shop:v2 --secrets-file "+writeFile(t, "KEY=rotated"))
		c.expect(0, "apply -f "+exported, "unchanged")
	})
}

//test:tier full (slow)
func TestLinkedPoolDropsCommandOfFailedRelease(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.groupFile("v1", linkedWorker))
		c.SetContainer("shop:v2", brokenMigration)
		c.expect(4, "apply -f "+c.groupFile("v2", strings.Replace(linkedWorker, "[work]", "[only-in-v2]", 1)))
		c.expect(0, "secret set shop -f "+writeFile(t, "KEY=rotated"), "applies to shop:v1")
		c.wantRelease("v1", "rotated", "shop", "jobs")
		if got := c.State().Pools.Get("jobs").Template.Container.Command; !slices.Equal(got, []string{"work"}) {
			t.Errorf("v1 runs %q", got)
		}
	})
}

//test:tier full (slow)
func TestLongJobDelaysNoOtherReplacement(t *testing.T) {
	for name, pool := range map[string]string{
		"surge":      "desired: 3, max: 9, rollout: {keep_previous: 0s, max_surge: 1}",
		"stop first": "desired: 1, max: 9, rollout: {keep_previous: 0s, max_surge: 0, max_unavailable: 1}",
	} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.Doproxy("apply", "-f", writeFile(t, "{name: shop, worker: true, "+pool+
					", template: {container: {image: 'shop:v1', jobs: [{name: report, command: [report]}]}}}"))
				c.expect(0, "deploy shop shop:v2")
				c.SetContainer("shop:v2", dosim.ContainerBehaviour{JobTime: dosim.Duration(50 * time.Minute)})
				c.expect(0, "jobs run shop report --no-wait")
				c.until("the job starts", func() bool { return len(c.JobRuns()) == 1 })
				c.expect(0, "rollout undo shop --no-wait")
				time.Sleep(8 * time.Minute)
				if good, bad := c.containers("v1", "running"), c.containers("v2", "running"); good != c.pool().Desired || bad > 0 {
					t.Errorf("%d workers run v1 and %d run v2: %+v", good, bad, c.Conditions())
				}
				if run := c.JobRuns()[0]; !run.Ends.After(time.Now()) {
					t.Errorf("the job was interrupted: %+v", run)
				}
			})
		})
	}
}
