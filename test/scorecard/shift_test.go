package scorecard

import (
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// transcript collects the output of a run's commands, and its agents' logs.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *transcript) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

// shiftOutput finds the command of a shift with its output, which ends where the log continues.
var shiftOutput = regexp.MustCompile(`(?s)\$ doproxy traffic.*?(\ntime=|\z)`)

// shiftWithCheck declares a check in the pool next alone, and shifts all traffic to it.
func shiftWithCheck(s *site) int {
	checked, run := *s.run.Situation, s.run
	checked.Rollout = "checks: [{path: /api/orders}]"
	run.Situation = &checked
	s.doproxy(s.applying("pools:\n" + run.pool("next", newImage, "target_only: true"))...)
	return s.doproxy("traffic", "shop", "next=100")
}

//test:tier full (slow)
func TestShiftIsJudged(t *testing.T) {
	outage := func(until time.Duration) []Rule { return []Rule{{From: 8 * time.Second, Until: until, Status: 500}} }
	brokenAPI := Rule{Path: "/api", Status: 500}
	inSteps := []string{"--steps", "50"}
	for name, tc := range map[string]struct {
		*Situation
		rate   float64
		exit   int
		hasNew bool
		want   string
	}{
		"works": {
			Find(Plain), 1, 0, true,
			`(?s)waiting up to \S+.* for pool next to serve for 2m.*Verified by clients: 0 of \d+ requests failed`,
		},
		"no clients": {Find(Plain), 0, 0, true, `unverified: it got too few requests, and only probes were judged: 0 of \d+`},
		"as many errors before": {
			Find("one path always gives 500"), 10, 0, true, `unverified: \d+ of the last \d+ requests failed`,
		},
		"shared outage":          {&Situation{Shared: outage(48 * time.Second)}, 1, 0, true, `for the end of an outage`},
		"shared outage in steps": {&Situation{Shared: outage(48 * time.Second), Flags: inSteps}, 10, 0, true, `for the end of an outage`},
		"outage beyond the deadline": {
			&Situation{Shared: outage(time.Hour), Rollout: "canary: {deadline: 3m}"}, 1, 1, true, `end of an outage.*\n.*not rolled back: pool next still fails after 3m`,
		},
		"outage that only the previous pool survives": {
			&Situation{Shared: outage(48 * time.Second), New: with(Rule{Path: "/items", Status: 500, From: 80 * time.Second})}, 10, 1, false,
			`(?s)for the end of an outage.*rolled back: \d+ of \d+ requests failed in pool next`,
		},
		"check passes": {&Situation{script: shiftWithCheck}, 0, 0, true, `Verified: the declared checks passed`},
		"check fails":  {&Situation{New: with(brokenAPI), script: shiftWithCheck}, 0, 1, false, `rolled back: .*/api/orders`},
		"new check fails on both sides": {
			&Situation{Both: both(brokenAPI), script: shiftWithCheck}, 0, 1, false, `rolled back: .*/api/orders`,
		},
		"check shows that an outage is shared": {
			&Situation{Shared: []Rule{{Path: "/api", From: 20 * time.Second, Until: time.Minute, Status: 500}}, Mix: api, script: shiftWithCheck},
			1, 0, true, `for the end of an outage`,
		},
		"hangs, and clients leave at once": {
			&Situation{New: with(Rule{Takes: forever}), Mix: []Request{{Path: "/", Patience: 2 * time.Second}}}, 1, 1, false, `rolled back: `,
		},
		"API hangs, and clients leave at once": {
			&Situation{New: with(Rule{Path: "/api", Takes: forever}), Mix: []Request{{Path: "/api", Patience: 2 * time.Second}}},
			1, 0, true, `unverified: `,
		},
		"few errors": {Find("15% give 500"), 1, 1, false, `rolled back: \d+ of \d+ requests failed in pool next, and 0 of \d+ before`},
		"few errors in steps": {
			&Situation{New: with(Rule{Status: 500, Share: 0.03}), Flags: inSteps}, 10, 1, false,
			`pool next is worse: [\d.]+% of its requests failed \(\d+ of \d+\), against 0%`,
		},
		"fewer errors than before": {
			&Situation{Old: with(Rule{Status: 500, Share: 0.4}), New: with(Rule{Status: 500, Share: 0.1})}, 10, 0, true, `requests failed`,
		},
		"no verdict, and the previous pool is worse": {
			&Situation{Old: with(Rule{Status: 500, Share: 0.3}), Rollout: "canary: {deadline: 3m}", Flags: inSteps}, 1, 1, true,
			`not rolled back: not enough data .* it got \d+ requests.*, but the previous pools fail more`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var log transcript
			got := Simulate(t, Run{Situation: tc.Situation, Kind: Shift, Rate: tc.rate, Seed: 1}, &log)
			output := shiftOutput.FindString(log.text.String())
			t.Log(output)

			if got.Exit != tc.exit {
				t.Errorf("got exit code %d, want %d", got.Exit, tc.exit)
			}
			if got.HasNew != tc.hasNew {
				t.Errorf("got the new pool in service: %t, want %t", got.HasNew, tc.hasNew)
			}
			if !regexp.MustCompile(tc.want).MatchString(output) {
				t.Errorf("got the output above, want a match of %q", tc.want)
			}
		})
	}
}

// The review of the pool's failing release runs in the same controller, and must not cancel the step's timer.
func TestShiftAwayFromAFailingReleaseKeepsProbing(t *testing.T) {
	run := Run{Situation: Find("fix during an outage"), Kind: Shift, Seed: 1}
	if got, least := check(t, run).Probes, 6; got < least {
		t.Errorf("got %d probes, want at least %d", got, least)
	}
}
