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
	w.start = cmp.Or(w.start, now)
	result, isFinal := release.RequestTrialResult(st, st.Pools.Get(w.pool))
	if !isFinal && now.Before(w.stall()) {
		watching := inProgress(api.PoolName(w.pool), w.title)
		watching.Message = "checking that requests still succeed"
		watching.Wait = awaitEvidence("enough requests to judge the change", w.start.Add(release.MaxRequestTrial))
		return status{op: watching, next: w.stall()}
	}

	if result.Basis != "" || len(prior.op.GetEvidence()) == 0 { // without clients, the probes say more
		prior.op.Evidence = []*pb.Evidence{view.GuardEvidence(w.pool, result)}
	}
	return prior
}
