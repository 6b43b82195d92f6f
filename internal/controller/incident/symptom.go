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
		covers := func(other *inventory.Incident) bool { return sharesCause(other, i) && wants(other) }
		if wants(i) && !slices.ContainsFunc(ongoing, covers) {
			return false
		}
	}
	return true
}

// sharesCause reports whether `doproxy status` shows two incidents as one problem.
func sharesCause(first, second *inventory.Incident) bool {
	both := api.ConditionsToProto([]inventory.Condition{first.Condition, second.Condition})
	return len(problem.Fold(both, nil).GetProblems()) == 1
}
