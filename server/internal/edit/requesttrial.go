package edit

import (
	"reflect"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// LocalTraffic is what this node has seen of the pools' requests.
type LocalTraffic interface {
	// HasLocalRequests reports whether a pool has had requests in the last seconds.
	HasLocalRequests(pool string) bool
	// LocalOutcomes returns what became of a pool's latest requests.
	LocalOutcomes(pool string) verdict.Window
}

// withRequestTrial returns the pool that a request makes of p, with the baseline of a backend change that nothing else judges.
func (e *Editor) withRequestTrial(st *inventory.State, p, changed *inventory.Pool, w *PoolRequest, now time.Time) *inventory.Pool {
	next := *changed
	isStaged := st.Nodes.Len() > 1 && (!w.AtOnce || st.AwaitsFirewall(changed))
	hasRelease := !changed.Template.IsEquivalent(&p.Template)
	switch {
	case reflect.DeepEqual(p.PoolSpec, changed.PoolSpec) && w.Deploy == nil && !w.IsRestore():
		next.RequestTrial = release.RepeatedRequestTrial(st, p, now)
	case inventory.IsSameBackend(p.Backend, changed.Backend):
	case isStaged, hasRelease:
		next.RequestTrial = nil
	case st.Nodes.Len() > 1 || e.Traffic == nil: // this node's requests may not be typical
		next.RequestTrial = release.TrialOfBackend(st, p, verdict.ReportOf(st, p.Name).Counts(), false, now)
	default:
		before := e.Traffic.LocalOutcomes(p.Name).Since(time.Time{})
		next.RequestTrial = release.TrialOfBackend(st, p, before, e.Traffic.HasLocalRequests(p.Name), now)
	}
	return &next
}
