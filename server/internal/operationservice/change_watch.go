package operationservice

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// changeWatch is one client's view of a change. It reports only results that are stored.
type changeWatch struct {
	*tracker
	id      string
	step    int // the only one to watch, from 1; zero for all
	hasSent bool
}

// changeOperation returns the operation whose name has text after "changes.".
func (s *Service) changeOperation(ctx context.Context, text string) (operation, error) {
	id, number, hasStep := strings.Cut(text, ".")
	number, isAgain := strings.CutSuffix(number, "."+change.Again)
	step, _ := strconv.Atoi(number)
	if inventory.ValidName(id) != nil || (hasStep && step < 1) {
		return nil, changeNotFound(text)
	}
	w := &changeWatch{tracker: s.newTracker(), id: id, step: step}
	if isAgain {
		return w.again(ctx, change.OperationName(text))
	}
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		a, err := w.look(ctx, st, now)
		if err != nil {
			return nil, a.next, err
		}
		m, err := w.message(a)
		if m != nil {
			m.Name = change.OperationName(text)
		}
		return m, a.next, err
	}, nil
}

// look returns the stored record, after adding the results that a state gives.
func (w *changeWatch) look(ctx context.Context, st *inventory.State, now time.Time) (a advance, err error) {
	stored, err := w.find(ctx, st)
	if err != nil {
		return a, err
	}
	if !mayWatch(ctx, stored) {
		return a, changeNotFound(w.id)
	}
	if st.Operations.Get(w.id) == nil { // it has ended, or the state is from before it
		a.record, err = decodeRecord(stored)
		return a, err
	}

	if a, err = w.evaluate(st, stored, now); err != nil || !a.isNew {
		return a, err
	}
	if err = w.s.store(ctx, st, a.record); errors.Is(err, inventory.ErrConflict) { // the mirror is about to show the other result
		return advance{record: w.stored}, nil
	}
	return a, err
}

func (w *changeWatch) find(ctx context.Context, st *inventory.State) (*inventory.Operation, error) {
	if w.id == change.None {
		return &inventory.Operation{ID: w.id, Steps: json.RawMessage("[]")}, nil
	}
	if stored := st.Operations.Get(w.id); stored != nil {
		return stored, nil
	}
	keys := w.s.Store.Keys
	for _, key := range []string{keys.Operation(w.id), keys.OperationResult(w.id)} { // in the order in which it moves
		kv, err := w.s.Store.Get(ctx, key)
		if err != nil {
			return nil, err
		}
		if kv.Mod != 0 {
			stored := new(inventory.Operation)
			return stored, json.Unmarshal(kv.Value, stored)
		}
	}
	return nil, changeNotFound(w.id)
}

// StoredSuccess returns the last message of the change with an operation's name, or nil unless it is known to have succeeded.
func (s *Service) StoredSuccess(ctx context.Context, name string) *pb.Operation {
	id, isChange := strings.CutPrefix(name, change.OperationName(""))
	if !isChange {
		return nil
	}
	kv, err := s.Store.Get(ctx, s.Store.Keys.OperationResult(id))
	stored := new(inventory.Operation)
	if err != nil || json.Unmarshal(kv.Value, stored) != nil {
		return nil
	}
	r, err := decodeRecord(stored)
	if err != nil || r.succeeded() < len(r.steps) {
		return nil
	}
	return summarize(r.steps)
}

// mayWatch reports whether the caller may see every pool of a change. One without pools is about the whole cluster.
func mayWatch(ctx context.Context, o *inventory.Operation) bool {
	caller := auth.FromContext(ctx)
	if len(caller.Pools) == 0 || o.ID == change.None {
		return true
	}
	return len(o.Pools) > 0 && !slices.ContainsFunc(o.Pools, func(pool string) bool { return !caller.Covers(pool) })
}

// message returns what to send, which is nil if there is no news, and the error of a change that has failed.
func (w *changeWatch) message(a advance) (m *pb.Operation, err error) {
	isLast := true
	switch succeeded := a.succeeded(); {
	case w.step > max(1, len(a.steps)): // the first step is how a client learns that there are none
		return nil, changeNotFound(fmt.Sprintf("%s.%d", w.id, w.step))
	case w.step > 0 && w.step <= succeeded:
		m = resultOf(a.steps[w.step-1])
	case succeeded == len(a.steps):
		m = summarize(a.steps)
	case a.hasEnded():
		m = resultOf(a.steps[succeeded])
		err = a.steps[succeeded].Error
	case a.current == nil && w.hasSent:
		return nil, nil
	default:
		m = cmp.Or(a.current, &pb.Operation{State: pb.Operation_STATE_RUNNING})
		isLast = false
	}

	if w.step > 0 && (isLast || !w.hasSent) {
		for _, step := range a.steps {
			described := step.Proto()
			described.Result = resultOf(step)
			m.Steps = append(m.Steps, described)
		}
	}
	w.hasSent = true
	return m, err
}

// resultOf returns the last message of a step, or nil if it has not ended.
func resultOf(step change.Step) *pb.Operation {
	if step.Result == nil {
		return nil
	}
	m := new(pb.Operation)
	_ = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(step.Result, m) // it only describes the result, which is in Error
	if step.Error == nil {
		m.State = pb.Operation_STATE_SUCCEEDED
	}
	return m
}

// summarize returns the last message of a change that has succeeded: that of the step which explains its outcome.
func summarize(steps []change.Step) *pb.Operation {
	summary := &pb.Operation{State: pb.Operation_STATE_SUCCEEDED, Outcome: api.OutcomeComplete}
	judged := map[string]bool{}
	for _, step := range slices.Backward(steps) {
		if step.Kind.FollowsRollout() {
			if judged[step.Subject] { // a pool that grew from zero has since tried the release
				continue
			}
			judged[step.Subject] = true
		}
		m := resultOf(step)
		if step.Defers {
			m.Message = step.Subject
		}
		isWeaker := weakest(m.Outcome, summary.Outcome) != summary.Outcome
		saysMore := m.Outcome == summary.Outcome && summary.Message == ""
		if isWeaker || saysMore {
			summary = m
		}
	}
	summary.Evidence = evidenceOf(steps)
	return summary
}

// evidenceOf returns the last evidence that the steps have about each pool.
func evidenceOf(steps []change.Step) (all []*pb.Evidence) {
	for _, step := range steps {
		all = change.MergeEvidence(all, resultOf(step).GetEvidence())
	}
	return all
}
