package agent_test

import (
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

// jobRig has a pool shop of two droplets, with the job report.
type jobRig struct{ migrationRig }

const everyMinute, everyFiveMinutes = "cron: '* * * * *'", "cron: '*/5 * * * *'"

// runJobs also checks that no run repeats or overlaps another.
func runJobs(t *testing.T, nodes int, job, pool string, test func(c jobRig)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: nodes}, func(cluster *agenttest.Cluster) {
		c := jobRig{migrationRig{cluster, t}}
		c.Doproxy("apply", "-f", c.jobFile(job, pool))
		test(c)
		runs := c.JobRuns()
		for i, run := range runs {
			if slices.ContainsFunc(runs[:i], func(old dosim.JobRun) bool { return old.ID == run.ID || run.Started.Before(old.Ends) }) {
				t.Errorf("run %d repeats or overlaps another: %+v", i, runs)
			}
		}
	})
}

func (c jobRig) jobFile(job, pool string) string {
	return writeFile(c.t, "{name: shop, desired: 2, backend: {hosts: [shop.test]}, template: {container: {image: 'shop:v1', port: 8080, "+
		"release_command: [migrate], jobs: [{name: report, command: [report], "+job+"}]}}, "+pool+"}\n")
}

func (c jobRig) setJobTime(d time.Duration) {
	c.SetContainer("shop:v1", dosim.ContainerBehaviour{JobTime: dosim.Duration(d), JobLog: "42 rows"})
}

// nextRun waits until another run starts.
func (c jobRig) nextRun() dosim.JobRun {
	c.t.Helper()
	n := len(c.JobRuns())
	for end := time.Now().Add(15 * time.Minute); len(c.JobRuns()) == n; time.Sleep(time.Second) {
		if time.Now().After(end) {
			c.t.Fatalf("no run starts: %+v", c.history())
		}
	}
	return c.JobRuns()[n]
}

func (c jobRig) history() []inventory.JobRun { return c.State().JobHistory("shop", "report").Runs }

// awaitResult waits until a run's result is recorded, and checks it.
func (c jobRig) awaitResult(run dosim.JobRun, want inventory.JobState) {
	c.t.Helper()
	for end := time.Now().Add(15 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		if slices.ContainsFunc(c.history(), func(r inventory.JobRun) bool { return r.ID == run.ID && r.State == want }) {
			return
		}
	}
	c.t.Fatalf("run %s is not %s: %+v", run.ID, want, c.history())
}

// awaitJobCondition waits until the job's condition has a type, or until it has none.
func (c jobRig) awaitJobCondition(want inventory.EventType) {
	c.t.Helper()
	c.until("the job's condition is "+string(want), func() bool {
		var got inventory.EventType
		for _, condition := range c.Conditions() {
			if strings.HasPrefix(string(condition.Type), "job.") {
				got += condition.Type
			}
		}
		return got == want
	})
}

//test:tier full (slow)
func TestJobsCommands(t *testing.T) {
	runJobs(t, 1, "timeout: 30s", "", func(c jobRig) {
		ci, viewer := c.asCI(), filepath.Join(c.t.TempDir(), "token")
		c.Doproxy("token", "create", "--name", "viewer", "--role", "viewer", "--output-file", viewer)
		c.SetContainer("shop:v1", dosim.ContainerBehaviour{JobExitCode: 3, JobLog: strings.Repeat(strings.Repeat("x", 900)+"\n", 90) + "no table"})
		if out := c.expect(cli.ExitFailed, "jobs run shop report"+ci, "  | no table", "exited with code 3"); len(out) > 5000 {
			t.Errorf("%d bytes of output", len(out))
		}
		c.awaitJobCondition("job.failed")
		c.setJobTime(time.Minute)
		c.expect(cli.ExitFailed, "jobs run shop report -o json", "timeout of 30s")
		c.setJobTime(5 * time.Second)
		c.expect(0, "jobs run shop report --no-wait --request-id one"+ci)
		c.expect(cli.ExitRefused, "jobs run shop report", "has not ended")
		c.expect(0, "jobs run shop report --request-id one"+ci, "  | 42 rows", "Success")
		c.awaitJobCondition("")
		c.expect(0, "jobs"+ci, "report", "succeeded")
		c.expect(0, "jobs list shop report"+ci, "(manual) failed on shop-0", "  | no table", "  | 42 rows")
		if out := c.expect(0, "jobs list shop --token-file "+viewer, "code 3"); strings.Contains(out, "42 rows") || len(c.JobRuns()) != 3 {
			t.Errorf("a viewer sees output, or there were not 3 runs: %+v", c.JobRuns())
		}
		c.expect(cli.ExitDenied, "jobs run shop report --token-file "+viewer)
		c.expect(cli.ExitDenied, "jobs run web report"+ci)
		c.expect(cli.ExitDenied, "jobs list web"+ci)
		c.expect(cli.ExitNotFound, "jobs run shop other", "has report")
		for job, field := range map[string]string{
			"cron: '0 0 30 2 *'": "jobs[0].cron", everyMinute + ", time_zone: Berlin": "jobs[0].time_zone", "timeout: 25h": "jobs[0].timeout",
			"}, {name: report, command: [a]": "jobs[1].name", "}, {name: other": "jobs[1].command",
		} {
			c.expect(cli.ExitUsage, "apply -f "+c.jobFile(job, ""), field)
		}
		// A new schedule does not apply to the past.
		c.expect(0, "apply -f "+c.jobFile(time.Now().UTC().Format("cron: '4 15 * * *'"), "")+ci)
		if runs := c.history(); len(runs) != 3 {
			t.Errorf("after a new schedule: %+v", runs)
		}
	})
}

//test:tier full (slow)
func TestJobsSurviveLeaderChanges(t *testing.T) {
	runJobs(t, 2, everyMinute, "", func(c jobRig) {
		c.SetContainer("shop:v1", dosim.ContainerBehaviour{JobTime: dosim.Duration(5 * time.Second), DropResponses: true})
		c.Nodes[1].SetClock(-20 * time.Second)
		for _, ms := range []int{-1000, 100, 300, 500, 700, 3000} {
			time.Sleep(time.Until(time.Now().Add(70 * time.Second).Truncate(time.Minute).Add(time.Duration(ms) * time.Millisecond)))
			old := c.Leader()
			old.Crash()
			c.Leader().Store.FailCommits(3, inventorytest.After)
			old.Start()
		}
		c.awaitResult(c.nextRun(), inventory.JobSucceeded)
		runs := c.history()
		for i, run := range runs {
			if run.State != inventory.JobSucceeded || run.Due.Sub(runs[0].Due) != time.Duration(i)*time.Minute || len(runs) < 6 {
				t.Fatalf("not every minute ran: %+v", runs)
			}
		}
	})
}

//test:tier full (slow)
func TestJobsRunOnServingRelease(t *testing.T) {
	runJobs(t, 1, everyMinute, "rollout: {canary: {duration: 20m}, guard: none}", func(c jobRig) {
		wantImage := func(image string) {
			if run := c.nextRun(); run.Image != image {
				c.t.Fatalf("got %+v, want %s", run, image)
			}
		}
		c.SetContainer("shop:v2", brokenMigration)
		c.expect(cli.ExitRefused, "deploy shop shop:v2")
		wantImage("shop:v1")
		c.Doproxy("deploy", "shop", "shop:v3", "--no-wait")
		c.until("the canary runs", func() bool { return c.containers("v3", "running") > 0 })
		for _, d := range c.State().PoolDroplets("shop")[:2] { // the canary becomes the oldest droplet
			c.check(c.DeleteDroplet(int(d.ID)))
			time.Sleep(3 * time.Minute)
		}
		wantImage("shop:v1")
		c.expect(0, "rollout promote shop")
		wantImage("shop:v3")
		c.expect(0, "rollout undo shop")
		c.Doproxy("pause")
		wantImage("shop:v1")
	})
}

//test:tier full (slow)
func TestJobsDelayDeletion(t *testing.T) {
	for name, tt := range map[string]struct{ pool, command string }{
		"kept":     {"rollout: {keep_previous: 1m}", "deploy shop shop:v2"},
		"replaced": {"rollout: {keep_previous: 0s, healthy_deadline: 90s}, policy: {drain_deadline: 10s}", "deploy shop shop:v2"},
		"scale-in": {"", "scale shop=0"},
	} {
		t.Run(name, func(t *testing.T) {
			runJobs(t, 1, everyMinute, tt.pool, func(c jobRig) {
				c.setJobTime(7 * time.Minute)
				run := c.nextRun()

				// The command may wait for the job, and the condition ends soon after the job.
				done := make(chan struct{})
				go func() {
					defer close(done)
					c.expect(0, tt.command)
				}()
				c.awaitJobCondition("job.missed")
				<-done

				c.awaitResult(run, inventory.JobSucceeded)
				c.until("its droplet is deleted", func() bool { return len(c.State().PoolDroplets("shop")) == c.pool().Desired })
			})
		})
	}
}

//test:tier full (slow)
func TestJobsLoseTheirDroplet(t *testing.T) {
	for name, interrupt := range map[string]func(jobRig, int){
		"deleted": func(c jobRig, id int) { c.check(c.DeleteDroplet(id)) },
		"rebooted": func(c jobRig, id int) {
			_, _, err := c.API.DropletActions.Reboot(c.Context(), id)
			c.check(err)
		},
		"unreachable": func(c jobRig, _ int) { c.SetContainer("shop:v1", dosim.ContainerBehaviour{NoUnit: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			runJobs(t, 1, everyFiveMinutes+", timeout: 1m", "", func(c jobRig) {
				c.setJobTime(50 * time.Second)
				run := c.nextRun()
				interrupt(c, run.DropletID)
				c.awaitResult(run, inventory.JobUnknown)
				c.awaitJobCondition("job.failed")
				c.setJobTime(0)
				c.awaitResult(c.nextRun(), inventory.JobSucceeded)
			})
		})
	}
}

//test:tier full (slow)
func TestJobsAfterOutageAndAtZero(t *testing.T) {
	runJobs(t, 1, everyMinute, "", func(c jobRig) {
		c.awaitResult(c.nextRun(), inventory.JobSucceeded)
		before := len(c.history())
		c.Nodes[0].Stop()
		time.Sleep(2 * time.Hour)
		c.Nodes[0].Start()
		c.awaitResult(c.nextRun(), inventory.JobSucceeded)
		if runs := c.history()[before:]; len(runs) != 2 || runs[0].State != inventory.JobMissed {
			t.Errorf("want one missed run and one late one: %+v", runs)
		}
		c.expect(0, "scale shop=0")
		c.awaitJobCondition("job.missed")
		c.expect(cli.ExitRefused, "jobs run shop report", "scale shop=1")
		time.Sleep(11 * time.Minute)
		if c.expect(0, "jobs list shop", "missed: no droplet", "succeeded on"); len(c.history()) != 10 {
			t.Errorf("%d runs are kept", len(c.history()))
		}
		c.Doproxy("pools", "delete", "shop")
		c.awaitJobCondition("")
		if c.State().Jobs.Len() > 0 {
			t.Error("the job outlives its pool")
		}
	})
}

// TestJobsAfterRecovery makes the store forget a run that lasts beyond the next due time.
//
//test:tier full (slow)
func TestJobsAfterRecovery(t *testing.T) {
	for _, name := range []string{"snapshot", "snapshot without the droplet", "rebuild"} {
		t.Run(name, func(t *testing.T) {
			runJobs(t, 1, everyFiveMinutes, "", func(c jobRig) {
				c.setJobTime(6 * time.Minute)
				time.Sleep(time.Second)
				snapshot, uid := c.Store.Snapshot(), c.State().Meta.UID
				run := c.nextRun()
				if name == "rebuild" {
					c.DeleteRecords("")
					time.Sleep(10 * time.Second)
					c.expect(0, "rebuild --from-cloud --yes --uid "+uid)
				} else {
					if c.Nodes[0].Stop(); name != "snapshot" {
						c.check(c.DeleteDroplet(run.DropletID))
					}
					c.Store.Restore(snapshot)
					c.Nodes[0].Start()
				}
				if c.nextRun(); name == "snapshot" {
					c.awaitResult(run, inventory.JobSucceeded)
				}
			})
		})
	}
}

func TestSchedulerAsAJobIsAdvisedAgainst(t *testing.T) {
	runJobs(t, 1, everyMinute, "", func(c jobRig) {
		c.SetContainer("shop:v1", dosim.ContainerBehaviour{JobLeavesChildren: true})
		c.until("the processes are reported", func() bool { return c.reports("job.left_processes") })
		c.expect(0, "job list shop", "succeeded", "left processes behind, which were killed")
		c.expect(0, "job list shop -o json", `"left_processes": true`)
		c.expect(0, "status", "belongs in a worker pool", "lock")

		c.setJobTime(0)
		c.until("the warning ends", func() bool { return !c.reports("job.left_processes") })

		c.setJobTime(150 * time.Second)
		c.until("a run is missed", func() bool { return c.reports("job.missed") })
		c.expect(0, "status", "belongs in a worker pool", "lock")
	})
}
