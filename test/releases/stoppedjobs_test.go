package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// withScheduledJob has the pool shop, whose job report is due every minute, and the linked worker.
var withScheduledJob = strings.Replace(shop("min: 1"), "port: 8080",
	"port: 8080, jobs: [{name: report, cron: '* * * * *', command: [report]}]", 1) + jobs("min: 1")

// storeWorkStop stores a maintenance of the pool shop by alice that stops its work, or removes it.
func (s site) storeWorkStop(isStopped bool) {
	s.ChangePool("shop", func(p *inventory.Pool, _ []*inventory.Droplet) {
		p.ManualMaintenance = nil
		if isStopped {
			p.ManualMaintenance = &inventory.ManualMaintenance{By: "token:alice", Since: time.Now(), StopsWork: true}
		}
	})
}

// sleepPastMinute sleeps until some time after the next full minute.
func sleepPastMinute(d time.Duration) {
	time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + d)))
}

func (s site) wantNoRunSince(before int) {
	s.t.Helper()
	if runs := s.JobRuns(); len(runs) != before {
		s.t.Errorf("got the runs %+v, want none", runs[before:])
	}
}

//test:tier core
func TestStoppedWorkSkipsScheduledRuns(t *testing.T) {
	run(t, withScheduledJob, func(s site) {
		sleepPastMinute(30 * time.Second)
		s.scriptJobs(90*time.Second, 0)
		sleepPastMinute(70 * time.Second) // one run is in progress, and the next is pending
		s.storeWorkStop(true)
		before := len(s.JobRuns())

		sleepPastMinute(2*time.Minute + 5*time.Second)
		s.expect(0, "job list shop", "(stopped for maintenance)", "  | 42 rows", "skipped: a maintenance")
		s.wantNoJobCondition()

		s.storeWorkStop(false)
		time.Sleep(30 * time.Second)
		s.wantNoRunSince(before)
		time.Sleep(time.Minute)
		s.wantNoRunSince(before + 1)
	})
}

func TestSkippedRunsHideNoFailure(t *testing.T) {
	run(t, withScheduledJob, func(s site) {
		s.scriptJobs(0, 3)
		sleepPastMinute(30 * time.Second)
		s.storeWorkStop(true)
		time.Sleep(15 * time.Minute)

		s.expect(0, "job list", "failed")
		s.expect(0, "job list shop", "exited with code 3", "skipped")
		if out, _ := s.try("status"); !strings.Contains(out, "job report of pool shop failed") {
			s.t.Error("status no longer reports the failure")
		}
	})
}

func TestRunThatNoLeaderSkippedIsNotMadeUp(t *testing.T) {
	run(t, withScheduledJob, func(s site) {
		sleepPastMinute(30 * time.Second)
		s.storeWorkStop(true)
		before := len(s.JobRuns())
		time.Sleep(10 * time.Second)

		s.Nodes[0].Crash()
		sleepPastMinute(2 * time.Second)
		s.storeWorkStop(false)
		s.Nodes[0].Start()
		time.Sleep(45 * time.Second)
		s.expect(0, "job list shop", "skipped")
		s.wantNoRunSince(before)
	})
}

//test:tier core
func TestOnlyWhoStoppedTheWorkRunsJobs(t *testing.T) {
	run(t, withScheduledJob, func(s site) {
		alice := s.operatorFlag("alice", "--pool shop,jobs --allow-apply")
		bob := s.operatorFlag("bob", "--pool shop --allow-apply")
		sleepPastMinute(30 * time.Second)
		s.storeWorkStop(true)
		time.Sleep(time.Second)

		for _, command := range []string{"job run shop report", "job run shop -- true"} {
			s.expect(4, bob+command, "token:alice has stopped the work")
			s.expect(0, alice+command)
			s.expect(0, command)
		}
	})
}
