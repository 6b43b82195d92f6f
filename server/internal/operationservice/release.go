package operationservice

import (
	"cmp"
	"errors"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// releaseWait follows a pool's rollout, and then those of its linked pools.
type releaseWait struct {
	s          *Service
	pool       string
	generation int64 // zero selects the current one
	own        *rolloutWait
	linked     map[string]*releaseWait // by the name of a generation
}

func (s *Service) newReleaseWait(pool string, generation int64, goal rolloutGoal) *releaseWait {
	own := s.newRolloutWait(pool, generation, goal)
	return &releaseWait{s: s, pool: pool, generation: generation, own: own, linked: map[string]*releaseWait{}}
}

func (w *releaseWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	if op, err := pastResult(st, w.pool, w.generation); op != nil {
		return status{op: op, err: err}
	}
	own := w.own.evaluate(st, prior, now)
	op := own.op
	if op == nil {
		return own
	}
	running := func(why string) status {
		op.State, op.Message = pb.Operation_STATE_RUNNING, why
		return status{op: op, next: own.next}
	}

	p := st.Pools.Get(w.pool)
	w.generation = release.CurrentRollout(st, p).Generation
	source := st.Pools.Get(p.Template.Source())
	if _, failed := release.GroupFailure(st, cmp.Or(source, p)); failed != nil || release.IsBehind(p, source) {
		return running("waiting for the leader to change the release")
	}
	if own.err != nil {
		return own
	}
	if hold := release.HoldOf(st, p); !hold.NeedsOperator() && p.IsAwaiting() {
		return running(cmp.Or(hold.Message(), op.GetMessage()))
	}
	if op.GetState() != pb.Operation_STATE_SUCCEEDED {
		return own
	}

	if release.IsUntried(st, p) {
		op.Outcome = api.OutcomeUntried
	}
	if source != nil {
		return own
	}
	return w.awaitLinked(st, p, op, now)
}

// awaitLinked returns the first rollout of a linked pool that has not succeeded, or else the source's op with the group's outcome.
func (w *releaseWait) awaitLinked(st *inventory.State, p *inventory.Pool, op *pb.Operation, now time.Time) status {
	outcomes := []string{successOutcome(op)}
	for _, linked := range release.Linked(st, p.Name) {
		if release.StateOf(st, linked) == release.PriorOutage && !release.IsBehind(linked, p) { // op has its condition
			outcomes = append(outcomes, api.OutcomeDeferred)
			continue
		}
		current := release.CurrentRollout(st, linked).Generation
		name := inventory.GenerationName(linked.Name, current)
		if w.linked[name] == nil {
			w.linked[name] = w.s.newReleaseWait(linked.Name, current, w.own.goal)
		}
		other := w.linked[name].evaluate(st, status{}, now)
		if !other.hasSucceeded() {
			return other
		}
		outcomes = append(outcomes, successOutcome(other.op))
		op.Evidence = append(op.Evidence, other.op.GetEvidence()...)
	}
	op.Outcome = weakest(outcomes...)
	return status{op: op}
}

// priorOutageError returns an error if a rollout cannot succeed, because its pool failed before and still does.
func priorOutageError(st *inventory.State, p *inventory.Pool, now time.Time) error {
	if release.StateOf(st, p) != release.PriorOutage {
		return nil
	}
	c := release.Conditions(st, p, release.CurrentRollout(st, p), now)[0]
	return view.WithLog(api.OperationStopped(api.PoolName(p.Name), c.Message, c.Fix), view.StartFailure(st, p).GetLog())
}

// withSplit adds to the error of a linked pool's rollout that its source keeps the release. stopped may be nil.
func withSplit(stopped error, st *inventory.State, pool string) error {
	e, isStopped := errors.AsType[*api.Error](stopped)
	if !isStopped {
		return stopped
	}
	if message, fix := release.DescribeSplit(st, st.Pools.Get(pool)); message != "" {
		e.Message += "; " + message
		e.Metadata["fix"] += "\n" + fix
	}
	return e
}

// replacementsStopped returns an error if a bad replacement has stopped a pool's rebalance.
func replacementsStopped(st *inventory.State, p *inventory.Pool, now time.Time) error {
	r := st.Rollouts.Get(p.Name)
	if !release.AreReplacementsStopped(r) {
		return nil
	}
	c := release.Conditions(st, p, r, now)[0]
	return api.OperationStopped(api.PoolName(p.Name), c.Message, c.Fix)
}
