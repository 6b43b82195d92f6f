package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// loadTimeout is how long HAProxy may take to load a change, including queued ones.
const loadTimeout = 30 * time.Second

// sizeWait waits until a pool's desired droplets serve.
type sizeWait struct {
	service   *Service
	pool      string
	health    healthWait
	hadToWait bool
}

func (w *sizeWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	progress := w.observe(st, p, api.OperationSize)
	if end := w.slowNodeDeadline(st, p, progress, now); now.Before(end) {
		return status{op: awaitSlowNode(progress), next: end}
	}

	m := w.describe(sizeOperationDuringReload(st, p, progress))
	next, err := w.checkDroplets(m, st, p, progress, now)
	return status{op: m, next: next, err: err}
}

// observe returns a pool's progress, and remembers whether it has ever been incomplete.
func (w *sizeWait) observe(st *inventory.State, p *inventory.Pool, kind string) *pb.Progress {
	progress := poolProgress(w.service.Views, st, p, kind)
	w.hadToWait = w.hadToWait || !progress.Done
	return progress
}

// describe returns an operation, without its message if there was never anything to wait for.
func (w *sizeWait) describe(m *pb.Operation) *pb.Operation {
	if !w.hadToWait {
		m.Message = ""
	}
	return m
}

// slowNodeDeadline returns until when a wait that is otherwise over continues for a node that has no healthy droplet yet, or zero.
func (w *sizeWait) slowNodeDeadline(st *inventory.State, p *inventory.Pool, progress *pb.Progress, now time.Time) time.Time {
	if !w.hadToWait || !progress.Done {
		return time.Time{}
	}
	return w.health.slowNodeDeadline(st, p, now)
}

// awaitSlowNode returns a complete progress as an operation that is still running.
func awaitSlowNode(progress *pb.Progress) *pb.Operation {
	progress.Done = false
	return sizeOperation(progress)
}

// checkDroplets returns an error if a pool's missing droplets will not come, and otherwise when to check again. It adds to m what
// draining droplets wait for.
func (w *sizeWait) checkDroplets(m *pb.Operation, st *inventory.State, p *inventory.Pool, progress *pb.Progress, now time.Time) (
	time.Time, error,
) {
	if progress.Done {
		return time.Time{}, nil
	}
	if err := w.service.sizeBlocked(st, p); err != nil {
		return time.Time{}, err
	}

	next, err := w.health.check(st, p, progress, now)
	return explainDrain(m, st, p, now, next), err
}

// rebalanceWait waits until a pool's misplaced droplets are replaced, and then for its size.
type rebalanceWait struct{ size sizeWait }

func (w *rebalanceWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.size.pool)
	progress := w.size.observe(st, p, api.OperationRebalance)
	m := w.size.describe(api.RebalanceOperation(progress))
	if p.Rebalance != nil {
		return status{op: m, err: replacementsStopped(st, p, now)}
	}

	next, err := w.size.checkDroplets(m, st, p, progress, now)
	return status{op: m, next: next, err: err}
}

// applyWait waits for a pool's size, then for the trial of a changed backend, and then until every HAProxy has loaded the pool.
type applyWait struct {
	size           sizeWait
	isOutsideTrial bool      // the rollback of a staged backend concerns another call
	loadingSince   time.Time // since when only HAProxy updates are pending
}

func (w *applyWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.size.pool)
	if w.isOutsideTrial {
		st = hideFailedTrial(st, p.Name)
	}

	progress := w.size.observe(st, p, api.OperationApply)
	if end := w.size.slowNodeDeadline(st, p, progress, now); now.Before(end) {
		return status{op: awaitSlowNode(progress), next: end}
	}
	m := sizeOperationDuringReload(st, p, progress)

	staged := st.StagedBackends.Get(p.Name)
	if staged != nil && !staged.Reverted.IsZero() {
		return status{op: m, err: api.BackendReverted(api.PoolName(p.Name), staged.Reason)}
	}
	if staged != nil && progress.Done {
		return status{op: m, next: describeTrial(m, st, staged, now)}
	}

	lagging := view.LaggingNodes(st, p)
	deadline := w.trackLoading(len(lagging), progress, now)
	isLoading := !deadline.IsZero()
	if isLoading {
		m.State = pb.Operation_STATE_RUNNING
	}
	isOverdue := isLoading && !now.Before(deadline)
	if err := api.ChangeRefused(api.PoolName(p.Name), lagging, progress, isOverdue); err != nil {
		return status{op: m, next: deadline, err: err}
	}

	m = w.size.describe(m)
	if isLoading {
		return status{op: m, next: deadline}
	}
	next, err := w.size.checkDroplets(m, st, p, progress, now)
	return status{op: m, next: next, err: err}
}

// hideFailedTrial returns a state without a pool's backend change, if that was rolled back.
func hideFailedTrial(st *inventory.State, pool string) *inventory.State {
	if staged := st.StagedBackends.Get(pool); staged == nil || staged.IsPending() {
		return st
	}
	without := *st
	without.StagedBackends.Delete(pool)
	return &without
}

// trackLoading returns when lagging nodes must have loaded the pool, or zero unless they are all that is left to wait for.
func (w *applyWait) trackLoading(lagging int, progress *pb.Progress, now time.Time) time.Time {
	if lagging == 0 { // the leader may write the pool again, which gets a timeout of its own
		w.loadingSince = time.Time{}
		return time.Time{}
	}
	if !progress.Done {
		return time.Time{}
	}

	w.loadingSince = cmp.Or(w.loadingSince, now)
	return w.loadingSince.Add(loadTimeout)
}

// describeTrial makes an operation wait for the trial of a changed backend, and returns when to evaluate it again.
func describeTrial(m *pb.Operation, st *inventory.State, staged *inventory.StagedBackend, now time.Time) (next time.Time) {
	m.Title = "Changing the backend of " + staged.Pool
	m.Message = stagedText(st, staged)
	m.State = pb.Operation_STATE_RUNNING
	m.Stages = nil
	m.Wait, next = stagedWait(st, staged, now)
	return next
}

// stagedText says what a changed backend waits for.
func stagedText(st *inventory.State, staged *inventory.StagedBackend) string {
	if st.Nodes.Len() == 1 {
		return "testing the backend change"
	}
	if staged.Node == "" {
		return "the backend change is staged on one load balancer first"
	}
	return staged.Node + " is testing the backend change; the other load balancers follow if it stays healthy"
}
