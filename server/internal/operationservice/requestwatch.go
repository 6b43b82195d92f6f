package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// requestWatch waits for the result of a pool's RequestTrial, and adds it to the evidence.
type requestWatch struct {
	pool  string
	title string
	start time.Time
}

// stall returns when the wait ends without a result. Each new leader begins again, so that is long after the end that it announces.
func (w *requestWatch) stall() time.Time { return w.start.Add(2 * release.MaxRequestTrial) }

func (w *requestWatch) evaluate(st *inventory.State, prior status, now time.Time) status {
	if release.IsReopened(st, st.Rollouts.Get(w.pool)) { // the kept droplets would now hide the failures
		const message = "most requests to its release have failed, so its kept droplets restart"
		return w.conclude(prior, &inventory.GuardResult{
			Verdict: inventory.VerdictFailed, Basis: inventory.BasisClients, Message: message, IsOutage: true,
		})
	}

	p := st.Pools.Get(w.pool)
	w.start = cmp.Or(w.start, now)
	isPending := p.RequestTrial.IsPending()
	switch {
	case isPending && now.Before(w.stall()) && !p.IsInMaintenance():
		watching := inProgress(api.PoolName(w.pool), w.title)
		watching.Message = "checking that requests still succeed"
		watching.Wait = awaitEvidence("enough requests to judge the change", w.start.Add(release.MaxRequestTrial))
		return status{op: watching, next: w.stall()}
	case isPending, p.RequestTrial == nil, p.RequestTrial.Result == nil: // the nodes' reports decide
		return w.conclude(prior, &inventory.GuardResult{Verdict: inventory.VerdictInconclusive, Message: "its requests were not compared"})
	}
	return w.conclude(prior, p.RequestTrial.Result)
}

func (w *requestWatch) conclude(prior status, result *inventory.GuardResult) status {
	if result.Basis != "" || len(prior.op.GetEvidence()) == 0 { // without clients, the probes say more
		prior.op.Evidence = []*pb.Evidence{view.GuardEvidence(w.pool, result)}
	}
	return prior
}
