package releases_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const (
	checked    = "command: [work], health_command: [check]"
	noConsumer = "no consumer is registered"
	exitedWith = "the health command exited with code 3"
)

var takesNoJobs = dosim.Behaviour{Container: dosim.ContainerBehaviour{HealthExitCode: 3, HealthLog: noConsumer}}

// checkedWorkers returns the unlinked pool jobs with a health command. keys replace its min.
func checkedWorkers(version, keys string) string {
	return strings.Replace(worker(version, checked), "min: 1", keys, 1)
}

// checkedJobs returns the linked pool jobs with a health command.
func checkedJobs(keys string) string {
	return strings.Replace(jobs(keys), "command: [work]", checked, 1)
}

// workerNames returns the names of the workers that exist.
func (s site) workerNames() (names []string) {
	for _, d := range s.ExistingDroplets() {
		if slices.Contains(d.Tags, "is-jobs") {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (s site) scriptDroplet(name string, b dosim.Behaviour) {
	s.t.Helper()
	_, err := s.Cloud.SetDroplet(s.Context(), int(s.State().Droplets.Get(name).ID), dosim.DropletChange{Container: &b.Container})
	s.check(err)
}

func (s site) status() string {
	s.t.Helper()
	output, _ := s.try("status")
	return output
}

//test:tier core
func TestWorkerThatTakesNoJobsReplacesNone(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 2"), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		s.expect(4, "deploy jobs shop:v2", exitedWith, noConsumer)
		time.Sleep(3 * time.Minute)
		s.wantList("workers", s.workerNames(), "jobs-0", "jobs-1")
		s.wantList("running workers", s.running("jobs"), "v1", "v1")

		s.script("jobs", "v3", dosim.Behaviour{Container: dosim.ContainerBehaviour{HealthyAfter: dosim.Duration(100 * time.Second)}})
		s.expect(0, "deploy jobs shop:v3", "passed their health command")
		s.wantList("running workers", s.running("jobs"), "v3", "v3")
	})
}

func TestHealthCommandFailuresAreExplained(t *testing.T) {
	const notFound = "Error: crun: executable file `check` not found in $PATH: No such file or directory: " +
		"OCI runtime attempted to invoke a command that was not found"
	for want, b := range map[string]dosim.ContainerBehaviour{
		`the image lacks "check"`:                {HealthExitCode: 127, HealthLog: notFound},
		"the image lacks a program that it runs": {HealthExitCode: 127, HealthLog: "sh: 1: curl: not found"},
		"did not finish within 30s":              {HealthHangs: true},
		"what the worker printed":                {HealthExitCode: 1, Log: "what the worker printed"},
	} {
		t.Run(want, func(t *testing.T) {
			run(t, worker("v1", "command: [work]"), func(s site) {
				s.script("jobs", "v1", dosim.Behaviour{Container: b})
				s.expect(4, "apply -f "+s.file("pools:\n"+worker("v1", checked)), want)
			})
		})
	}
}

func TestFirstWorkerMustPassItsHealthCommand(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("jobs", "v1", takesNoJobs)
		s.expect(4, "apply -f "+s.file("pools:\n"+checkedWorkers("v1", "min: 1")), exitedWith, noConsumer)
	})
}

func TestBootDeadlineAllowsASlowWorker(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 1"), func(s site) {
		s.script("jobs", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{HealthyAfter: dosim.Duration(4 * time.Minute)}})
		s.expect(4, "deploy jobs shop:v2", "policy.boot_deadline")

		patient := strings.Replace(checkedWorkers("v2", "min: 1"), "drain_deadline", "boot_deadline: 8m, drain_deadline", 1)
		s.expect(0, "apply --no-wait -f "+s.file("pools:\n"+patient))
		s.expect(0, "rollout resume jobs", "passed their health command")
	})
}

func TestUnguardedWorkerIsOnlyReported(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("jobs", "v1", takesNoJobs)
		s.wantNone(s.expect(0, "apply -f "+s.file("pools:\n"+checkedWorkers("v1", "min: 1, rollout: {guard: none}"))), "Verified")
		s.wantMatch("status", s.status(), "no worker is healthy: "+exitedWith)
	})
}

func TestWorkerThatFailsAfterItsFirstSuccessReplacesNone(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 1"), func(s site) {
		s.expect(0, "deploy jobs shop:v2 --no-wait")
		s.AwaitServing("jobs", 2)
		s.script("jobs", "v2", takesNoJobs)
		s.expect(4, "rollout status jobs --watch", exitedWith, noConsumer)
		time.Sleep(time.Minute)
		s.wantList("workers", s.workerNames(), "jobs-0")
	})
}

func TestRejectedWorkerFinishesItsJob(t *testing.T) {
	run(t, strings.Replace(checkedWorkers("v1", "min: 1"), "drain_deadline: 1m", "drain_deadline: 10m", 1), func(s site) {
		busy := takesNoJobs
		busy.Container.StopTime = dosim.Duration(4 * time.Minute)
		s.script("jobs", "v2", busy)
		s.expect(4, "deploy jobs shop:v2", exitedWith)
		time.Sleep(2 * time.Minute)
		s.wantList("workers during the job", s.workerNames(), "jobs-0", "jobs-1")
		time.Sleep(3 * time.Minute)
		s.wantList("workers", s.workerNames(), "jobs-0")
	})
}

func TestSingleCopyWorkerMustPassItsHealthCommand(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 1, rollout: {max_surge: 0, max_unavailable: 1}"), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		s.expect(4, "deploy jobs shop:v2", exitedWith, "doproxy rollback jobs")
		s.expect(0, "rollback jobs")
		s.wantList("workers", s.running("jobs"), "v1")
	})
}

func TestCanaryMustPassItsHealthCommand(t *testing.T) {
	run(t, checkedWorkers("v1", withCanary), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		s.expect(5, "deploy jobs shop:v2", exitedWith, noConsumer)
		time.Sleep(time.Minute)
		s.wantList("workers", s.workerNames(), "jobs-0", "jobs-1")
	})
}

func TestSkippedGuardRetriesAWorker(t *testing.T) {
	for name, c := range map[string]struct {
		pools, deploy string
		next          dosim.Behaviour
		exit          int
	}{
		"short polls":      {worker("v1", "command: [work]"), "deploy jobs shop:v2", connectsAfter(neverConnects), 4},
		"a linked pool":    {shop("min: 1") + checkedJobs("min: 1"), "deploy shop shop:v2", takesNoJobs, 5},
		"a health command": {checkedWorkers("v1", "min: 1"), "deploy jobs shop:v2", takesNoJobs, 4},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, c.pools, func(s site) {
				s.script("jobs", "v2", c.next)
				s.expect(c.exit, c.deploy)
				time.Sleep(time.Second) // a linked pool follows the rollback
				s.wantNone(s.expect(0, c.deploy+" --skip-guard"), "passed their health command")
				s.wantList("workers", s.running("jobs"), "v2")

				if c.next.Container.HealthExitCode != 0 {
					s.wantMatch("status", s.status(), "no worker is healthy: "+exitedWith)
				}
			})
		})
	}
}

func TestUnhealthyWorkerIsReplacedAfterItsJob(t *testing.T) {
	run(t, strings.Replace(checkedWorkers("v1", "min: 2"), "drain_deadline: 1m", "drain_deadline: 10m", 1), func(s site) {
		busy := takesNoJobs
		busy.Container.StopTime = dosim.Duration(6 * time.Minute)
		s.scriptDroplet("jobs-0", busy)
		time.Sleep(2 * time.Minute)
		s.wantMatch("status", s.status(), "1 of 2 workers are not healthy: "+exitedWith)

		time.Sleep(5 * time.Minute)
		s.wantList("workers during the job", s.workerNames(), "jobs-0", "jobs-1", "jobs-2")
		time.Sleep(5 * time.Minute)
		s.wantList("workers", s.workerNames(), "jobs-1", "jobs-2")
	})
}

func TestQueueOutageIsOneProblemAndBuysNothing(t *testing.T) {
	const restart = "restarting the worker"
	for name, c := range map[string]struct {
		keys     string
		restarts int
	}{
		"by default":      {"min: 3, healing: {unhealthy_after: 10s}", 3},
		"without healing": {"min: 3, healing: {off: true}", 0},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedWorkers("v1", c.keys), func(s site) {
				s.script("jobs", "v1", takesNoJobs)
				time.Sleep(100 * time.Second)
				restarts := 0
				for range 8 {
					time.Sleep(time.Minute)
					restarts = max(restarts, strings.Count(s.Doproxy("logs", "--app", "--pool", "jobs", "--tail", "1000"), restart))
				}
				if restarts != c.restarts {
					s.t.Errorf("got %d restarts, want %d", restarts, c.restarts)
				}
				s.wantTexts("status", s.problems("status"), []string{"no worker is healthy: " + exitedWith, noConsumer})

				s.expect(0, "scale jobs 4 --no-wait")
				time.Sleep(13 * time.Minute) // longer than its boot deadline
				s.script("jobs", "v1", works)
				time.Sleep(2 * time.Minute)
				s.wantList("workers", s.workerNames(), "jobs-0", "jobs-1", "jobs-2", "jobs-3")
				s.wantNone(s.status(), "health command")
			})
		})
	}
}

func TestQueueOutageDoesNotFailAHealthCommandsRelease(t *testing.T) {
	for name, outage := range map[string]dosim.Behaviour{
		"the command fails": takesNoJobs,
		"the command hangs": {Container: dosim.ContainerBehaviour{HealthHangs: true}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, checkedWorkers("v1", "min: 2"), func(s site) {
				s.script("jobs", "v1", outage)
				s.script("jobs", "v2", outage)
				s.expect(0, "deploy jobs shop:v2 --no-wait")
				time.Sleep(6 * time.Minute)
				s.wantList("workers during the outage", s.workerNames(), "jobs-0", "jobs-1", "jobs-2", "jobs-3")

				s.script("jobs", "v1", works)
				s.script("jobs", "v2", works)
				s.expect(0, "rollout status jobs --watch")
				s.wantList("workers", s.running("jobs"), "v2", "v2")
			})
		})
	}
}

func TestQueueOutageHoldsOnlyNewImages(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 1"), func(s site) {
		s.expect(0, "deploy jobs shop:v2")
		for _, version := range []string{"v1", "v2", "v3"} {
			s.script("jobs", version, takesNoJobs)
		}
		time.Sleep(2 * time.Minute)

		s.expect(4, "rollback jobs", exitedWith)
		s.wantList("workers after a rollback", s.running("jobs"), "v1")
		s.wantTexts("status", s.problems("status"), []string{"no worker is healthy"})

		s.expect(4, "secret set jobs -f "+s.file("QUEUE=other\n"), "is failing", exitedWith)
		s.expect(4, "deploy jobs shop:v3", exitedWith)
		time.Sleep(time.Minute)
		s.wantList("workers after a new image", s.running("jobs"), "v1")
	})
}

func TestHealthCommandIsOnlyForItsOwnWorkerPool(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 1"), func(s site) {
		web := strings.Replace(shop("min: 1"), "port: 8080", "port: 8080, health_command: [check]", 1)
		s.expect(2, "apply -f "+s.file("pools:\n"+web), "health_command", "backend.health_path")
		s.expect(2, "apply -f "+s.file("pools:\n"+checkedWorkers("v1", "backend: {health_path: /up}")), "health_command")

		const mailer = "- {name: mailer, worker: true, min: 1, template: {tags: [is-mailer], container: {from: jobs, command: [mail]}}}\n"
		s.script("mailer", "v1", takesNoJobs)
		s.expect(0, "apply -f "+s.file("pools:\n"+mailer))
	})
}

func TestLateCrashNamesItsExitCode(t *testing.T) {
	run(t, worker("v1", "command: [work]"), func(s site) {
		s.script("jobs", "v2", dosim.Behaviour{Container: dosim.ContainerBehaviour{ExitAfter: dosim.Duration(20 * time.Second), LateExitCode: 137}})
		s.expect(4, "deploy jobs shop:v2", "exited with code 137 (killed, probably for lack of memory)")
	})
}

func TestBacklogOfFailingWorkersBuysNothing(t *testing.T) {
	const prometheus = "127.0.0.9:9090" // on the cluster's network in memory
	keys := "min: 2, max: 5, autoscaling: {mode: on, " +
		"metrics: [{type: prometheus, url: 'http://" + prometheus + "', query: depth, target: 100}]}"
	run(t, checkedWorkers("v1", keys), func(s site) {
		var depth atomic.Int64
		s.Serve(prometheus, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "scalar", "result": [1, "%d"]}}`, depth.Load())
		}))
		s.script("jobs", "v1", takesNoJobs)
		time.Sleep(2 * time.Minute)
		depth.Store(1000)
		time.Sleep(5 * time.Minute)
		s.wantList("workers during the outage", s.workerNames(), "jobs-0", "jobs-1")
		s.wantTexts("status", s.problems("status"), []string{"no worker is healthy"})

		s.script("jobs", "v1", works)
		s.AwaitServing("jobs", 5)
	})
}

func TestHealthCommandOfACITokenSurvivesARestore(t *testing.T) {
	var backup string
	run(t, worker("v1", "command: [work]"), func(s site) {
		token := filepath.Join(s.t.TempDir(), "ci.token")
		s.expect(0, "token create --name ci --role operator --pool jobs --allow-apply --output-file "+token)
		apply := "apply --token-file " + token + " -f " + s.file("pools:\n"+worker("v1", checked))
		s.expect(0, apply, "passed their health command")
		s.expect(0, apply, "unchanged")
		backup = s.Doproxy("backup", "--secrets")
	})
	runEmpty(t, 1, works, func(s site) {
		s.expect(0, "restore --yes --copy -f "+s.file(backup))
		s.expect(0, "scale jobs 1") // a copy starts no worker
		s.script("jobs", "v2", takesNoJobs)
		s.expect(4, "deploy jobs shop:v2", exitedWith)
	})
}

func TestRollbackSkipsAReleaseThatALinkedWorkerRejected(t *testing.T) {
	run(t, shop("min: 1, rollout: {guard: none}")+checkedJobs("min: 1"), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		s.expect(4, "deploy shop shop:v2", "pool shop runs shop:v2, and pool jobs keeps shop:v1", "`doproxy rollback shop`")
		s.expect(0, "deploy shop shop:v3")

		s.expect(0, "rollback shop")
		s.wantList("web servers", s.serving(), "v1")
		s.wantList("workers", s.running("jobs"), "v1")
	})
}

func TestWayBackOfALinkedWorkerNamesItsSource(t *testing.T) {
	run(t, shop("min: 1")+checkedJobs("min: 1"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.script("jobs", "v1", takesNoJobs)
		s.expect(4, "rollback shop", exitedWith, "`doproxy rollback shop --to 2`")
		s.expect(0, "rollback shop --to 2")
	})
}

func TestDeployDuringAQueueOutageDoesNotBlameOneSide(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 2"), func(s site) {
		s.script("jobs", "v1", takesNoJobs)
		s.script("jobs", "v2", takesNoJobs)
		time.Sleep(2 * time.Minute)
		s.expect(0, "deploy jobs shop:v2 --no-wait")
		time.Sleep(time.Minute)
		problems := strings.Join(s.problems("status"), "")
		s.wantNone(problems, "nly the old droplets", "let the rollout finish", "doproxy rollback", "firewalls")
		s.wantMatch("problems", problems, "check the queue")

		s.expect(4, "rollout status jobs --watch", "the old workers fail theirs too")
	})
}

func TestWaivedWorkerIsNotShownAsHealthy(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 2"), func(s site) {
		s.script("jobs", "v2", takesNoJobs)
		for range 2 {
			s.wantNone(s.expect(0, "deploy jobs shop:v2 --skip-guard"), "all serving")
		}
		s.expect(0, "droplet list jobs", exitedWith)
		s.expect(0, "droplet list jobs -o json", `"health_failure": "`+exitedWith)
	})
}
