package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// These tests show how a linked worker boots beside its source.

// containerOf returns the state of a droplet's container, or "" if the droplet does not exist.
func (c migrationRig) containerOf(droplet string) unit.State {
	for _, d := range c.ExistingDroplets() {
		if d.Name == droplet {
			return unit.State(d.Container)
		}
	}
	return ""
}

func (c migrationRig) wantContainer(droplet string, want unit.State) {
	c.t.Helper()
	if got := c.containerOf(droplet); got != want {
		c.t.Fatalf("the container of %s: got %q, want %q:\n%s", droplet, got, want, c.Doproxy("events"))
	}
}

//test:tier full (slow)
func TestLinkedPoolBootsDuringMigration(t *testing.T) {
	runGroup(t, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.groupFile("v1", strings.Replace(linkedWorker, "min: 1", "min: 1, policy: {boot_deadline: 1m}", 1)))
		c.SetContainer("shop:v2", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(3 * time.Minute)})
		c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
		c.awaitRun(2)
		time.Sleep(2 * time.Minute) // beyond the worker's boot deadline
		c.wantContainer("jobs-1", unit.Waiting)

		out := c.expect(0, "deploy shop shop:v2")
		c.wantRelease("v2", "hunter22", "shop", "jobs")
		c.wantCreated("jobs", 2)
		if strings.Contains(out, "health check") {
			t.Errorf("a worker that starts normally is reported:\n%s", out)
		}
	})
}

func TestNewLinkedPoolBootsDuringMigration(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.SetContainer("shop:v1", slowMigration)
		c.Doproxy("apply", "--no-wait", "-f", c.groupFile("v1", linkedWorker))
		c.awaitRun(1)
		time.Sleep(time.Minute)
		c.wantContainer("jobs-0", unit.Waiting)
		c.wantRelease("v1", "hunter22", "shop", "jobs")
	})
}

//test:tier full (slow)
func TestEarlyDropletNeverStartsAbandonedRelease(t *testing.T) {
	for name, command := range map[string]string{
		"the migration fails": "", "a rollback": "rollback shop --no-wait", "another deploy": "deploy shop shop:v3 --no-wait",
	} {
		t.Run(name, func(t *testing.T) {
			runGroup(t, func(c migrationRig) {
				c.SetContainer("shop:v2", dosim.ContainerBehaviour{ReleaseTime: slowMigration.ReleaseTime, ReleaseExitCode: 1})
				c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
				c.until("the worker has booted", func() bool { return c.containerOf("jobs-1") == unit.Waiting })
				if command != "" {
					c.expect(0, command)
				}

				c.until("it is deleted", func() bool {
					if c.containerOf("jobs-1") == unit.Running {
						t.Fatal("the worker runs a release whose migration has not succeeded")
					}
					return c.containerOf("jobs-1") == ""
				})
				c.wantPhase("jobs-0", inventory.Serving)
			})
		})
	}
}

//test:tier full (slow)
func TestEarlyBootLeavesRoomForTheRestOfTheSource(t *testing.T) {
	for limit, want := range map[string]unit.State{"7": "", "8": unit.Waiting} {
		t.Run("limit "+limit, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.Doproxy("apply", "-f", writeFile(t, "limits: {droplets: "+limit+"}\npools:\n- "+linkedWorker+"\n- {name: shop, min: 3, "+
					checksHealth+", rollout: {canary: {droplets: 1}, guard: none}, template: {container: {image: 'shop:v1', port: 8080}}}"))
				c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
				time.Sleep(90 * time.Second)
				c.wantContainer("jobs-1", want)

				c.expect(0, "rollout promote shop")
				c.expect(0, "deploy shop shop:v2")
			})
		})
	}
}

//test:tier full (slow)
func TestWorkerAddsNoBootToDeploy(t *testing.T) {
	const boot = 90 * time.Second
	cloud := dosim.Options{BootDelay: 40 * time.Second, AppDelay: 50 * time.Second, DeleteDelay: 2 * time.Second}
	agenttest.Run(t, agenttest.Options{Nodes: 1, Cloud: cloud}, func(cluster *agenttest.Cluster) {
		c := migrationRig{cluster, t}
		c.Doproxy("apply", "-f", c.groupFile("v1", linkedWorker))
		c.SetContainer("shop:v2", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(10 * time.Second)})

		began := time.Now()
		c.expect(0, "deploy shop shop:v2")
		t.Logf("the deploy took %s of simulated time", time.Since(began))
		if got := time.Since(began); got >= 2*boot {
			t.Errorf("got %s, want less than two boots of %s", got, boot)
		}
	})
}
