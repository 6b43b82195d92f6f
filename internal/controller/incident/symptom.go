package incident

import (
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// isCovered reports whether each webhook that would get an incident has one of the ongoing incidents for the same cause.
func isCovered(v control.View, i *inventory.Incident, ongoing []*inventory.Incident) bool {
	entry := condition.Of(i.Condition.Type)
	if entry.Severity == condition.Critical || entry.Paging.Immediate {
		return false
	}

	for _, w := range v.State.Settings.Webhooks() {
		wants := func(i *inventory.Incident) bool { return webhook.Wants(&w, new(startedEvent(i, i.ID, v.Now))) }
		covers := func(other *inventory.Incident) bool {
			return isSameProblem(other.Condition, i.Condition) && wants(other)
		}
		if wants(i) && !slices.ContainsFunc(ongoing, covers) {
			return false
		}
	}
	return true
}

// isSameProblem reports whether a later condition is only another symptom of the problem that the first has announced.
func isSameProblem(first, later inventory.Condition) bool {
	entry := condition.Of(first.Type)
	hasSameFix := later.FixKey != "" && later.FixKey == first.FixKey
	if entry.Family != condition.Of(later.Type).Family && !hasSameFix { // what prolongs an outage has a fix of its own
		return false
	}
	// A backoff that becomes a stop has got worse. A problem of clients already quotes its cause.
	if entry.IsSymptomOf(later.Type) && !entry.Has(condition.ClientImpact) {
		return false
	}

	both := api.ConditionsToProto([]inventory.Condition{first, later})
	return len(problem.Fold(both, nil).GetProblems()) == 1
}
