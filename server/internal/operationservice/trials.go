package operationservice

import (
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// awaitEvidence returns a wait for the requests or probes that judge a change.
func awaitEvidence(what string, end time.Time) *pb.Wait {
	return &pb.Wait{Reason: "evidence", Message: what, EndTime: api.Timestamp(end)}
}

// stagedWait returns what the test of a pending backend change waits for, or nil before it has a node. next is when that may change.
func stagedWait(st *inventory.State, staged *inventory.StagedBackend, now time.Time) (wait *pb.Wait, next time.Time) {
	// leaderDelay is what the leader may take to act on a test that has ended.
	const leaderDelay = 2 * trial.Interval

	if staged.Node == "" {
		return nil, next
	}
	if staged.Applied.IsZero() {
		return awaitEvidence(staged.Node+" to load the backend change", staged.Since.Add(release.BackendLoadTime)), next
	}

	end := staged.Applied.Add(release.BackendTrialTime(st.Pools.Get(staged.Pool).Backend))
	if st.Nodes.Len() > 1 && now.Before(end.Add(leaderDelay)) {
		return awaitEvidence("the requests and health checks of "+staged.Node, end), end.Add(leaderDelay)
	}
	return awaitEvidence("enough requests or probes to judge the backend change", staged.Applied.Add(release.ProbePatience)), next
}

// trialResult adds the result of the backend change or route move that the waits before it have seen pending. Their records are gone by
// then, so it comes from the leader's event.
type trialResult struct {
	eager

	pool      string
	pendingAt inventory.Revision // zero until one was pending
}

func (w *trialResult) evaluate(st *inventory.State, prior status, _ time.Time) status {
	if prior.err != nil {
		return prior
	}
	if w.pendingAt == 0 && (st.StagedBackends.Get(w.pool).IsPending() || len(st.Pools.Get(w.pool).PendingRoutes) > 0) {
		w.pendingAt = st.Revision
	}
	if w.pendingAt == 0 || !prior.hasSucceeded() {
		return prior
	}
	if evidence := trialEvidence(st, w.pool, w.pendingAt); evidence != nil {
		prior.op.Evidence = []*pb.Evidence{evidence}
	}
	return prior
}

// trialEvidence returns the last result of a pool's backend change or route move after a revision, or nil.
func trialEvidence(st *inventory.State, pool string, after inventory.Revision) (last *pb.Evidence) {
	for _, e := range st.Events {
		isResult := (e.Type == catalog.BackendConfirmed || e.Type == catalog.RouteMoved) && e.Parameters[catalog.ParameterVerdict] != ""
		if isResult && e.Pool == pool && e.Mod > after {
			last = &pb.Evidence{
				Pool: pool, Verdict: e.Parameters[catalog.ParameterVerdict], Basis: e.Parameters[catalog.ParameterBasis],
				Message: e.Parameters[catalog.ParameterEvidence],
			}
		}
	}
	return last
}
