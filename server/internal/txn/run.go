package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/safeguard"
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
	// IsRolloutControl allows the transaction beside a node below inventory.MinLevel, which must block no rollback and no restart.
	IsRolloutControl bool
	// Named are the safeguards that the transaction may remove. Run finds those of pools and settings, and Removals has any others.
	Named    safeguard.Named
	Removals []safeguard.Removal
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

// errRetry means that an attempt changed nothing, and that another one on a newer state may succeed.
var errRetry = errors.New("the attempt must be repeated")

// Run commits a mutation. decide builds a guarded transaction from the current state, and runs again after a conflict. Its error is
// returned only once the state is at least as new as the request.
func Run[A any](ctx context.Context, s *Store, m Mutation, decide func(*inventory.State) (Decision[A], error)) (Outcome[A], error) {
	if err := m.checkID(); err != nil {
		return Outcome[A]{}, err
	}
	r := runner[A]{store: s, mutation: m, decide: decide, lease: s.NewLease(requestLife)}
	defer r.lease.Release()

	for try := range MaxTries {
		if outcome, err := r.attempt(ctx, try); !errors.Is(err, errRetry) {
			return outcome, err
		}
	}
	return Outcome[A]{}, fmt.Errorf("%s: %w", m.Target, inventory.ErrConflict)
}

// runner holds what the attempts of one Run share.
type runner[A any] struct {
	store    *Store
	mutation Mutation
	decide   func(*inventory.State) (Decision[A], error)
	lease    *Lease // expires the request's record
}

// write is a decision that is ready to be committed.
type write[A any] struct {
	Decision[A] // with the request's record in Txn

	operation       string
	operationRecord []inventory.Op // apart from Txn, because it is neither audited nor a reason for events
}

// attempt decides and commits once. It returns errRetry if the state was outdated.
func (r runner[A]) attempt(ctx context.Context, try int) (Outcome[A], error) {
	var none Outcome[A]
	st, isCaughtUp, err := r.store.stateForAttempt(ctx, try)
	if err != nil {
		return none, err
	}

	first, requestKey, err := r.replay(ctx)
	if err != nil || first.IsReplay {
		return first, err
	}

	d, err := r.decide(st)
	if err == nil && !d.ReplacesUnreadable {
		err = cmp.Or(r.store.check(st, d.Txn, d.IsRolloutControl), CheckSafeguards(r.store, st, &d))
	}
	if err != nil && !isCaughtUp {
		return none, errRetry // the mirror may lack what the request depends on
	}
	if err != nil {
		return none, err
	}

	if r.mutation.DryRun {
		r.store.reportExposures(ctx, st, d.Txn.Ops)
		return Outcome[A]{Result: d.Result}, nil
	}
	w, err := r.prepare(ctx, st, d, requestKey)
	if err != nil {
		return none, err
	}
	return r.commit(ctx, st, w)
}

// stateForAttempt returns the state to decide on. The first attempt takes the mirror's if it is usable, which saves a read of the store.
func (s *Store) stateForAttempt(ctx context.Context, try int) (st *inventory.State, isCaughtUp bool, err error) {
	st = s.Mirror.State()
	isUsable := st.Err == nil && st.Listed
	if try == 0 && isUsable {
		return st, false, nil
	}

	if try > 1 {
		if err := timing.Sleep(ctx, retryDelay(try)); err != nil {
			return nil, false, err
		}
	}
	st, err = s.CatchUp(ctx)
	return st, true, err
}

// retryDelay returns a random delay that separates conflicting writers.
func retryDelay(try int) time.Duration {
	longest := 5 * time.Millisecond * time.Duration(min(try, 10))
	// As in inventory.Backoff, the clock is the seed, so that tests in simulated time are reproducible.
	jitter := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0))
	return time.Duration(jitter.Int64N(int64(longest)))
}

// replay returns the outcome of an earlier call with the same request ID. If there is none, requestKey is where to store this call's.
func (r runner[A]) replay(ctx context.Context) (first Outcome[A], requestKey string, err error) {
	if !r.mutation.isRemembered() {
		return first, "", nil
	}
	return storedOutcome[A](ctx, r.store, r.mutation)
}

// prepare adds what is committed with every decision: a guard on the store, and the records of its operation and its request ID.
func (r runner[A]) prepare(ctx context.Context, st *inventory.State, d Decision[A], requestKey string) (w write[A], err error) {
	s := r.store
	w.Decision = d

	// Guarding on meta prevents writes to a store that was migrated away, even from a lagging node.
	if _, isUnreadable := st.Unreadable[s.Keys.Meta()]; st.Meta != nil && !isUnreadable {
		w.Txn.Guards = append(w.Txn.Guards, inventory.Guard{Key: s.Keys.Meta(), Mod: st.Meta.Mod})
	}

	s.concludeEarlier(ctx, st, w.Txn)
	if w.operation, w.operationRecord, err = s.prepareOperation(ctx, st, w.Operation); err != nil {
		return w, err
	}
	setOperation(w.Result, w.operation)

	if !r.mutation.isRemembered() {
		return w, nil
	}
	if err := r.lease.Grant(ctx); err != nil {
		return w, err
	}
	request, err := s.encodeRequest(ctx, st, r.mutation, w.Txn, w.Result, w.operation)
	if err != nil {
		return w, fmt.Errorf("encoding the request's record: %w", err)
	}
	w.Txn.Add(inventory.Guard{Key: requestKey}, inventory.Op{Key: requestKey, Value: request, Lease: r.lease.ID})
	return w, nil
}

// commit stores a write, and returns once this node's mirror shows it.
func (r runner[A]) commit(ctx context.Context, st *inventory.State, w write[A]) (Outcome[A], error) {
	changes := r.store.attributeChanges(ctx, st, w.Txn.Ops)
	rev, err := r.store.Commit(ctx, inventory.Txn{Guards: w.Txn.Guards, Ops: slices.Concat(w.Txn.Ops, w.operationRecord)})
	if errors.Is(err, inventory.ErrConflict) {
		return Outcome[A]{}, errRetry
	}

	r.lease.Keep() // it is either gone, or in use by a commit that may have succeeded
	if errors.Is(err, inventory.ErrLeaseLost) {
		return Outcome[A]{}, errRetry
	}
	if err != nil {
		return Outcome[A]{}, apierror.CommitFailed(err, r.mutation.RequestID)
	}

	trail.FromContext(ctx).AddChanges(changes)
	r.store.publish(ctx, st, w.Txn.Ops, append(w.Events, w.Event))
	r.store.AwaitVisible(ctx, rev)
	return Outcome[A]{Result: w.Result, Revision: rev, Operation: w.operation}, nil
}

// publish records the events of a committed transaction, and of the exposures that it causes. One without writes has none.
func (s *Store) publish(ctx context.Context, before *inventory.State, ops []inventory.Op, events []*inventory.Event) {
	exposures := s.reportExposures(ctx, before, ops)
	if len(ops) == 0 {
		return
	}

	for _, event := range slices.Concat(events, exposures) {
		if event != nil {
			event.Node = cmp.Or(event.Node, s.Node)
			s.RecordEvent(ctx, *event)
		}
	}
}
