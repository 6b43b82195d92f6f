package judge

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A pool's check is its declared ones, or else its general route. That default is no check where the old side fails it.

func (t trial) probes() responses {
	if t.HasChecks && !t.Probes.PassedBefore() { // the declaration is enough
		return responses{latest: t.Probes.New, isLimitAbsolute: true, burstLimit: t.burstLimit()}
	}
	return responses{latest: t.Probes.New, old: t.Probes.Old, before: t.Probes.Before, hasOld: true, burstLimit: t.burstLimit()}
}

// hasCheck reports whether the new side must pass its probes.
func (t trial) hasCheck() bool {
	isFirst := t.Role == Instead && t.Probes.Before.Add(total(t.Probes.Old)).Requests == 0
	if t.HasChecks || isFirst {
		return true
	}
	if old := lately(t.Probes.Old, minRequests); old.Requests >= minRequests {
		return old.Ratio() < downRatio
	}
	return t.Probes.PassedBefore()
}

// doesOnlyOldPass reports whether a side that has no clients yet fails every probe, while the old side has passed one. The page then works
// at times, however many of the old side's few probes have failed by chance.
func (t trial) doesOnlyOldPass() bool {
	old, latest := total(t.Probes.Old).Add(t.Probes.Before), total(t.Probes.New)
	return t.Role == Ahead && old.Failures < old.Requests && latest.Requests > 0 && latest.Failures == latest.Requests
}

// doClientsDecide reports whether there is no check, and clients show that they do not need the probed page.
func (t trial) doClientsDecide() bool { return !t.hasCheck() && t.areClientsServed() }

// findFailingCheck returns the probes that the new side keeps failing. The old side must keep passing those of the default check.
func (t trial) findFailingCheck(margin float64) (comparison, bool) {
	probes := t.probes()
	if c, isWorse := probes.findWorse(t.now, t.burstLimit(), margin); isWorse {
		return c, true
	}

	// A side that hangs fails only one probe in each timeout.
	last := lately(t.Probes.New, probing.SlowFailures)
	keepsHanging := t.Probes.IsSlow() && last.Failures >= probing.SlowFailures
	c := probes.since(time.Time{}, t.burstLimit())
	doesOldPass := c.old.Requests > 0 && c.old.Ratio() < FailingRatio
	return c, keepsHanging && (doesOldPass || probes.isLimitAbsolute)
}

// findFailedProbes returns the new side's last probes, however long ago they were sent, and whether most of them failed.
func (t trial) findFailedProbes() (verdict.Counts, bool) {
	probes := t.Probes.New
	if len(probes) == 0 {
		return verdict.Counts{}, false
	}
	last := t.Probes.Threshold(down).Judge(probes, probes[len(probes)-1].Time)
	return last.Counts, last.Verdict == verdict.Bad
}

// doProbesPass reports whether the new side passed its last probe, and most of those before.
func (t trial) doProbesPass() bool {
	last := lately(t.Probes.New, 1)
	if last.Requests == 0 || t.Probes.Excused != nil {
		return false
	}
	return last.Failures == 0 && lately(t.Probes.New, manyRequests).Ratio() < FailingRatio
}

func (t trial) probeBasis() inventory.Basis {
	if t.HasChecks {
		return inventory.BasisChecks
	}
	return inventory.BasisProbes
}
