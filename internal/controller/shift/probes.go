package shift

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// probeDelay lets the clients of a busy step make probes unnecessary.
	probeDelay = 2 * sampleInterval
	// probeTime is for how long a quiet candidate is probed while it passes.
	probeTime = 6 * time.Second
)

// probeRejection returns why the probes of a step fail it, or "". They stand in for the clients of a step that has too few.
func (h *history) probeRejection(pool string, now time.Time) string {
	evidence := probing.Summarize(h.probes.Results())
	r := evidence.Threshold(verdict.Gross).Judge(evidence.New, now)
	previous := evidence.Old.Since(r.Start)
	doPreviousWork := previous.Requests >= probing.SlowFailures && previous.Ratio() < verdict.Gross.Ratio/2
	if r.Verdict != verdict.Bad || !doPreviousWork {
		return ""
	}
	return fmt.Sprintf("pool %s failed %d of %d probes (%s)", pool, r.Counts.Failures, r.Counts.Requests, evidence.Failure)
}

// probeNeed returns the probes of a quiet step.
func (h *history) probeNeed(st *inventory.State, s *inventory.Shift, now time.Time) probing.Need {
	previous := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Previous)), func(pool string) bool { return pool == s.Candidate })
	need := probing.Need{Series: &h.probes, NotBefore: h.clients.Since.Add(probeDelay), Old: healthyServers(st, previous...)}

	evidence := probing.Summarize(h.probes.Results())
	isEarly := len(h.probes.Results()) == 0 || now.Before(need.NotBefore.Add(probeTime))
	isFailing := len(evidence.New) > 0 && evidence.New[len(evidence.New)-1].Failures > 0
	failsOnBoth := evidence.Old.Since(time.Time{}).Failures >= verdict.Gross.MinFailures
	if isEarly || (isFailing && !failsOnBoth) {
		need.New = healthyServers(st, s.Candidate)
	}
	return need
}

func healthyServers(st *inventory.State, pools ...string) probing.Target {
	healthy := probing.Target{State: st}
	for _, pool := range pools {
		for _, d := range st.PoolServers(pool) {
			if d.Phase == inventory.Serving && st.CountDown(d) == 0 {
				healthy.Droplets = append(healthy.Droplets, d)
			}
		}
	}
	return healthy
}
