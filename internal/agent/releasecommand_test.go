package agent_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

// migrationRig deploys images with a release command to the pool shop.
type migrationRig struct {
	*agenttest.Cluster
	t *testing.T
}

var (
	slowMigration   = dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(2 * time.Minute)}
	brokenMigration = dosim.ContainerBehaviour{ReleaseExitCode: 3, ReleaseLog: "migrating\ncolumn price does not exist"}
)

// runMigrations also checks that no two release commands overlap.
func runMigrations(t *testing.T, nodes int, test func(c migrationRig)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: nodes}, func(c *agenttest.Cluster) {
		test(migrationRig{c, t})
		runs := c.ReleaseRuns()
		for i := 1; i < len(runs); i++ {
			if end := runs[i-1].Ended; end.IsZero() || runs[i].Started.Before(end) {
				t.Errorf("release commands overlap: %+v", runs)
			}
		}
	})
}

func (c migrationRig) file(version, keys string) string {
	return writeFile(c.t, "{name: shop, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:"+version+"', port: 8080, "+
		"secrets: {KEY: hunter22}, release_command: [migrate], release_timeout: 5m}}, "+keys+"}\n")
}

func (c migrationRig) pool() *inventory.Pool { return c.State().Pools.Get("shop") }

// wantRuns checks all runs so far, such as "v1 succeeded".
func (c migrationRig) wantRuns(want ...string) {
	c.t.Helper()
	var got []string
	for _, run := range c.ReleaseRuns() {
		got = append(got, strings.TrimPrefix(run.Image, "shop:")+" "+run.State)
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("release commands: got %q, want %q", got, want)
	}
}

// expect runs a command, and checks its exit code and parts of its output.
func (c migrationRig) expect(exit int, command string, parts ...string) string {
	c.t.Helper()
	out, errs, got := c.Try(append(strings.Fields(command), "--timeout", "20m")...)
	out += errs
	c.t.Logf("$ doproxy %s\n%s", command, out)
	if got != exit || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(out, part) }) {
		c.t.Fatalf("doproxy %s: exit code %d, want %d and %q", command, got, exit, parts)
	}
	return out
}

// awaitRun waits until the nth release command has started.
func (c migrationRig) awaitRun(n int) dosim.ReleaseRun {
	c.t.Helper()
	c.until("a release command starts", func() bool { return len(c.ReleaseRuns()) >= n })
	return c.ReleaseRuns()[n-1]
}

func (c migrationRig) until(what string, isDone func() bool) {
	c.t.Helper()
	c.Await(what, func() error {
		if isDone() {
			return nil
		}
		return errors.New("not yet")
	})
}

// startV2 rolls out v1 to two droplets, and starts the deploy of v2.
func (c migrationRig) startV2(keys string, b dosim.ContainerBehaviour) {
	c.Doproxy("apply", "-f", c.file("v1", "desired: 2, "+keys))
	c.SetContainer("shop:v2", b)
	c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
}

// containers counts the droplets of a version whose container is in a state.
func (c migrationRig) containers(version, state string) (n int) {
	for _, d := range c.ExistingDroplets() {
		if strings.Contains(d.UserData, "shop:"+version) && d.Container == state {
			n++
		}
	}
	return n
}

// wantHealing deletes a droplet of a pool of two, and checks that exactly one droplet is created, of a version.
func (c migrationRig) wantHealing(version string) {
	c.t.Helper()
	next := c.pool().NextOrdinal
	c.AwaitServing("shop", 2)
	c.check(c.DeleteDroplet(int(c.State().WithoutKept().PoolDroplets("shop")[0].ID)))
	time.Sleep(4 * time.Minute)
	c.AwaitServing("shop", 2)
	if created, running := c.pool().NextOrdinal-next, c.containers(version, "running"); created != 1 || running != 2 {
		c.t.Errorf("%d droplets were created and %d run %s, want 1 and 2", created, running, version)
	}
}

func (c migrationRig) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// asCI returns the flag for a token that may only deploy shop.
func (c migrationRig) asCI() string {
	token := filepath.Join(c.t.TempDir(), "token")
	c.Doproxy("token", "create", "--name", "ci", "--role", "operator", "--pool", "shop", "--allow-apply", "--output-file", token)
	return " --token-file " + token
}

//test:tier full (slow)
func TestReleaseCommandRunsOncePerRelease(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.startV2("", slowMigration)
		clients := c.StartClients("shop")
		c.awaitRun(2)
		time.Sleep(110 * time.Second)
		if c.containers("v2", "running") > 0 {
			t.Error("an application started before the release command ended")
		}
		c.expect(0, "deploy shop shop:v2", "running the release command")
		if traffic := clients.Stop(); traffic.Failed > 0 || c.pool().NextOrdinal != 4 {
			t.Errorf("%+v, with %d droplets created in all", traffic, c.pool().NextOrdinal)
		}
		c.wantHealing("v2")
		for _, command := range []string{"scale shop=3", "rollout undo shop", "deploy shop shop:v2", "rollout restart shop"} {
			c.expect(0, command)
		}
		resized, err := os.ReadFile(c.file("v2", "desired: 1"))
		c.check(err)
		c.expect(0, "apply -f "+writeFile(t, strings.Replace(string(resized), "template: {", "template: {size: s-2vcpu-2gb, ", 1)), "rolled out")
		c.wantRuns("v1 succeeded", "v2 succeeded")
	})
}

//test:tier full (slow)
func TestFailedReleaseCommand(t *testing.T) {
	for name, keys := range map[string]string{"rolling": "", "canary": "rollout: {canary: {}}"} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.startV2(keys, brokenMigration)
				ci := c.asCI()
				c.expect(cli.ExitRefused, "deploy shop shop:v2"+ci, "exited with code 3", "  | column price does not exist", "doproxy rollback")
				c.wantHealing("v1")
				c.expect(cli.ExitRefused, "deploy shop shop:v2 -o json"+ci, `migrating\ncolumn price`)
				c.expect(0, "rollout status shop"+ci, "  | column price", "rollout resume shop")
				c.wantRuns("v1 succeeded", "v2 failed")

				c.SetContainer("shop:v2", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(time.Hour)})
				c.expect(cli.ExitRefused, "rollout resume shop", "release_timeout of 5m")
				c.SetContainer("shop:v2", dosim.ContainerBehaviour{})
				defer c.StartClients("shop").Stop()
				c.expect(0, "rollout resume shop")
				c.wantRuns("v1 succeeded", "v2 failed", "v2 failed", "v2 succeeded")
				c.expect(cli.ExitRefused, "rollout resume shop --release-command retry", "its state is succeeded")
			})
		})
	}
}

//test:tier full (slow)
func TestLogsShowReleaseCommand(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.startV2("", dosim.ContainerBehaviour{ReleaseTime: slowMigration.ReleaseTime, ReleaseLog: "adding an index", Log: "listening"})
		line := c.awaitRun(2).Droplet + " adding an index"
		c.expect(0, "logs shop --app", line)
		c.expect(0, "deploy shop shop:v2")
		c.expect(0, "logs shop --app", line, "listening")
	})
}

//test:tier full (slow)
func TestChangedSecretIsNewRelease(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.startV2("", brokenMigration)
		c.expect(cli.ExitRefused, "rollout status shop --watch")
		c.SetContainer("shop:v2", dosim.ContainerBehaviour{})
		for range 2 {
			c.expect(0, "deploy shop shop:v2 --secrets-file "+writeFile(t, "KEY=correct\n"))
		}
		c.expect(cli.ExitRefused, "rollout undo shop --to 2 --with-secrets", "exited with code 3")
		c.wantHealing("v2")
		c.wantRuns("v1 succeeded", "v2 failed", "v2 succeeded")
	})
}

func TestRollbackNeverRunsReleaseCommand(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.file("v1", "desired: 0")) // complete, although it never ran
		c.Doproxy("apply", "-f", c.file("v2", "desired: 2"))
		c.expect(cli.ExitRefused, "rollout undo shop", "a rollback does not start one")
		c.wantHealing("v2")
		c.wantRuns("v2 succeeded")
	})
}

//test:tier full (slow)
func TestUnknownReleaseOutcome(t *testing.T) {
	for name, tt := range map[string]struct {
		interrupt func(c migrationRig, run dosim.ReleaseRun)
		choice    string
		runs      []string
	}{
		"runner lost": {
			func(c migrationRig, run dosim.ReleaseRun) { c.check(c.DeleteDroplet(run.DropletID)) },
			"retry", []string{"v2 unknown", "v2 succeeded"},
		},
		"runner deleted by request": {
			func(c migrationRig, run dosim.ReleaseRun) { c.Doproxy("delete", run.Droplet) }, "skip", []string{"v2 unknown"},
		},
		"runner rebooted": {func(c migrationRig, run dosim.ReleaseRun) {
			_, _, err := c.API.DropletActions.Reboot(c.Context(), run.DropletID)
			c.check(err)
		}, "retry", []string{"v2 unknown", "v2 succeeded"}},
		"runner unreachable": {
			func(c migrationRig, _ dosim.ReleaseRun) {
				c.SetContainer("shop:v2", dosim.ContainerBehaviour{NoUnit: true})
			},
			"skip", []string{"v2 succeeded"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.startV2("min: 2", slowMigration)
				tt.interrupt(c, c.awaitRun(2))
				c.expect(cli.ExitRefused, "rollout status shop --watch", "is unknown", "--release-command skip")
				c.SetContainer("shop:v2", dosim.ContainerBehaviour{})
				c.expect(cli.ExitRefused, "rollout resume shop", "is unknown")
				c.expect(cli.ExitUsage, "rollout resume shop --release-command again", "--release-command", "retry or skip")
				c.expect(cli.ExitRefused, "deploy shop shop:v2", "is unknown")
				c.wantRuns("v1 succeeded", tt.runs[0])
				c.expect(0, "rollout resume shop --release-command "+tt.choice)
				c.wantRuns(append([]string{"v1 succeeded"}, tt.runs...)...)
			})
		})
	}
}

func TestReleaseCommandSurvivesLeaderChanges(t *testing.T) {
	runMigrations(t, 2, func(c migrationRig) {
		c.startV2("", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(time.Minute), DropResponses: true})
		for i, isReached := range []func() bool{
			func() bool { return c.containers("v2", "waiting") > 0 },
			func() bool { return c.pool().CurrentRelease().State == inventory.ReleaseRunning },
			func() bool { return len(c.ReleaseRuns()) == 2 },
			func() bool { return !c.ReleaseRuns()[1].Ended.IsZero() },
			func() bool { return c.pool().CurrentRelease().State.IsDone() },
		} {
			c.until(fmt.Sprint("step ", i), isReached)
			old := c.Leader()
			old.Crash()
			c.Leader().Store.FailCommits(3, inventorytest.After)
			old.Start()
		}
		c.expect(0, "rollout status shop --watch")
		c.wantRuns("v1 succeeded", "v2 succeeded")
	})
}

//test:tier full (slow)
func TestReleaseCommandIsNotInterrupted(t *testing.T) {
	for command, more := range map[string][]string{
		"deploy shop shop:v3": {"v3 succeeded"}, "rollout undo shop": nil, "rollout restart shop": nil, "scale shop=0": nil,
	} {
		t.Run(command, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.startV2("", slowMigration)
				c.awaitRun(2)
				if out := c.expect(0, command); c.pool().Desired > 0 && !strings.Contains(out, "running the release command") {
					t.Error("the command does not say what it waits for")
				}
				c.AwaitServing("shop", c.pool().Desired)
				c.wantRuns(append([]string{"v1 succeeded", "v2 succeeded"}, more...)...)
			})
		})
	}
}

func TestQueuedReleaseStopsAfterUnknownOutcome(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.startV2("", slowMigration)
		run := c.awaitRun(2)
		c.Doproxy("deploy", "shop", "shop:v3", "--no-wait")
		c.check(c.DeleteDroplet(run.DropletID))
		c.expect(cli.ExitRefused, "rollout status shop --watch", "was not started", "previous release")
		c.wantRuns("v1 succeeded", "v2 unknown")
	})
}

//test:tier full (slow)
func TestReleaseCommandOutlastsDeadlines(t *testing.T) {
	for name, keys := range map[string]string{"rolling": "healthy_deadline: 90s", "canary": "canary: {duration: 10s, deadline: 1m}"} {
		t.Run(name, func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.startV2("policy: {boot_deadline: 1m}, rollout: {"+keys+"}", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(4 * time.Minute)})
				if name == "canary" {
					c.until("the canary serves", func() bool { return len(c.Nodes[0].HAProxy.Servers("shop")) == 3 })
					if pause := c.State().Rollouts.Get("shop").Paused; pause != nil {
						t.Errorf("paused: %+v", pause)
					}
					c.Doproxy("rollout", "promote", "shop", "--no-wait")
				}
				c.expect(0, "rollout status shop --watch")
				if created := c.pool().NextOrdinal; created != 4 {
					t.Errorf("%d droplets were created, want 4", created)
				}
			})
		})
	}
}

//test:tier full (slow)
func TestReleaseCommandWaitsForPause(t *testing.T) {
	for _, form := range []string{"%s", "%s shop", "rollout %s shop"} {
		t.Run(fmt.Sprintf(form, "pause"), func(t *testing.T) {
			runMigrations(t, 1, func(c migrationRig) {
				c.startV2("policy: {boot_deadline: 1m}", dosim.ContainerBehaviour{})
				c.until("a droplet pulls", func() bool { return c.containers("v2", "pulling") > 0 })
				c.expect(0, fmt.Sprintf(form, "pause"))
				time.Sleep(2 * time.Minute)
				c.wantRuns("v1 succeeded")
				c.expect(0, fmt.Sprintf(form, "resume"))
				c.expect(0, "rollout status shop --watch")
				c.wantRuns("v1 succeeded", "v2 succeeded")
			})
		})
	}
}

//test:tier full (slow)
func TestFirstReleaseAndEmptyPool(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.SetContainer("shop:v1", brokenMigration)
		c.expect(cli.ExitRefused, "apply -f "+c.file("v1", "desired: 2"), "  | column price")
		c.expect(cli.ExitRefused, "rollout resume shop", "  | column price")
		c.expect(cli.ExitRefused, "create --pool shop", "  | column price")
		time.Sleep(3 * time.Minute)
		c.expect(0, "rollout status shop", "has not started")
		if left := c.Droplets("shop"); len(left) > 0 || c.pool().NextOrdinal > 4 {
			t.Errorf("%d droplets were created, and %q are left", c.pool().NextOrdinal, left)
		}
		for _, version := range []string{"v2", "v3"} { // first without a stable release, then with one
			c.expect(0, "scale shop=0")
			c.expect(0, "deploy shop shop:"+version, "runs when the pool grows")
			c.expect(0, "scale shop=2")
			c.expect(0, "rollout status shop --watch")
		}
		c.wantRuns("v1 failed", "v1 failed", "v2 succeeded", "v3 succeeded")
	})
}

// TestReleaseCommandAfterSnapshot restores a snapshot in which the command has not started yet.
//
//test:tier full (slow)
func TestReleaseCommandAfterSnapshot(t *testing.T) {
	for name, tt := range map[string]struct {
		behaviour dosim.ContainerBehaviour
		isOffline bool
		exit      int
		run       string
	}{
		"succeeded":               {run: "v2 succeeded"},
		"still running":           {behaviour: slowMigration, run: "v2 succeeded"},
		"failed":                  {behaviour: brokenMigration, exit: cli.ExitRefused, run: "v2 failed"},
		"failed, agent restarted": {behaviour: brokenMigration, isOffline: true, exit: cli.ExitRefused, run: "v2 failed"},
	} {
		for _, delay := range []time.Duration{0, 22 * time.Second} { // before and after its droplets exist
			t.Run(fmt.Sprint(name, " ", delay), func(t *testing.T) {
				runMigrations(t, 1, func(c migrationRig) {
					c.Doproxy("apply", "-f", c.file("v1", "desired: 2"))
					c.SetContainer("shop:v2", tt.behaviour)
					c.Doproxy("pause")
					c.Doproxy("deploy", "shop", "shop:v2", "--no-wait")
					snapshot := c.Store.Snapshot()
					c.Doproxy("resume")
					if time.Sleep(delay); delay > 0 {
						snapshot = c.Store.Snapshot()
					}
					c.wantRuns("v1 succeeded")
					time.Sleep(time.Minute)
					if tt.isOffline {
						c.Nodes[0].Stop()
					}
					c.Store.Restore(snapshot)
					if tt.isOffline {
						c.Nodes[0].Start()
					}
					time.Sleep(time.Minute)
					c.Try("resume")
					c.expect(0, "scale shop=2 --no-wait")
					if out := c.expect(tt.exit, "rollout status shop --watch"); tt.exit != 0 && !strings.Contains(out, "is unknown") {
						t.Error("the rollout stopped for another reason")
					}
					c.wantRuns("v1 succeeded", tt.run)
				})
			})
		}
	}
}

func TestReleaseCommandAfterRebuild(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.SetContainer("shop:v1", dosim.ContainerBehaviour{ReleaseTime: dosim.Duration(time.Minute)})
		c.Doproxy("apply", "-f", c.file("v1", "desired: 2"), "--no-wait")
		c.awaitRun(1)
		uid := c.State().Meta.UID
		c.DeleteRecords("")
		time.Sleep(10 * time.Second)
		c.expect(0, "rebuild --from-cloud --yes --uid "+uid)
		c.AwaitServing("shop", 2)
		// After the loss of all nodes, only the droplets know of the run.
		c.ChangePool("shop", func(p *inventory.Pool, _ []*inventory.Droplet) { p.Releases = nil })
		c.wantHealing("v1")
		c.wantRuns("v1 succeeded")
	})
}

//test:tier full (slow)
func TestReleaseCommandAfterBackup(t *testing.T) {
	runMigrations(t, 1, func(c migrationRig) {
		c.Doproxy("apply", "-f", c.file("v1", "desired: 1"))
		backup := filepath.Join(t.TempDir(), "backup.yml")
		c.Doproxy("backup", "--secrets", "-f", backup)
		c.expect(0, "deploy shop shop:v2")
		c.expect(0, "restore --yes -f "+backup)
		c.expect(0, "scale shop=0")
		c.Doproxy("pools", "delete", "shop")
		c.expect(cli.ExitRefused, "restore --yes -f "+backup, "restored from a backup", "--release-command skip")
		c.expect(0, "rollout resume shop --release-command skip")
		c.wantRuns("v1 succeeded", "v2 succeeded")
	})
}
