package operationservice

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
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
	var wait operation = func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, _, err := w.evaluateStep(st, index, w.stored.steps[index], now)
		return m, next, err
	}
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		if len(stored.Scope) > 0 { // as for the stored result
			st = st.OfPools(stored.Scope)
		}
		return wait.at(name, st, now)
	}, nil
}
