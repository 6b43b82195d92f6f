package rollout

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// move is the check of a route move to the droplets of one generation.
type move struct {
	check

	taker *inventory.Pool // the pool of those droplets
	// readyBy is until when an application that has just started may fail.
	readyBy time.Time
	// before is what the clients of the old pool got when the check began.
	before verdict.Counts

	// countsFrom excludes the earlier failures of an application that has become ready, or has been repaired.
	countsFrom time.Time
	result     judge.Result
	ended      time.Time // when the result let the routes move, or zero
}

func (m *move) hasPassed() bool { return !m.ended.IsZero() }

func (m *move) isBlocked() bool {
	return m.result.Verdict == judge.Bad || m.result.Failing == judge.Down
}

// update judges the probes that have ended. Only a success ends a block, so that an outage of both sides lets no bad change through.
func (m *move) update(now time.Time) {
	m.check.update()
	hasSucceeded := m.last.IsKnown && !m.last.HasFailed()
	wasExpectedToFail := m.isBlocked() || m.last.Sent.Before(m.readyBy)
	switch {
	case m.hasPassed(), m.isBlocked() && !hasSucceeded:
		return
	case hasSucceeded && wasExpectedToFail:
		m.countsFrom = m.last.Ended
	}

	m.result = m.judge(now)
	isHeld := m.result.Verdict == judge.Pending || m.result.Verdict == judge.Outage || m.isBlocked()
	if !isHeld {
		m.ended = now
	}
}

func (m *move) judge(now time.Time) judge.Result {
	evidence := judge.Evidence{
		Began: m.began, Before: judge.Before{Clients: m.before}, Probes: m.probeEvidence(), IsProbing: m.countsFrom.IsZero() && m.isProbing(now),
	}
	if m.isUnprobed() {
		evidence.Began = now
	}

	return judge.Change(evidence, judge.Rules{
		MaxErrorRate: m.taker.MaxErrorRate(), HasChecks: m.hasChecks(), Role: judge.Ahead,
		Names:     judge.Names{New: "on pool " + m.taker.Name, Old: "on the old pool"},
		ReadyTime: m.readyBy.Sub(evidence.Began), Patience: release.ProbePatience,
	}, now)
}

func (m *move) hasChecks() bool { return len(m.taker.RolloutChecks()) > 0 }

// probeEvidence returns the probes that count. The old pool runs another application, which need not have the paths of the declared
// checks: if it fails them, that neither excuses the new pool nor shows that the old one is broken.
func (m *move) probeEvidence() probing.Evidence {
	counted := slices.DeleteFunc(slices.Clone(m.probes.Results()), func(r probing.Result) bool { return r.Ended.Before(m.countsFrom) })
	evidence := m.probes.Evidence(counted, func(string) bool { return true })
	if m.hasChecks() && !evidence.PassedBefore() {
		evidence.Before = verdict.Counts{}
		evidence.Old = nil
	}
	return evidence
}

// need returns the next probes. A blocked move only waits for a success.
func (m *move) need() probing.Need {
	need := m.check.need()
	if m.isBlocked() {
		need.NotBefore = m.last.Ended.Add(probing.SlowPace)
		need.Baseline = probing.Target{}
		need.Old = probing.Target{}
	}
	return need
}
