package agent_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// These tests show how a source and its linked worker move together.

var queueIsDown = dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1, Log: "the queue is down"}}

func runGroup(t *testing.T, test func(c migrationRig)) {
	t.Helper()
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.groupFile("v1", linkedWorker))
		test(c)
	})
}

// scriptPool sets the behaviour of a pool's droplets that have an image.
func (c migrationRig) scriptPool(pool, image string, b dosim.Behaviour) {
	c.t.Helper()
	c.check(c.Cloud.SetBehaviour(c.Context(), dosim.Selector{Tag: "is-" + pool, UserData: image}, b))
}

func (c migrationRig) wantPhase(droplet string, want inventory.Phase) {
	c.t.Helper()
	if d := c.State().Droplets.Get(droplet); d == nil || d.Phase != want {
		c.t.Fatalf("%s is %+v, want it %s:\n%s", droplet, d, want, c.Doproxy("events"))
	}
}

//test:tier full (slow)
func TestOldWorkerRunsUntilSourceHasServed(t *testing.T) {
	runGroup(t, func(c migrationRig) {
		c.scriptPool("shop", "shop:v2", dosim.Behaviour{Unhealthy: true})
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		time.Sleep(3 * time.Minute)
		c.wantPhase("jobs-0", inventory.Serving)
		c.expect(0, "rollout status jobs", "waiting for pool shop")

		c.scriptPool("shop", "shop:v2", dosim.Behaviour{})
		c.until("the new worker starts", func() bool { return !c.State().Pools.Get("jobs").IsAwaiting() })
		c.wantPhase("jobs-0", inventory.Serving)
		c.expect(0, "rollout status jobs", "until pool shop has served the release")
		c.expect(0, "deploy shop shop:v2")
		c.wantRelease("v2", "hunter22", "shop", "jobs")
	})
}

//test:tier full (slow)
func TestRejectedWorkerGoesFirst(t *testing.T) {
	for name, isRestoring := range map[string]bool{"while the kept worker starts": true, "before it starts": false} {
		t.Run(name, func(t *testing.T) {
			runGroup(t, func(c migrationRig) {
				c.expect(0, "deploy shop shop:v2")
				time.Sleep(time.Minute)
				c.SetContainer("shop:v1", slowMigration)

				c.expect(0, "rollback shop --no-wait")
				if isRestoring {
					c.until("the kept worker starts", func() bool { return c.State().Droplets.Get("jobs-0").Phase == inventory.Booting })
				}
				c.expect(0, "secret set shop --no-wait -f "+writeFile(t, "KEY=rotated"))
				time.Sleep(time.Minute)
				c.wantPhase("jobs-0", inventory.Serving)
				if got := c.containers("v2", "running"); got != 0 {
					t.Errorf("%d containers of the rejected release run, want 0", got)
				}

				c.wantRelease("v1", "rotated", "shop", "jobs")
			})
		})
	}
}

//test:tier full (slow)
func TestWorkerThatFailedBeforeDoesNotVeto(t *testing.T) {
	runGroup(t, func(c migrationRig) {
		c.scriptPool("jobs", "shop:", queueIsDown)
		time.Sleep(time.Minute)
		c.expect(0, "deploy shop shop:v2", "Success", "pool jobs", "already failed before")
		c.expect(0, "secret set shop -f "+writeFile(t, "KEY=rotated"), "pool jobs", "already failed before")
		c.wantRelease("v2", "rotated", "shop")

		time.Sleep(20 * time.Minute)
		c.wantCreated("jobs", 3)
		c.scriptPool("jobs", "shop:", dosim.Behaviour{})
		c.wantRelease("v2", "rotated", "shop", "jobs")
	})
}

//test:tier full (slow)
func TestOutageOfWorkerHoldsOnlyItsPool(t *testing.T) {
	for name, phase := range map[string]inventory.Phase{"while it boots": inventory.Booting, "after it has served": inventory.Serving} {
		t.Run(name, func(t *testing.T) {
			runGroup(t, func(c migrationRig) {
				c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
				c.until("the new worker is "+string(phase), func() bool {
					d := c.State().Droplets.Get("jobs-1")
					return d != nil && d.Phase == phase
				})
				c.scriptPool("jobs", "shop:", queueIsDown)

				c.expect(4, "deploy shop shop:v2", "the old droplets fail too", "rollout resume jobs")
				c.wantRelease("v2", "hunter22", "shop")
				c.wantCreated("jobs", 2)

				c.scriptPool("jobs", "shop:", dosim.Behaviour{})
				c.expect(0, "rollout resume jobs")
				c.wantRelease("v2", "hunter22", "shop", "jobs")
			})
		})
	}
}

//test:tier full (slow)
func TestMigrationThatBreaksBothReleasesFails(t *testing.T) {
	runGroup(t, func(c migrationRig) {
		c.SetContainer("shop:v2", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(10 * time.Second)})
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitRun(2)
		c.scriptPool("shop", "shop:", failsAll)

		c.expect(4, "deploy shop shop:v2", "the old droplets fail too")
		c.wantRelease("v1", "hunter22", "shop", "jobs")
	})
}

//test:tier full (slow)
func TestSourceAtZeroHoldsWorkerOnlyForItsMigration(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		file, err := os.ReadFile(c.groupFile("v1", linkedWorker))
		c.check(err)
		c.Doproxy("apply", "-f", writeFile(t, strings.Replace(string(file), "name: shop, min: 1", "name: shop, desired: 1", 1)))
		c.expect(0, "scale shop=0")

		c.expect(4, "deploy shop shop:v2", "doproxy scale shop=1")
		c.expect(0, "scale shop=1")
		c.wantRelease("v2", "hunter22", "shop", "jobs")
	})

	manual, err := os.ReadFile("../../docs/ci-cd.md")
	if want := "has a release command and a linked pool"; err != nil || !strings.Contains(string(manual), want) {
		t.Errorf("docs/ci-cd.md does not name this exception with %q (%v)", want, err)
	}
}

// TestSourceGetsTheLastRoomFirst: the worker would otherwise take it, and wait for a source that has none.
//
//test:tier full (slow)
func TestSourceGetsTheLastRoomFirst(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", writeFile(t, "limits: {droplets: 3}\npools:\n- "+linkedWorker+"\n"+
			"- {name: shop, min: 1, "+checksHealth+", template: {container: {image: 'shop:v1', port: 8080}}}"))
		c.expect(0, "pause shop")
		c.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(time.Minute)
		c.expect(0, "resume shop")
		c.expect(0, "deploy shop shop:v2")
	})
}

//test:tier full (slow)
func TestLinkedPoolScalesInWhileItAwaitsSource(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", writeFile(t, "limits: {droplets: 4}\npools:\n- "+linkedWorker+"\n"+
			"- {name: shop, min: 1, "+checksHealth+", template: {container: {image: 'shop:v1', port: 8080}}}"))
		c.expect(0, "scale jobs=3")
		c.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(time.Minute)
		c.expect(0, "scale jobs=1 --no-wait") // which frees the room that the source needs
		c.expect(0, "deploy shop shop:v2")
	})
}
