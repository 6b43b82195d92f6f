package agent_test

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/test/agenttest"
)

const linkedWorker = "{name: jobs, worker: true, min: 1, template: {tags: [is-jobs], container: {from: shop, command: [work]}}}"

// groupFile returns a file with the pool shop, which migrates, and other pools.
func (c migrationRig) groupFile(version string, others ...string) string {
	return writeFile(c.t, "pools:\n- {name: shop, min: 1, "+checksHealth+", template: {tags: [is-shop], container: {image: 'shop:"+version+"', port: 8080, "+
		"env: {MODE: live}, secrets: {KEY: hunter22}, release_command: [migrate]}}}\n- "+strings.Join(others, "\n- "))
}

// wantRelease waits until the running containers of each pool all have a version and a value of the secret KEY.
func (c migrationRig) wantRelease(version, key string, pools ...string) {
	c.t.Helper()
	want := map[string]bool{"shop:" + version + " " + key: true}
	for _, pool := range pools {
		c.until(pool+" runs only "+version+" with "+key, func() bool {
			got := map[string]bool{}
			for _, d := range c.ExistingDroplets() {
				if strings.HasPrefix(d.Name, pool+"-") && d.Container == "running" {
					config, _ := unit.ParseUserData(d.UserData)
					got[config.Name+" "+config.Secrets["KEY"]] = true
				}
			}
			return maps.Equal(got, want)
		})
	}
}

func (c migrationRig) wantCreated(pool string, want int64) {
	c.t.Helper()
	if got := c.State().Pools.Get(pool).NextOrdinal; got != want {
		c.t.Fatalf("pool %s has created %d droplets, want %d", pool, got, want)
	}
}

//test:tier full (slow)
func TestLinkedPoolsShareReleases(t *testing.T) {
	runMigrations(t, 2, func(c migrationRig) {
		file := c.groupFile("v1", linkedWorker)
		c.expect(0, "apply --dry-run -f "+file)
		c.expect(0, "apply -f "+file)
		c.wantRelease("v1", "hunter22", "shop", "jobs")

		c.SetContainer("shop:v2", slowMigration)
		c.expect(0, "deploy shop shop:v2 --no-wait", "linked pool jobs")
		c.awaitRun(2)
		replaceLeader(c.Cluster)
		time.Sleep(time.Minute)
		c.wantContainer("jobs-1", unit.Waiting)
		c.expect(0, "deploy shop shop:v2")
		if old, updated := c.containers("v1", "running"), c.containers("v2", "running"); updated != 2 {
			t.Fatalf("deploy succeeded with %d old and %d new containers", old, updated)
		}
		c.expect(0, "apply -f "+file, "keeping shop:v2")
		c.expect(2, "rollout undo jobs", "run this command on shop")
		c.expect(0, "rollout undo shop")
		c.wantRelease("v1", "hunter22", "shop", "jobs")
		c.wantCreated("jobs", 2) // the kept worker is back

		c.SetContainer("shop:v3", brokenMigration)
		c.expect(4, "deploy shop shop:v3", "column price", "pool jobs has not started")
		c.expect(0, "scale jobs=2")
		c.wantRelease("v1", "hunter22", "shop", "jobs")
		c.expect(0, "secret set shop -f "+writeFile(t, "KEY=rotated"), "shop:v3 failed")
		c.wantRelease("v1", "rotated", "shop", "jobs")

		c.expect(0, "secret rotate-key --yes", "pool jobs")
		c.expect(0, "rollout status shop --watch")
		c.wantCreated("jobs", 8) // one of them booted for v3, and never started
		c.expect(0, "apply -f "+file, "ignoring the file's KEY")
		c.wantRelease("v1", "rotated", "shop", "jobs")
		c.wantRuns("v1 succeeded", "v2 succeeded", "v3 failed", "v1 succeeded")
	})
}

//test:tier full (slow)
func TestLinkedPoolsRollBackTogether(t *testing.T) {
	crashes := dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1, Log: "no such queue"}}
	for name, tt := range map[string]struct {
		tag   string
		fault dosim.Behaviour
		want  string
	}{
		"worker crashes":             {"is-jobs", crashes, "no such queue"},
		"source crashes":             {"is-shop", crashes, "no such queue"},
		"source fails requests":      {"is-shop", failsAll, "on the new droplets"},
		"linked pool fails requests": {"is-api", failsAll, "in pool api"},
	} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				const api = "{name: api, min: 1, backend: {hosts: [api.test], health_path: /health}, template: {tags: [is-api], container: {from: shop}}}"
				c.Doproxy("apply", "-f", c.groupFile("v1", linkedWorker, api))
				c.check(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{Tag: tt.tag, UserData: "shop:v2"}, tt.fault))
				c.expect(5, "deploy shop shop:v2", "rolled back", tt.want)
				c.expect(0, "deploy shop shop:v1")
				c.wantRelease("v1", "hunter22", "shop", "jobs", "api")
				c.wantRuns("v1 succeeded", "v2 succeeded")
			})
		})
	}
}

//test:tier full (slow)
func TestLinkRules(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		worker := func(name, container string) string {
			return "apply -f " + writeFile(t, "{name: "+name+", min: 0, worker: true, template: {container: {"+container+"}}}")
		}
		file := c.groupFile("v1", linkedWorker)
		c.Doproxy("apply", "-f", file)
		for _, source := range []string{"typo", "web", "jobs", "mail"} {
			c.expect(2, worker("mail", "from: "+source), "must name another pool")
		}
		c.expect(2, worker("mail", "from: shop, env: {A: b}"), "only in that pool")
		c.expect(2, worker("mail", "from: shop, release_command: [migrate]"), "move it to pool shop")
		c.expect(0, worker("mail", "image: mail"))
		c.expect(2, "apply -f "+writeFile(t, "{name: shop, "+checksHealth+", template: {container: {from: mail, port: 80}}}"), "must keep its own")
		c.expect(2, "deploy jobs shop:v2", "run this command on shop")
		c.expect(2, "pools delete shop", "supplies the release of pool jobs")
		c.expect(0, "apply -f "+writeFile(t, c.Doproxy("pools", "get", "jobs", "-o", "yaml")), "unchanged")

		narrow, token := c.asCI(), filepath.Join(t.TempDir(), "token")
		c.expect(0, "token create --name all --role operator --pool shop --pool jobs --pool mail --allow-apply --output-file "+token)
		wide := " --token-file " + token
		c.expect(8, worker("mail", "from: shop")+wide, "have an admin")
		c.expect(8, "deploy shop shop:v2"+narrow, "each linked pool")
		c.expect(0, "apply -f "+c.groupFile("v2", linkedWorker)+wide)
		c.expect(8, "rollout undo shop"+narrow, "each linked pool")

		c.expect(0, worker("jobs", "image: 'shop:v2'"), "secrets.KEY")
		c.wantRelease("v2", "", "jobs")
		c.expect(8, "rollout undo jobs"+wide, "have an admin")
	})
}

//test:tier full (slow)
func TestLinkedPoolsSurviveRecovery(t *testing.T) {
	agenttest.Run(t, bareNode, func(cluster *agenttest.Cluster) {
		c, disaster := migrationRig{cluster, t}, secretRig{cluster, t}
		c.Doproxy("apply", "-f", c.groupFile("v1", linkedWorker))
		c.expect(0, "restore --yes -f "+writeFile(t, c.Doproxy("backup", "--allow-incomplete")), "Nothing to restore")
		backup := writeFile(t, c.Doproxy("backup", "--secrets")) // it has jobs before shop
		disaster.rebuild(disaster.loseEverything())
		c.expect(0, "restore --yes -f "+backup)
		c.expect(0, "scale jobs=2")
		c.wantCreated("jobs", 2)
		c.expect(0, "deploy shop shop:v2")
		c.wantRelease("v2", "hunter22", "shop", "jobs")
		c.wantRuns("v1 succeeded", "v2 succeeded")
	})
}

//test:tier full (slow)
func TestUnlinkedWorkerWaitsForMigration(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		apply := func(version string) string {
			return "apply -f " + c.groupFile(version, "{name: jobs, worker: true, min: 1, template: {container: {image: 'shop:"+version+"'}}}")
		}
		c.expect(0, apply("v1"))
		c.SetContainer("shop:v2", brokenMigration)
		c.expect(4, apply("v2"), "pool jobs has not started")
		time.Sleep(time.Minute)
		c.wantCreated("jobs", 2) // one booted during the migration, and no other after its failure
		c.wantRelease("v1", "", "jobs")
		c.expect(0, "rollout resume shop --release-command skip")
		c.wantRelease("v2", "", "jobs")
	})
}

//test:tier full (slow)
func TestStaleFileKeepsRotatedSecret(t *testing.T) {
	runWithSecrets(t, agenttest.Options{Nodes: 1}, func(c secretRig) {
		c.createPool()
		c.expect(0, "", "hunter2", "secret set shop A --no-wait")
		c.expect(0, "", "hunter3", "secret set shop A")
		c.expect(0, "ignoring the file's A", "", "apply -f "+c.poolFile("secrets: {A: hunter1}"))
		c.checkDroplets("A", "hunter3")
		edited := "apply -f " + c.poolFile("secrets: {A: hunter4}")
		c.expect(0, "(changed)", "", edited)
		c.checkDroplets("A", "hunter4")
		c.expect(0, "", "", "secret unset shop A")
		c.expect(0, "ignoring the file's A", "", edited)
		c.checkDroplets()
		c.checkNotStored()
	})
}

func TestDeployWarnsOfUnfinishedRotation(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.file("v1", "min: 1"))
		c.Doproxy("secret", "set", "shop", "-f", writeFile(t, "KEY=original"))
		c.Doproxy("secret", "set", "shop", "-f", writeFile(t, "KEY=rotated"), "--no-wait")
		c.expect(0, "deploy shop shop:v2 --no-wait", "the change of KEY has not finished rolling out")
	})
}

//test:tier full (slow)
func TestRejectedReleaseStaysAway(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.file("v1", "min: 1"))
		c.Doproxy("apply", "-f", c.file("v2", "min: 1"))
		c.Doproxy("rollout", "undo", "shop", "--no-wait")
		c.expect(2, "apply -f "+c.file("v2", "min: 1, max: 7"), "generation 2, which failed or was rolled back")
		c.expect(0, "apply --dry-run -f "+c.file("v2", "min: 1")) // a retry
		c.SetContainer("shop:v3", brokenMigration)
		c.expect(4, "deploy shop shop:v3") // before the rollback has completed
		c.expect(2, "apply -f "+c.file("v2", "min: 1"), "generation 2")
		c.expect(0, "rollout undo shop --dry-run", "shop:v1")
		c.expect(0, "secret set shop -f "+writeFile(t, "KEY=rotated"), "applies to shop:v1")
		c.wantRelease("v1", "rotated", "shop")
	})
}

//test:tier full (slow)
func TestSingletonWorkerNeverOverlaps(t *testing.T) {
	for _, most := range []string{"1", "5"} {
		runMigrations(t, 1, func(c migrationRig) {
			c.SetContainer("shop:v", dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Minute)})
			c.Doproxy("apply", "-f", writeFile(t, "{name: jobs, worker: true, min: 1, max: "+most+", rollout: {max_surge: 0, max_unavailable: 1}, "+
				"template: {container: {image: 'shop:v1'}}}"))
			for _, step := range [][2]string{{"deploy jobs shop:v2", "v2"}, {"rollout undo jobs", "v1"}} {
				c.expect(0, step[0]+" --no-wait")
				c.until("the worker runs "+step[1], func() bool {
					if c.containers("v", "running")+c.containers("v", "stopping") > 1 {
						t.Fatalf("%s: two workers run", step[0])
					}
					return c.containers(step[1], "running") == 1
				})
				c.expect(0, "rollout status jobs --watch")
			}
		})
	}
}

//test:tier full (slow)
func TestWorkersWakeWithTheDeployedImage(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.groupFile("v1", strings.Replace(linkedWorker, "min", "desired", 1),
			"{name: mail, worker: true, desired: 1, template: {container: {image: 'shop:v1', secrets: {KEY: hunter22}}}}"))
		for worker, source := range map[string]string{"mail": "mail", "jobs": "shop"} {
			c.expect(0, "scale "+worker+"=0")
			c.expect(0, "deploy "+source+" shop:v2")
			c.expect(0, "scale "+worker+"=3")
			c.wantRelease("v2", "hunter22", worker)
			c.wantCreated(worker, 4)
		}
	})
}
