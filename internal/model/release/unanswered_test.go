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
		w.probes.latest = w.probes.latest.Add(now, verdict.Counts{Requests: probesPerRound})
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
