package releases_test

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/scorecard"
)

// commandLog collects the commands and pages of a scorecard run, without the agents' logs.
type commandLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *commandLog) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte("time=")) {
		return len(p), nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// simulate executes a scorecard run, and checks its exit code and parts of what follows the setup. No known mistake excuses it.
func simulate(t *testing.T, run scorecard.Run, exit int, parts ...string) scorecard.Result {
	t.Helper()
	var log commandLog
	result := scorecard.Simulate(t, run, &log)
	all := log.text.String()
	output := all[strings.LastIndex(all, "$ doproxy"):]
	t.Log(output)

	if result.Exit != exit {
		t.Errorf("%s: got exit code %d, want %d", run, result.Exit, exit)
	}
	for _, part := range parts {
		if !strings.Contains(output, part) {
			t.Errorf("%s: got the output above, want %q in it", run, part)
		}
	}
	return result
}

// deployIn returns a deploy in one of the scorecard's situations.
func deployIn(situation string, rate float64) scorecard.Run {
	return scorecard.Run{Situation: scorecard.Find(situation), Kind: scorecard.Deploy, Rate: rate, Seed: 1}
}

//test:tier core
func TestAPIWithoutHomePageNeedsACheck(t *testing.T) {
	run := deployIn("API gives 500, home page is 404", 0)
	t.Run("without one", func(t *testing.T) {
		simulate(t, run, 0, "Checked only by probes", "status 404", "set rollout.checks")
	})
	t.Run("with one", func(t *testing.T) {
		run.Rollout = "checks: [{path: /api/orders}]"
		simulate(t, run, 5, "/api/orders: status 500")
	})
}

func TestCheckPassesAQuietAPIWhoseUnusedHomePageFails(t *testing.T) {
	for _, kind := range []scorecard.Kind{scorecard.Deploy, scorecard.RouteMove} {
		t.Run(string(kind), func(t *testing.T) {
			run := deployIn("unused home page begins to give 500", 0.03)
			run.Kind = kind
			run.Rollout = "checks: [{path: /api/orders}]"
			if got := simulate(t, run, 0, "the declared checks passed"); got.HasOld {
				t.Error("got the old release in service, want only the new one")
			}
		})
	}
}

func TestLeakAfterACompletedRolloutReturnsToKeptDroplets(t *testing.T) {
	if got := simulate(t, deployIn("leaks connections slowly", 10), 0); !got.HasOld {
		t.Error("got only the new release in service, want the old one")
	}
}

func TestPageAfterACompletedRolloutNamesTheRollback(t *testing.T) {
	run := deployIn("leaks connections", 10)
	run.New.LeaksAfter = 120 // well after the rollout's end
	run.Rollout = "keep_previous: 0s"
	simulate(t, run, 0, "CRITICAL pool.errors", "most often at /api/", "roll back with `doproxy rollback shop`")
}

func TestLongPollsOnBothSidesDelayADeployOnlyByTheirDrain(t *testing.T) {
	plain := simulate(t, deployIn(scorecard.Plain, 0), 0).Took
	for _, seconds := range []int{25, 55} {
		t.Run(fmt.Sprint(seconds, " s"), func(t *testing.T) {
			got := simulate(t, deployIn(fmt.Sprintf("long polls of %d s", seconds), 0), 0).Took
			if limit := plain + time.Duration(seconds)*time.Second; got > limit {
				t.Errorf("the deploy took %s, want at most %s", got, limit)
			}
		})
	}
}

func TestIntentionalErrorsDoNotMakeAnEqualReleaseARepair(t *testing.T) {
	plain := simulate(t, deployIn(scorecard.Plain, 0), 0).Took
	for seed := range uint64(3) { // which side gets the first requests varies
		run := deployIn("intentional 503 to a poller", 0)
		run.Seed += seed
		if got, least := simulate(t, run, 4, "is failing", "/api/export").Took, plain-5*time.Second; got < least {
			t.Errorf("%s: the deploy took %s, want at least %s", run, got, least)
		}
	}
}

func TestClientErrorsBehindAMissingHomePageVerifyNothing(t *testing.T) {
	situation := *scorecard.Find("API gives 500, home page is 404")
	situation.New = scorecard.App{Rules: []scorecard.Rule{{Path: "/", Status: 404}, {Path: "/api", Status: 400}}}
	run := scorecard.Run{Situation: &situation, Kind: scorecard.Deploy, Rate: 1, Seed: 1}
	simulate(t, run, 4, "unverified", "got a response below 400")
}
