package rollout

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// move is the check of a route move to the droplets of one generation. Probes stand in for clients, which must not be the first to try it.
type move struct {
	*trial.Trial

	taker  *inventory.Pool // the pool of those droplets
	result judge.Result
	ended  time.Time // when the result let the routes move, or zero
}

func (m *move) hasPassed() bool { return !m.ended.IsZero() }

func (m *move) isUnprobed() bool { return m.LastProbe().Sent.IsZero() }

func (m *move) isBlocked() bool {
	return m.result.Verdict == judge.Bad || m.result.Failing == judge.Down
}

// update reads the trial's result. Only a success ends a block, so that an outage of both sides lets no bad change through.
func (m *move) update(now time.Time) {
	last := m.LastProbe()
	hasSucceeded := last.IsKnown && !last.HasFailed()
	switch {
	case m.hasPassed(), m.isBlocked() && !hasSucceeded:
		return
	case m.isBlocked(): // the application has been repaired
		m.ReadyBy = now
	}

	m.Rules = judge.Rules{
		MaxErrorRate: m.taker.MaxErrorRate(), HasChecks: len(m.taker.RolloutChecks()) > 0, Role: judge.Ahead,
		Names:     judge.Names{New: "on pool " + m.taker.Name, Old: "on the old pool"},
		ReadyTime: m.ReadyBy.Sub(m.Began(now)), Patience: release.ProbePatience,
	}
	m.result = m.Result(now)
	isHeld := m.result.Verdict == judge.Pending || m.result.Verdict == judge.Outage || m.isBlocked()
	if !isHeld {
		m.ended = now
	}
}

// need returns the next probes. A blocked move only waits for a success.
func (m *move) need(now time.Time) probing.Need {
	need := m.Need(now)
	if !m.isBlocked() {
		return need
	}

	blocked := probing.Need{Series: need.Series, NotBefore: m.LastProbe().Ended.Add(probing.SlowPace), IsWaiting: true}
	if !need.Series.IsOpen(probing.New) {
		blocked.New = m.New
	}
	return blocked
}
