package simulation

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// untruths are events after which the records or DigitalOcean say what is not so.
var untruths = []kind{
	{4, func(w *world) (string, func()) {
		if w.isAnyAway() { // it would come back to an empty inventory, and hold nothing
			return "", nil
		}
		return "the records of droplets vanish", func() { w.allowReplacement(); w.DeleteRecords("droplets/") }
	}},
	{2, func(w *world) (string, func()) {
		return "two lists of droplets are empty", func() { w.editAnswers(emptyLists, 2) }
	}},
	{2, func(w *world) (string, func()) {
		return "two lists of droplets lack their tags", func() { w.editAnswers(listsWithoutTags, 2) }
	}},
}

// What DigitalOcean may answer.
var (
	emptyLists       = dosim.Fault{Path: "/v2/droplets", Set: map[string]any{"droplets": []any{}, "meta.total": 0, "links": map[string]any{}}}
	listsWithoutTags = dosim.Fault{Path: "/v2/droplets", Omit: []string{"droplets.*.tags"}}
)

// editAnswers changes so many answers, or all for 0, and returns the id of that fault.
func (w *world) editAnswers(f dosim.Fault, count int) string {
	f.Method, f.Kind, f.Count = "GET", dosim.FaultEdit, count
	return w.set(f)
}

// isAnyAway says whether the cluster does not hear of a node.
func (w *world) isAnyAway() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.CurrentNodes(), func(n *agenttest.Node) bool { return !n.IsRunning() || time.Now().Before(w.away.end(n)) })
}
