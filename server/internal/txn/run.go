package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/trail"
)

const (
	// MaxTries limits the attempts of a transaction that keeps conflicting.
	MaxTries = 40
	// requestLife is how long a request ID stays idempotent.
	requestLife = time.Hour
)

// Decision is the effect of a mutation on one state. A transaction with only guards is committed too, to prove that no change is
// needed.
type Decision[A any] struct {
	Txn    inventory.Txn
	Result A // stored as JSON for retries, so with a request ID it must hold no secret
	Event  *inventory.Event
	Events []*inventory.Event // further events; nil entries are skipped
	// ReplacesUnreadable allows the transaction to overwrite quarantined records.
	ReplacesUnreadable bool
	// Operation is set by a call that starts lasting work. Run puts its name in a Result that has the field "operation".
	Operation *Operation
}

// Outcome is a mutation's result and revision. The revision is zero for a dry run.
type Outcome[A any] struct {
	Result   A
	Revision inventory.Revision
	// IsReplay means that an earlier call with the same request ID made the change.
	IsReplay bool
	// Operation is the name of Decision.Operation. It is empty for a dry run.
	Operation string
}

// Run commits a mutation. decide builds a guarded transaction from the current state, and runs again after a conflict. Its error is
// returned only once the state is at least as new as the request.
func Run[A any](ctx context.Context, s *Store, m Mutation, decide func(*inventory.State) (Decision[A], error)) (Outcome[A], error) {
	var none Outcome[A]
	if err := m.checkID(); err != nil {
		return none, err
	}
	remember := m.isRemembered()
	lease := s.NewLease(requestLife)
	defer lease.Release()
	for try := range MaxTries {
		st := s.Mirror.State()
		fresh := try > 0 || st.Err != nil || !st.Listed
		if fresh {
			if try > 1 {
				// As in inventory.Backoff, the clock is the seed, so that tests in simulated time are reproducible.
				jitter := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
				if err := timing.Sleep(ctx, time.Duration(jitter.Int64N(int64(5*time.Millisecond)*int64(min(try, 10))))); err != nil {
					return none, err
				}
			}
			var err error
			if st, err = s.CatchUp(ctx); err != nil {
				return none, err
			}
		}
		key := ""
		if remember {
			first, free, err := storedOutcome[A](ctx, s, m)
			if free == "" || err != nil {
				return first, err
			}
			key = free
		}
		d, err := decide(st)
		if err == nil && !d.ReplacesUnreadable {
			err = s.Check(st, d.Txn)
		}
		switch {
		case err != nil && fresh:
			return none, err
		case err != nil:
			continue
		case m.DryRun:
			s.reportExposures(ctx, st, d.Txn.Ops)
			return Outcome[A]{Result: d.Result}, nil
		}
		// Guarding on meta prevents writes to a store that was migrated away, even from a lagging node.
		if _, bad := st.Unreadable[s.Keys.Meta()]; st.Meta != nil && !bad {
			d.Txn.Guards = append(d.Txn.Guards, inventory.Guard{Key: s.Keys.Meta(), Mod: st.Meta.Mod})
		}
		s.concludeEarlier(ctx, st, d.Txn)
		operation, record, err := s.prepareOperation(ctx, st, d.Operation)
		if err != nil {
			return none, err
		}
		setOperation(d.Result, operation)
		if remember {
			if err := lease.Grant(ctx); err != nil {
				return none, err
			}
			value, err := s.encodeRequest(ctx, st, m, d.Txn, d.Result, operation)
			if err != nil {
				return none, fmt.Errorf("encoding the request's record: %w", err)
			}
			d.Txn.Add(inventory.Guard{Key: key}, inventory.Op{Key: key, Value: value, Lease: lease.ID})
		}
		changes := s.attributeChanges(ctx, st, d.Txn.Ops)
		rev, err := s.Commit(ctx, inventory.Txn{Guards: d.Txn.Guards, Ops: slices.Concat(d.Txn.Ops, record)})
		switch {
		case err == nil:
			lease.Keep()
			trail.FromContext(ctx).AddChanges(changes)
			for _, event := range append(append(d.Events, d.Event), s.reportExposures(ctx, st, d.Txn.Ops)...) {
				if event != nil && len(d.Txn.Ops) > 0 {
					event.Node = cmp.Or(event.Node, s.Node)
					s.RecordEvent(ctx, *event)
				}
			}
			s.AwaitVisible(ctx, rev)
			return Outcome[A]{Result: d.Result, Revision: rev, Operation: operation}, nil
		case errors.Is(err, inventory.ErrConflict):
		case errors.Is(err, inventory.ErrLeaseLost):
			lease.Keep() // it is gone
		default:
			lease.Keep() // the commit may have succeeded
			return none, apierror.CommitFailed(err, m.RequestID)
		}
	}
	return none, fmt.Errorf("%s: %w", m.Target, inventory.ErrConflict)
}
