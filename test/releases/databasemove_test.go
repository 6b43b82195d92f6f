package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// checkedShop is the pool shop with a declared check and a linked worker.
func checkedShop(workerKeys string) string { return checking("/orders") + jobs(workerKeys) }

func (s site) setDatabase(exit int, value string, parts ...string) {
	s.t.Helper()
	s.expect(exit, "deploy shop shop:v1 --secrets-file "+s.file("DB="+value+"\n"), parts...)
}

// wantStopped checks that the page stays up for a while, and that no worker runs.
func (s site) wantStopped() {
	s.t.Helper()
	for range 12 {
		time.Sleep(10 * time.Second)
		s.wantList("workers", s.running("jobs"))
	}
	out, _ := s.try("status")
	for _, want := range []string{"clients get the maintenance page", "its workers are stopped"} {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			s.t.Errorf("got the status\n%s\nwant %q", out, want)
		}
	}
}

//test:tier core
func TestDatabaseMoveTakesOneDeploy(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 3}, checkedShop("min: 1"), func(s site) {
		s.expect(0, "scale jobs=3")
		s.expect(0, "maintenance on shop --stop-work", "Success", "have stopped")
		s.wantList("workers when the command returns", s.running("jobs"))
		s.expect(0, "maintenance on shop --stop-work", "Success")

		s.expect(0, "deploy shop shop:v2 --secrets-file "+s.file("DB=second-database\n"), "the declared checks passed")
		s.wantStopped()

		s.wantNone(s.expect(0, "maintenance off shop", "Success"), "no probe")
		s.wantList("workers", s.running("jobs"), "v2", "v2", "v2")
		s.wantSecret("second-database")
		s.wantGoodResponses()
		s.expect(0, "maintenance off shop", "no maintenance")
	})
}

func TestNothingButMaintenanceOffStartsStoppedWorkers(t *testing.T) {
	const scheduled = "min: 1, max: 4, autoscaling: {mode: 'on', schedules: [{name: always, cron: '* * * * *', duration: 1h, min: 2}]}"
	for name, tc := range map[string]struct {
		worker  string
		disturb func(s site)
		want    int
	}{
		"the same file": {"min: 2", func(s site) { s.wantNone(s.expect(0, s.applying(checkedShop("min: 2")), "jobs is stopped"), "desired") }, 2},
		"a higher min":  {"min: 1", func(s site) { s.expect(0, s.applying(checkedShop("min: 2"))) }, 2},
		"a new size":    {"min: 1", func(s site) { s.expect(0, s.applying(checkedShop("min: 1, desired: 3"))) }, 3},
		"autoscaler":    {scheduled, func(site) {}, 2},
		"scale":         {"min: 1", func(s site) { s.expect(4, "scale jobs=2", "doproxy maintenance off shop") }, 1},
		"restart":       {"min: 1", func(s site) { s.expect(0, "rollout restart jobs") }, 1},
		"plain on":      {"min: 1", func(s site) { s.wantNone(s.expect(0, "maintenance on shop"), "keep running") }, 1},
		"rollback": {"min: 2", func(s site) {
			s.expect(0, "deploy shop shop:v2")
			s.expect(0, "rollback shop")
		}, 2},
		"restore": {"min: 1, desired: 2", func(s site) { s.expect(0, "restore --yes -f "+s.file(s.Doproxy("backup", "--secrets"))) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedShop(tc.worker), func(s site) {
				time.Sleep(3 * time.Minute)
				s.expect(0, "maintenance on shop --stop-work")
				tc.disturb(s)
				s.wantStopped()

				s.expect(0, "maintenance off shop")
				if got := s.running("jobs"); len(got) != tc.want {
					t.Errorf("got the workers %q, want %d", got, tc.want)
				}
			})
		})
	}
}

func TestWorkerPoolThatIsCreatedDuringMaintenanceWaits(t *testing.T) {
	run(t, checking("/orders"), func(s site) {
		s.expect(0, "maintenance on shop --stop-work")
		s.expect(0, s.applying(checkedShop("min: 2")))
		s.wantStopped()

		s.expect(0, "maintenance off shop")
		s.wantList("workers", s.running("jobs"), "v1", "v1")
	})
}

func TestNewClusterFromABackupKeepsWorkStopped(t *testing.T) {
	var backup string
	run(t, checkedShop("min: 1, desired: 2"), func(s site) {
		s.expect(0, "maintenance on shop --stop-work")
		backup = s.Doproxy("backup", "--secrets")
	})
	runEmpty(t, 1, works, func(s site) {
		s.expect(4, "restore --yes -f "+s.file(backup), "--release-command skip")
		s.expect(4, "maintenance off shop", "stays in maintenance", "no droplet could be probed")
		s.expect(0, "rollout resume shop --release-command skip")
		s.wantNone(s.expect(0, "events"), "jobs-")
		s.wantStopped()

		s.expect(0, "maintenance off shop")
		s.wantList("workers", s.running("jobs"), "v1", "v1")
	})
}

func TestStopWorkNamesWhatStillRuns(t *testing.T) {
	for blocker, want := range map[string]string{"droplet protect jobs-0": "protected", "pause jobs": "paused"} {
		t.Run(blocker, func(t *testing.T) {
			run(t, checkedShop("min: 1"), func(s site) {
				s.expect(0, blocker)
				s.wantNone(s.expect(4, "maintenance on shop --stop-work", "jobs", want), "Success")
				out, _ := s.try("status")
				s.wantMatch("the status", out, `are stopping \(jobs-0 still works\)`)
			})
		})
	}
}

//test:tier core
func TestDeclaredChecksJudgeADeployDuringMaintenance(t *testing.T) {
	run(t, checking("/orders"), func(s site) {
		s.script("shop", "v2", failsBesideHome)
		s.expect(0, "maintenance on shop")
		s.expect(5, "deploy shop shop:v2", "/orders", "rolled back")
	})
}

func TestDefaultCheckDoesNotRunDuringMaintenance(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", failsAll)
		s.expect(0, "maintenance on shop")
		s.expect(0, "deploy shop shop:v2", "unverified")
	})
}

func TestMaintenanceOffKeepsThePageWhileChecksFail(t *testing.T) {
	for name, fix := range map[string]func(s site) string{
		"repaired":     func(s site) string { s.script("shop", "v1", works); return "" },
		"--skip-guard": func(site) string { return " --skip-guard" },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedShop("min: 1"), func(s site) {
				s.expect(0, "maintenance on shop --stop-work")
				s.script("shop", "v1", failsBesideHome)
				s.expect(4, "maintenance off shop", "stays in maintenance", "/orders", "--skip-guard")
				s.expect(4, "maintenance off shop", "stays in maintenance")
				flag := fix(s)
				s.try(s.applying(checkedShop("min: 1"))) // it repeats the checks, which must not open the site
				s.wantStopped()

				s.expect(0, "maintenance off shop"+flag)
				s.wantList("workers", s.running("jobs"), "v1")
			})
		})
	}
}

func TestMaintenanceOnWithdrawsAnEndThatAwaitsItsChecks(t *testing.T) {
	run(t, checkedShop("min: 1"), func(s site) {
		s.expect(0, "maintenance on shop --stop-work")
		s.expect(0, "maintenance off shop --no-wait", "if its declared checks pass")
		s.expect(0, "maintenance on shop")
		s.wantStopped()
	})
}

func TestStatusShowsAnEndThatAwaitsItsChecks(t *testing.T) {
	run(t, checkedShop("min: 1"), func(s site) {
		const pending = "it ends once the declared checks pass"
		s.expect(0, "maintenance on shop")
		s.script("shop", "v1", failsBesideHome)
		s.expect(0, "maintenance off shop --no-wait")
		time.Sleep(5 * time.Second)
		output, _ := s.try("status")
		s.wantMatch("status during the checks", output, pending)

		time.Sleep(time.Minute)
		s.wantOmitted("status", pending)
	})
}

func TestMaintenanceOffWaitsForSecretsThatWereSetMeanwhile(t *testing.T) {
	t.Run("unfinished", func(t *testing.T) {
		run(t, shop("min: 2"), func(s site) {
			s.expect(0, "maintenance on shop")
			s.expect(0, "deploy shop shop:v1 --no-wait --secrets-file "+s.file("DB=second-database\n"))
			s.expect(4, "maintenance off shop", "DB has not finished rolling out")
			s.expect(0, "rollout status shop --follow")
			s.expect(0, "maintenance off shop")
		})
	})
	t.Run("rolled back by request", func(t *testing.T) {
		run(t, shop("min: 2"), func(s site) {
			s.expect(0, "maintenance on shop")
			s.setDatabase(0, "second-database")
			s.expect(0, "rollback shop --with-secrets --yes")
			s.expect(4, "maintenance off shop", "a rollback has undone the change of DB")
			s.setDatabase(0, "second-database")
			s.expect(0, "maintenance off shop")
		})
	})
	t.Run("paused", func(t *testing.T) {
		run(t, shop("min: 2"), func(s site) {
			s.expect(0, "maintenance on shop")
			s.expect(0, "deploy shop shop:v1 --no-wait --secrets-file "+s.file("DB=second-database\n"))
			s.expect(0, "rollout pause shop", "the pool is not locked")
			s.expect(4, "maintenance off shop", "has failed or is paused")
		})
	})
	t.Run("reverted", func(t *testing.T) {
		run(t, checking("/orders")+jobs("min: 1"), func(s site) {
			s.script("shop", "v2", failsBesideHome)
			s.expect(0, "maintenance on shop --stop-work")
			s.expect(5, "deploy shop shop:v2 --secrets-file "+s.file("DB=read-only-user\n"))
			s.expect(4, "maintenance off shop", "a rollback has undone the change of DB", "doproxy secret set shop DB")
			s.wantStopped()

			s.setDatabase(0, "second-database")
			s.expect(0, "maintenance off shop")
			s.wantSecret("second-database")
		})
	})
}

func TestMaintenanceOffWaitsForANewSecretThatWasRolledBack(t *testing.T) {
	for name, rollBack := range map[string]func(s site, deploy string){
		"automatically": func(s site, deploy string) {
			s.script("shop", "v2", failsBesideHome)
			s.expect(5, deploy)
		},
		"by request": func(s site, deploy string) {
			s.expect(0, deploy)
			s.expect(0, "rollback shop")
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedShop("min: 1"), func(s site) {
				secrets := s.file("NEW_DB=second-database\n")
				s.expect(0, "maintenance on shop --stop-work")
				rollBack(s, "deploy shop shop:v2 --secrets-file "+secrets)
				s.expect(4, "maintenance off shop", "a rollback has undone the change of NEW_DB")
				s.wantStopped()

				s.expect(0, "secret set shop -f "+secrets)
				s.expect(0, "maintenance off shop")
			})
		})
	}
}

func TestMaintenanceOffRecommendsNoRollbackOfJobs(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.expect(0, "maintenance on shop")
		const job = "jobs: [{name: report, cron: '0 3 * * *', command: [report]}], release_command"
		s.expect(0, s.applying(strings.Replace(shop("min: 2"), "release_command", job, 1)))
		s.script("shop", "v1", failsAll)

		clients := s.StartClients("shop")
		defer clients.Stop()
		s.wantNone(s.expect(4, "maintenance off shop", "only the scheduled jobs"), "doproxy rollback")
	})
}

func TestMaintenanceOffSaysThatOnlyTheWorkersFailed(t *testing.T) {
	run(t, checkedShop("min: 1"), func(s site) {
		s.expect(0, "maintenance on shop --stop-work")
		s.script("jobs", "v1", crashes)
		s.expect(4, "maintenance off shop", "has ended, but its workers have not started")
		s.wantGoodResponses()
	})
}
