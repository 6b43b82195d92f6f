package operationservice

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/progress"
)

// again returns an operation that judges the watched step by the present state, whatever result it has. It stores nothing, so that result
// stays, and it adds no steps.
func (w *changeWatch) again(ctx context.Context, name string) (operation, error) {
	stored, err := w.find(ctx, w.s.Store.Mirror.State())
	if err != nil {
		return nil, err
	}
	if !mayWatch(ctx, stored) {
		return nil, changeNotFound(w.id)
	}
	if w.stored, err = decodeRecord(stored); err != nil {
		return nil, err
	}
	if w.step > len(w.stored.steps) {
		return nil, changeNotFound(fmt.Sprintf("%s.%d", w.id, w.step))
	}

	index := w.step - 1
	var judge operation = func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		step := w.stored.steps[index]
		m, next, _, err := w.evaluateStep(st, index, step, now)
		if err == nil && m.GetState() == pb.Operation_STATE_SUCCEEDED {
			err = laterReleaseError(st, step)
		}
		return m, next, err
	}
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		if len(stored.Scope) > 0 { // as for the stored result
			st = st.OfPools(stored.Scope)
		}
		return waits{judge}.at(name, st, now)
	}, nil
}

// laterReleaseError returns an error if the pool no longer runs the generation that a step has rolled out.
func laterReleaseError(st *inventory.State, step change.Step) error {
	p := st.Pools.Get(step.Subject)
	if !step.Kind.FollowsRollout() || step.Generation == 0 || p == nil {
		return nil
	}
	current := st.Generation(p.Name, release.CurrentRollout(st, p).Generation)
	if current == nil || current.Number <= step.Generation {
		return nil
	}
	return progress.SupersededBy(p.Name, step.Generation, current, nil)
}
