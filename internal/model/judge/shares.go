package judge

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// shareRequests is how many requests give a usable share of failures.
	shareRequests = 30
	// shareStep is the least change of a percentage that is worth storing.
	shareStep = 10
)

// UpdateErrors returns the percentages of failed requests on both sides. A side with too few clients keeps its known one.
func UpdateErrors(known inventory.RolloutErrors, e Evidence) inventory.RolloutErrors {
	return inventory.RolloutErrors{
		OldPercent: updatePercent(known.OldPercent, e.Old.Clients),
		NewPercent: updatePercent(known.NewPercent, e.New.Clients),
	}
}

func updatePercent(known int, clients verdict.Window) int {
	last := lastShare(clients)
	if last.Failures < minRequests || last.Ratio() < worseMargin {
		if last.Requests < manyRequests {
			return known
		}
		return 0
	}

	percent := int(100 * last.Ratio())
	if known > 0 && max(percent-known, known-percent) < shareStep {
		return known
	}
	return percent
}

// lastShare returns the last requests of a side, however long ago they were.
func lastShare(w verdict.Window) verdict.Counts {
	if len(w) == 0 {
		return verdict.Counts{}
	}
	if recent := w.Since(w[len(w)-1].Time.Add(-RecentSpan)); recent.Requests >= shareRequests {
		return recent
	}
	return lately(w, shareRequests)
}

// IsWorse reports whether a share of failures is clearly above the percentage of another side.
func IsWorse(ratio float64, otherPercent int) bool {
	other := float64(otherPercent) / 100
	return ratio >= other+worseMargin && !isSimilar(other, ratio)
}

// awaitRollbackSample waits while a rollback may fail more clients than the release that it replaces, and they are too few to tell.
func (t trial) awaitRollbackSample() (Result, bool) {
	if t.Rollback == nil || !t.doClientsKeepComing() {
		return Result{}, false
	}
	if _, isClear := t.findWorseRollback(); isClear || t.areClientsDown() {
		return Result{}, false
	}

	clients := lastShare(t.New.Clients)
	suspected := clients.Ratio()
	if clients.Requests < shareRequests { // it may fail as it did when it last served
		suspected = max(suspected, float64(t.Rollback.NewPercent)/100)
	}
	if !IsWorse(suspected, t.Rollback.OldPercent) {
		return Result{}, false
	}
	return t.waitUntil(min(breakdownTime, t.Patience), inventory.BasisClients, "more requests, because this release has failed some")
}

// doClientsKeepComing reports whether the site has had several clients, and one within maxClientGap. Otherwise a wait may be in vain.
func (t trial) doClientsKeepComing() bool {
	const maxClientGap = time.Minute

	if t.Before.Clients.Requests > 0 && !t.hasPassed(maxClientGap) {
		return true
	}
	if total(t.New.Clients).Requests+total(t.Old.Clients).Requests <= 1 {
		return false
	}
	start := t.now.Add(-maxClientGap)
	return t.New.Clients.Since(start).Requests+t.Old.Clients.Since(start).Requests > 0
}

// findWorseRollback returns the result for a rollback that keeps failing clearly more clients than the release that it replaces.
func (t trial) findWorseRollback() (Result, bool) {
	if t.Rollback == nil {
		return Result{}, false
	}
	clients := lastShare(t.New.Clients)
	keepsFailing := t.clients().since(time.Time{}, worseMargin).isRepeated() && lately(t.New.Clients, manyRequests).Failures > 0
	if !keepsFailing || !IsWorse(clients.Ratio(), t.Rollback.OldPercent) {
		return Result{}, false
	}

	message := clients.String() + t.describePaths()
	if before := t.Rollback.OldPercent; before > 0 {
		message += fmt.Sprintf(", against %d%% before", before)
	}
	return Result{Basis: inventory.BasisClients, Failing: Regressed, Message: message}, true
}
