package operationservice

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

const (
	// resultLife is how long a result is kept. Clients are promised an hour.
	resultLife = time.Hour + 5*time.Minute
	// maxWait ends a change that nothing else would, such as one of a paused pool, so that records do not accumulate.
	maxWait = 24 * time.Hour
)

// record is an inventory.Operation with its steps decoded.
type record struct {
	*inventory.Operation
	steps []change.Step
}

func decodeRecord(stored *inventory.Operation) (record, error) {
	steps, err := change.Decode(stored.Steps)
	if err != nil {
		return record{}, fmt.Errorf("decoding the steps of change %s: %w", stored.ID, err)
	}
	return record{stored, steps}, nil
}

// succeeded counts the steps that have succeeded, which are the first ones.
func (r record) succeeded() int {
	if i := slices.IndexFunc(r.steps, func(s change.Step) bool { return s.Result == nil || s.Error != nil }); i >= 0 {
		return i
	}
	return len(r.steps)
}

func (r record) hasEnded() bool {
	i := r.succeeded()
	return i == len(r.steps) || r.steps[i].Error != nil
}

// tracker follows the steps of one change. Several may do so concurrently, on any nodes: the first result that is stored counts.
type tracker struct {
	s      *Service
	stored record
	// waits has the state of the steps that have begun. Another tracker may have inserted other steps, so an index is no key.
	waits map[stepKey]waits
}

type stepKey struct {
	index   int
	kind    change.Kind
	subject string
}

func (s *Service) newTracker() *tracker { return &tracker{s: s, waits: map[stepKey]waits{}} }

// advance is how far a change has come in one state.
type advance struct {
	record
	isNew   bool          // the record has results that are not stored yet
	current *pb.Operation // the progress of the step that has not ended; may be nil
	next    time.Time     // when to look again if the state does not change
}

// evaluate ends as many steps as a state allows. It judges by the pools that the change's caller could see, whoever asks.
func (t *tracker) evaluate(st *inventory.State, stored *inventory.Operation, now time.Time) (a advance, err error) {
	if t.stored.Operation != stored {
		if t.stored, err = decodeRecord(stored); err != nil {
			return a, err
		}
	}
	if len(stored.Scope) > 0 {
		st = st.OfPools(stored.Scope)
	}

	a.record = record{stored, slices.Clone(t.stored.steps)}
	a.isNew = len(a.steps) == 0
	for !a.hasEnded() {
		i := a.succeeded()
		m, next, added, failure := t.evaluateStep(st, i, a.steps[i], now)
		if failure == nil && m.GetState() != pb.Operation_STATE_SUCCEEDED {
			a.current = m
			a.next = next
			break
		}
		if a.steps[i], err = withResult(a.steps[i], m, failure); err != nil {
			return a, err
		}
		a.steps = slices.Insert(a.steps, i+1, added...)
		a.isNew = true
	}
	return a, nil
}

// evaluateStep returns a step's progress and, once it has succeeded, the steps that it adds.
func (t *tracker) evaluateStep(st *inventory.State, index int, step change.Step, now time.Time) (
	m *pb.Operation, next time.Time, added []change.Step, err error,
) {
	key := stepKey{index, step.Kind, step.Subject}
	if t.waits[key] == nil {
		t.waits[key] = append(t.s.stepWaits(step, t.stored.Mod), &ending{step: step})
	}
	m, next, err = t.waits[key].progress(st, now)
	m = proto.CloneOf(m)

	switch end := t.stored.Created.Add(maxWait); {
	case err != nil:
	case m.GetState() == pb.Operation_STATE_SUCCEEDED:
		added, err = step.Conclude(cluster{t.s, st})
	case now.Before(end):
		next = timing.Sooner(next, end)
	default:
		err = api.OperationStalled("the change is stored, but has not taken effect in a day", "run `doproxy status` to see what blocks it")
	}
	return m, next, added, err
}

// withResult returns a step that has ended with a message, which may be nil, and with an error unless it succeeded.
func withResult(step change.Step, m *pb.Operation, failure error) (_ change.Step, err error) {
	m = cmp.Or(m, new(pb.Operation))
	if failure = describeEnd(m, failure); failure != nil {
		m.State = pb.Operation_STATE_FAILED // the work may continue, but this result is final
		step.Error = new(*apierror.From(failure))
		step.Error.Cause = nil
	}
	if m.Target == "" && step.Pool != "" {
		m.Target = api.PoolName(step.Pool)
	}
	if p := m.GetProgress().GetPool(); p != nil { // its specification may be large
		m.GetProgress().Pool = &pb.Pool{
			Name: p.Name, Desired: p.Desired, Serving: p.Serving, Starting: p.Starting, Leaving: p.Leaving, Stopped: p.Stopped,
		}
	}
	step.Result, err = protojson.Marshal(m)
	return step, err
}

// store writes a record's new results. It returns inventory.ErrConflict if another tracker was first. A change that has ended moves to a
// key that expires, and that mirrors do not hold.
func (s *Service) store(ctx context.Context, st *inventory.State, r record) (err error) {
	if st.Err != nil || st.Meta == nil { // an outdated state decides nothing
		return inventory.ErrUnavailable
	}
	next := *r.Operation
	if next.Steps, err = change.Encode(r.steps); err != nil {
		return err
	}
	guard, put := inventory.Put(s.Store.Keys, &next)
	tx := inventory.Txn{Guards: []inventory.Guard{guard, {Key: s.Store.Keys.Meta(), Mod: st.Meta.Mod}}, Ops: []inventory.Op{put}}

	lease := s.Store.NewLease(resultLife)
	defer lease.Release()
	if r.hasEnded() {
		if err := lease.Grant(ctx); err != nil {
			return err
		}
		tx.Ops = []inventory.Op{{Key: put.Key, Delete: true}, {Key: s.Store.Keys.OperationResult(r.ID), Value: put.Value, Lease: lease.ID}}
	}
	if _, err = s.Store.Commit(ctx, tx); !errors.Is(err, inventory.ErrConflict) {
		lease.Keep() // the commit may have succeeded
	}
	return err
}

// cluster implements change.Cluster for one state.
type cluster struct {
	s  *Service
	st *inventory.State
}

func (c cluster) Pool(id string) (*pb.Pool, error) {
	p, err := c.s.Store.FindPool(c.st, id, "")
	if err != nil {
		return nil, err
	}
	return c.s.Views.FullPool(c.st, p, false), nil
}

func (c cluster) Settings() (*pb.Settings, error) {
	return api.SettingsToProto(c.st.Meta, c.st.Settings, false), nil
}
