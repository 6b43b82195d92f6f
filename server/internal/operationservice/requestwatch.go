package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// requestWatch waits for at least view.MinBackendWatch, and adds what the pool's clients then get to the evidence.
type requestWatch struct {
	service *Service
	pool    string
	title   string
	start   time.Time
}

func (w *requestWatch) evaluate(st *inventory.State, prior status, now time.Time) status {
	if release.IsReopened(st, st.Rollouts.Get(w.pool)) { // the kept droplets would now hide the failures
		const message = "most requests to its release have failed, so its kept droplets restart"
		collapse := release.RecordOf(judge.Result{Failing: judge.Down, Basis: inventory.BasisClients, Message: message})
		prior.op.Evidence = []*pb.Evidence{view.GuardEvidence(w.pool, collapse)}
		return prior
	}

	watching := inProgress(api.PoolName(w.pool), w.title)
	w.start = cmp.Or(w.start, now)
	result := w.service.Views.JudgeBackend(st, st.Pools.Get(w.pool), w.start, now)
	if result.Verdict == judge.Pending {
		watching.Message = "checking that requests still succeed"
		watching.Wait = awaitEvidence(result.Message, result.Until)
		return status{op: watching, next: timing.Sooner(result.Until, now.Add(view.TrafficPeriod))}
	}

	record := release.RecordOf(result)
	isInDoubt := record.Verdict == inventory.VerdictFailed || now.Sub(w.start) >= view.MaxBackendWatch
	if !isInDoubt {
		w.service.Views.AcceptBackend(w.pool, w.start)
	}
	if result.Basis != "" || len(prior.op.GetEvidence()) == 0 { // without clients, the probes say more
		prior.op.Evidence = []*pb.Evidence{view.GuardEvidence(w.pool, record)}
	}
	return prior
}
