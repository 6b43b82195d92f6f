package operationservice

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// status is how far some work has come in one state.
type status struct {
	op   *pb.Operation // nil if there is nothing to show
	next time.Time     // when to evaluate again if the state does not change; zero for never
	err  error         // why the work cannot complete
}

func (s status) hasSucceeded() bool {
	return s.err == nil && s.op.GetState() == pb.Operation_STATE_SUCCEEDED
}

// wait is one thing that must happen before a command succeeds. It has state, such as its deadline, so each watcher needs its own.
type wait interface {
	// evaluate returns the status of a list up to this wait, given that of the waits before it.
	evaluate(st *inventory.State, prior status, now time.Time) status
}

// eager is embedded in a wait that is also evaluated while the waits before it are running or have failed.
type eager struct{}

func (eager) isEager() {}

// holder is a wait during which the leader writes the pool, which would make the waits before it begin again.
type holder interface {
	// isHolding reports whether the wait has begun and is not over.
	isHolding(st *inventory.State) bool
}

// waits is a list of waits, each of which begins when those before it have succeeded.
type waits []wait

// progress is the list's operation. It evaluates the list from the start, or from the last wait that is holding.
func (list waits) progress(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
	s := status{op: &pb.Operation{State: pb.Operation_STATE_SUCCEEDED}}
	for _, w := range list[list.firstDue(st):] {
		if _, isEager := w.(interface{ isEager() }); isEager || s.hasSucceeded() {
			s = w.evaluate(st, s, now)
		}
	}
	return s.op, s.next, s.err
}

func (list waits) firstDue(st *inventory.State) int {
	for i, w := range slices.Backward(list) {
		if h, ok := w.(holder); ok && h.isHolding(st) {
			return i
		}
	}
	return 0
}

// evaluate makes a wait of an operation, such as a follower from another package.
func (o operation) evaluate(st *inventory.State, _ status, now time.Time) status {
	m, next, err := o(st, now)
	return status{op: m, next: next, err: err}
}

// constant is a wait whose status never changes. The zero value never ends.
type constant status

func (c constant) evaluate(*inventory.State, status, time.Time) status { return status(c) }

// poolExists fails if a pool does not exist, so that the waits after it need not check.
type poolExists struct {
	store *txn.Store
	pool  string
}

func (w poolExists) evaluate(st *inventory.State, prior status, _ time.Time) status {
	if _, err := w.store.FindPool(st, w.pool, ""); err != nil {
		return status{err: err}
	}
	return prior
}

func inProgress(target, title string) *pb.Operation {
	return &pb.Operation{Target: target, Title: title, State: pb.Operation_STATE_RUNNING}
}
