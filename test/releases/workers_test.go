package releases_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

const lostDatabase = "SQLSTATE[08006] connection refused"

// onApache is a worker built on php:apache. It inherits a stop signal that only Apache handles.
var onApache = dosim.ContainerBehaviour{StopSignal: "SIGWINCH", IgnoredSignal: "SIGWINCH"}

// exitsAfter returns a worker that exits with 0 each time that it has run for so long.
func exitsAfter(runTime time.Duration, log string) dosim.Behaviour {
	b := onApache
	b.ExitAfter = dosim.Duration(runTime)
	b.Log = log
	return dosim.Behaviour{Container: b}
}

// worker returns a pool file with the unlinked worker jobs, which has further keys in its container.
func worker(version, keys string) string {
	return "- {name: jobs, worker: true, min: 1, policy: {drain_deadline: 1m}, template: {tags: [is-jobs], " +
		"container: {image: 'shop:" + version + "', " + keys + "}}}\n"
}

func (s site) wantNone(output string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if strings.Contains(output, part) {
			s.t.Errorf("got %q in the output, want none", part)
		}
	}
}

//test:tier core
func TestDeploySaysThatItKilledAWorker(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1, policy: {drain_deadline: 1m}"), func(s site) {
		s.script("jobs", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{IgnoredSignal: "SIGTERM"}})
		output := s.expect(0, "deploy shop shop:v2", "jobs-0 did not exit within 1m", "was killed", "stop_signal", "policy.drain_deadline")
		s.wantNone(output, "held up")
		s.expect(0, "status", "was killed")

		s.wantNone(s.expect(0, "deploy shop shop:v3"), "killed")
		s.wantConditions()
	})
}

func TestKilledWebContainerIsReportedForAnHour(t *testing.T) {
	ignores := dosim.Behaviour{Container: dosim.ContainerBehaviour{IgnoredSignal: "SIGTERM"}}
	for name, test := range map[string]struct {
		keys   string
		deploy []string
	}{
		"deleted": {"min: 1, rollout: {keep_previous: 0s}", []string{"shop-0 did not exit", "stop_signal"}},
		"kept":    {keys: "min: 1"}, // the deploy does not wait for its exit
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(test.keys), func(s site) {
				s.script("shop", "v1", ignores)
				s.expect(0, "deploy shop shop:v2", test.deploy...)
				time.Sleep(time.Minute)
				s.wantConditions("rollout.containers_killed")
				time.Sleep(time.Hour)
				s.wantConditions()
			})
		})
	}
}

func (s site) wantConditions(want ...string) {
	s.t.Helper()
	var got []string
	for _, c := range s.Conditions() {
		if c.Pool == "shop" || c.Pool == "jobs" {
			got = append(got, string(c.Type))
		}
	}
	s.wantList("conditions", got, want...)
}

func TestStopSignalReplacesThatOfTheImage(t *testing.T) {
	run(t, worker("v1", "stop_signal: SIGINT"), func(s site) {
		s.script("jobs", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{StopSignal: "SIGQUIT", IgnoredSignal: "SIGQUIT"}})
		s.wantNone(s.expect(0, "deploy jobs shop:v2"), "killed")
		s.expect(2, "apply -f "+s.file("pools:\n"+worker("v2", "stop_signal: gently")), "stop_signal", "such as SIGTERM")
	})
}

func TestWorkerThatLosesItsDatabaseIsRolledBack(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		s.script("jobs", "v2", exitsAfter(4*time.Second, lostDatabase))
		s.expect(5, "deploy shop shop:v2", "kept exiting with code 0", lostDatabase)
		time.Sleep(2 * time.Minute)
		s.wantList("workers", s.running("jobs"), "v1")
	})
}

func TestWorkerThatFreesItsMemoryIsDeployed(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		for _, version := range []string{"v1", "v2"} {
			s.script("jobs", version, exitsAfter(7*time.Second, "Ship DONE"))
		}
		s.wantNone(s.expect(0, "deploy shop shop:v2", "Success", "keeps exiting with code 0"), "killed", "crash", "held up")
		time.Sleep(2 * time.Minute)
		s.wantList("workers", s.running("jobs"), "v2")
		s.wantConditions("droplet.frequent_exits")
		s.expect(0, "status", "keeps exiting with code 0", `"Ship DONE"`)

		s.script("jobs", "v2", exitsAfter(2*time.Minute, "Ship DONE"))
		time.Sleep(5 * time.Minute)
		s.wantConditions()
	})
}

func TestCleanExitsNeedAComparison(t *testing.T) {
	recycles := exitsAfter(7*time.Second, "Ship DONE")
	for name, test := range map[string]struct {
		old     dosim.ContainerBehaviour
		command string
	}{
		"a new command":          {onApache, "[work, --max-jobs=10]"},
		"an unreachable old one": {dosim.ContainerBehaviour{NoUnit: true}, "[work]"},
		"an old unit that exits": {dosim.ContainerBehaviour{FirstUnit: true, ExitAfter: dosim.Duration(20 * time.Second)}, "[work]"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, worker("v1", "command: [work]"), func(s site) {
				s.script("jobs", "v1", dosim.Behaviour{Container: test.old})
				s.script("jobs", "v2", recycles)
				s.expect(0, "apply -f "+s.file("pools:\n"+worker("v2", "command: "+test.command)))
				s.wantList("workers", s.running("jobs"), "v2")
			})
		})
	}

	t.Run("a rollback", func(t *testing.T) {
		run(t, worker("v1", "command: [work]"), func(s site) {
			s.expect(0, "deploy jobs shop:v2")
			time.Sleep(15 * time.Minute) // no droplet is kept any more
			s.script("jobs", "v1", recycles)
			s.expect(0, "rollback jobs")
			s.wantList("workers", s.running("jobs"), "v1")
		})
	})
}

func TestWorkerThatExitsAtOnceFails(t *testing.T) {
	run(t, worker("v1", "command: [work]"), func(s site) {
		s.script("jobs", "v2", exitsAfter(100*time.Millisecond, "started in the background"))
		s.expect(4, "deploy jobs shop:v2", "must stay in the foreground")
	})
}

func TestFailureToBePID1SuggestsNoInit(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s6 := dosim.ContainerBehaviour{ExitCode: 100, Log: "s6-overlay-suexec: fatal: can only run as pid 1"}
		s.script("shop", "v2", dosim.Behaviour{Container: s6})
		s.expect(4, "deploy shop shop:v2", "set template.container.init to false")
	})
}

func TestBootingWorkerFailsNoCheck(t *testing.T) {
	run(t, worker("v1", "command: [work]"), func(s site) {
		s.script("jobs", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{NoUnit: true}})
		s.expect(0, "deploy jobs shop:v2 --no-wait")
		time.Sleep(80 * time.Second) // its unit has not started yet
		s.wantNone(s.expect(0, "events jobs"), "fails its health check")

		time.Sleep(2 * time.Minute)
		if got := s.State().Droplets.Get("jobs-1").Boot.Message; !strings.Contains(got, "check that firewalls") {
			s.t.Errorf("a unit that stays silent has the state %q, want advice about firewalls", got)
		}
	})
}

func TestRollbackDoesNotWaitForTheLastJobOfAnOldWorker(t *testing.T) {
	const lastJob = 4 * time.Minute
	for _, command := range []string{"rollback shop", "deploy shop shop:v3"} {
		t.Run(command, func(t *testing.T) {
			run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
				s.script("jobs", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{StopTime: dosim.Duration(lastJob)}})
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.Await("jobs-0 drains", func() error {
					if phase := s.State().Droplets.Get("jobs-0").Phase; phase != inventory.Draining {
						return fmt.Errorf("it is %s", phase)
					}
					return nil
				})

				s.expect(0, command+" --no-wait")
				time.Sleep(lastJob / 2)
				if got := s.running("jobs"); len(got) == 0 || slices.Contains(got, "v2") {
					t.Errorf("got the workers %v while jobs-0 finishes its job, want one that has replaced v2", got)
				}
			})
		})
	}
}

func TestSkippedGuardAcceptsAndReportsAWorkerThatExits(t *testing.T) {
	run(t, shop("min: 1")+jobs("min: 1"), func(s site) {
		s.script("jobs", "v2", exitsAfter(4*time.Second, lostDatabase))
		s.expect(0, "deploy shop shop:v2 --skip-guard", "with code 0", lostDatabase)
		s.wantList("workers", s.running("jobs"), "v2")
	})
}

func TestRollbackToAWorkerThatCrashesAfterItsStartFails(t *testing.T) {
	for pool, file := range map[string]string{"jobs": worker("v1", "command: [work]"), "shop": shop("min: 1") + jobs("min: 1")} {
		t.Run(pool, func(t *testing.T) {
			run(t, file, func(s site) {
				s.expect(0, "deploy "+pool+" shop:v2")
				crash := time.AfterFunc(25*time.Second, func() {
					s.wantList("workers before the crash", s.running("jobs"), "v1")
					s.script("jobs", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitCode: 1, Log: lostDatabase}})
				})
				defer crash.Stop()
				s.expect(4, "rollback "+pool, "the release failed", lostDatabase)
				if pool == "jobs" {
					s.expect(0, "status", "`doproxy rollback jobs --to 2`")
				}

				s.expect(0, "rollback "+pool+" --to 2")
				s.wantList("workers", s.running("jobs"), "v2")
				if got := s.State().Droplets.Get("jobs-1"); got == nil || got.Phase != inventory.Serving {
					t.Errorf("got %+v, want the kept jobs-1 to serve again", got)
				}
			})
		})
	}
}

func TestWebContainerHasItsDrainDeadlineToExit(t *testing.T) {
	const lastTask = 3 * time.Minute
	for name, test := range map[string]struct {
		keys       string
		conditions []string
	}{
		"kept":     {keys: "policy: {drain_deadline: 4m}"},
		"deleted":  {keys: "policy: {drain_deadline: 4m}, rollout: {keep_previous: 0s, healthy_deadline: 90s}"},
		"too slow": {"policy: {drain_deadline: 170s}", []string{"rollout.containers_killed"}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1, "+test.keys), func(s site) {
				s.script("shop", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{StopTime: dosim.Duration(lastTask)}})
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.awaitVersions("v2")

				time.Sleep(lastTask - 30*time.Second)
				if got := s.State().Droplets.Get("shop-0"); got == nil || got.Stopped != "" {
					t.Errorf("got %+v, want shop-0 with a container that is still stopping", got)
				}
				s.wantConditions()
				time.Sleep(time.Minute)
				s.wantConditions(test.conditions...)
			})
		})
	}
}

func TestRolledBackWebContainerHasItsDrainDeadlineToExit(t *testing.T) {
	const file = "min: 1, policy: {drain_deadline: 4m}"
	slow := dosim.ContainerBehaviour{StopTime: dosim.Duration(3 * time.Minute)}
	run(t, shop(file), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v2", dosim.Behaviour{Container: slow})
		s.expect(0, "rollback shop --no-wait")
		s.awaitVersions("v1")

		time.Sleep(2 * time.Minute)
		if got := s.State().Droplets.Get("shop-1"); got == nil || got.Stopped != "" {
			t.Errorf("got %+v, want shop-1 with a container that is still stopping", got)
		}
		time.Sleep(2 * time.Minute)
		if got := s.State().Droplets.Get("shop-1"); got != nil {
			t.Errorf("got %+v, want shop-1 to be deleted", got)
		}
		s.wantConditions()
	})
}

func TestHungContainerOfAFailedReleaseDoesNotGetItsDrainDeadline(t *testing.T) {
	run(t, shop("min: 1, policy: {drain_deadline: 1h}"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{ErrorRate: 1, Container: dosim.ContainerBehaviour{StopTime: dosim.Duration(time.Hour)}})
		s.expect(0, "deploy shop shop:v2 --no-wait")

		time.Sleep(8 * time.Minute)
		s.wantList("containers", s.running("shop"), "v1")
		if got := s.State().Droplets.Get("shop-1"); got != nil {
			t.Errorf("got %+v, want shop-1 to be deleted", got)
		}
	})
}

func TestScaleInSaysThatItKilledAWorker(t *testing.T) {
	run(t, shop("min: 1")+jobs("desired: 3, policy: {drain_deadline: 20s}"), func(s site) {
		s.wantNone(s.expect(0, "scale jobs=2"), "killed")

		s.script("jobs", "v1", dosim.Behaviour{Container: dosim.ContainerBehaviour{IgnoredSignal: "SIGTERM"}})
		name := s.State().PoolDroplets("jobs")[0].Name
		s.expect(0, "droplet delete "+name, name+" did not exit within 20s")
		s.expect(0, "scale jobs=0", "did not exit within 20s", "was killed", "stop_signal")
		s.wantNone(s.expect(0, "scale jobs=1"), "killed")

		s.expect(0, "deploy shop shop:v2", "was killed")
		s.wantNone(s.expect(0, "scale jobs=0"), "killed")
	})
}
