package release

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

func TestUnansweredRequests(t *testing.T) {
	type sample = inventory.GenerationSample
	answered := sample{Requests: 20}
	hanging := sample{Requests: 20, Unfinished: 20}
	deploy := situation{hasBaseline: true, patience: maxSuspicion, firstClient: maxSuspicion}
	for name, test := range map[string]struct {
		old, latest sample
		situation   situation
		want        Verdict
	}{
		"all open":              {answered, hanging, deploy, Pending},
		"a few in flight":       {answered, sample{Requests: 20, Unfinished: 3}, deploy, Proven},
		"one client hung up":    {answered, sample{Requests: 1, Unfinished: 1}, deploy, Proven},
		"always abandoned":      {hanging, hanging, deploy, Proven},
		"the old droplets fail": {sample{Requests: 20, ServerErrors: 20}, hanging, deploy, Proven},
		"no client yet":         {answered, sample{}, deploy, Pending},
		"no client in time":     {answered, sample{}, situation{hasBaseline: true, firstClient: time.Second}, Proven},
		"one visitor":           {sample{Requests: 1}, sample{}, deploy, Proven},
		"no samples":            {sample{}, sample{}, deploy, Proven},
		"the wait is over":      {answered, hanging, situation{hasBaseline: true, patience: time.Second}, Unknown},
		"no old droplet":        {answered, hanging, situation{patience: maxSuspicion}, Unknown},
		"rollback":              {answered, hanging, situation{hasBaseline: true, isRollback: true, patience: maxSuspicion}, Unknown},
	} {
		w := newWatch(time.Unix(1_800_000_000, 0))
		now := w.since.Add(modelRollout)
		w.probes.New = w.probes.New.Add(now, verdict.Counts{Requests: 3})
		w.clients.Stable = test.old
		w.clients.Canary = test.latest
		if got := w.judge(now, test.situation).Verdict; got != test.want {
			t.Errorf("%s: got verdict %d, want %d", name, got, test.want)
		}
	}
}

func TestPatienceFollowsTheTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{
		0: 90 * time.Second, 2 * time.Minute: 3 * time.Minute, time.Hour: 5 * time.Minute,
	} {
		var p inventory.Pool
		p.Backend.Timeout = inventory.Duration(timeout)
		if got := patience(&p); got != want {
			t.Errorf("timeout %s: got %s, want %s", timeout, got, want)
		}
	}
}

// A node counts an abandoned request as a failure some seconds after its client has left, or never.
func TestGuardWaitsUntilAbandonedRequestIsCounted(t *testing.T) {
	type sample = inventory.GenerationSample
	open := sample{Requests: 1, Unfinished: 1}
	deploy := situation{hasBaseline: true, patience: maxSuspicion, maxPatience: time.Hour}
	for name, test := range map[string]struct {
		after  time.Duration
		totals sample
		want   Verdict
	}{
		"just left":  {2 * time.Second, open, Pending},
		"still left": {12 * time.Second, open, Pending},
		"a failure":  {30 * time.Second, sample{Requests: 1, ResponseErrors: 1}, Pending},
		"no failure": {30 * time.Second, open, Proven},
		"a response": {2 * time.Second, sample{Requests: 1}, Proven},

		"beside one success":   {2 * time.Second, sample{Requests: 2, Unfinished: 1}, Pending},
		"beside two successes": {2 * time.Second, sample{Requests: 3, Unfinished: 1}, Proven},
	} {
		w := newWatch(time.Unix(1_800_000_000, 0))
		now := w.since.Add(test.after)
		w.observeTotals(map[string]inventory.PoolSample{"lb-1": {InFlight: 1, Generations: map[int64]sample{newKey: open}}}, w.since)
		w.observeTotals(map[string]inventory.PoolSample{"lb-1": {Generations: map[int64]sample{newKey: test.totals}}}, now)
		w.probes.New = w.probes.New.Add(now, verdict.Counts{Requests: 3})

		if got := w.judge(now, deploy).Verdict; got != test.want {
			t.Errorf("%s: got verdict %d, want %d", name, got, test.want)
		}
	}
}

func TestLongPollsDoNotStallARollout(t *testing.T) {
	for name, test := range map[string]struct {
		inFlight int
		want     bool
	}{"open on both releases": {40, false}, "open on the new one": {21, true}, "all clients have left": {0, false}} {
		w := newWatch(time.Unix(1_800_000_000, 0))
		now := w.since.Add(10 * time.Minute)
		totals := map[int64]inventory.GenerationSample{oldKey: {Requests: 900, Unfinished: 20}, newKey: {Requests: 22, Unfinished: 20}}
		w.observeTotals(map[string]inventory.PoolSample{"lb-1": {InFlight: test.inFlight, Generations: totals}}, now)

		if got := w.awaitsClients(now, situation{hasBaseline: true, patience: time.Minute, timeToFindHangs: time.Hour}); got != test.want {
			t.Errorf("%s: got a wait: %t, want %t", name, got, test.want)
		}
	}
}

// A request that is abandoned on a process from before a reload may never be counted as a failure.
func TestUnansweredReleaseWaitsWhileClientsKeepComing(t *testing.T) {
	type sample = inventory.GenerationSample
	abandoned := sample{Requests: 2, Unfinished: 2}
	for name, test := range map[string]struct {
		age, sinceClient time.Duration
		totals           sample
		want             bool
	}{
		"clients keep coming":    {2 * time.Minute, time.Second, abandoned, true},
		"the site has gone idle": {2 * time.Minute, 100 * time.Second, abandoned, false},
		"others were served":     {2 * time.Minute, time.Second, sample{Requests: 4, Unfinished: 2}, false},
		"the wait is over":       {6 * time.Minute, time.Second, abandoned, false},
	} {
		w := newWatch(time.Unix(1_800_000_000, 0))
		now := w.since.Add(test.age)
		w.clients.Baseline = w.clients.Baseline.Add(now.Add(-test.sinceClient), verdict.Counts{Requests: 1})
		w.observeTotals(map[string]inventory.PoolSample{"lb-1": {Generations: map[int64]sample{newKey: test.totals}}}, now)

		if got := w.awaitsClients(now, situation{hasBaseline: true, patience: maxSuspicion, maxPatience: 5 * time.Minute}); got != test.want {
			t.Errorf("%s: got a wait: %t, want %t", name, got, test.want)
		}
	}
}
