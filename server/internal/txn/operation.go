package txn

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// Operation is what a change waits for. It is stored in the same transaction.
type Operation struct {
	Steps []change.Step
	// IsIncomplete means that a later transaction of the call has the steps. That one sets Name to what this one has returned.
	IsIncomplete bool
	Name         string
}

// Awaiting returns the operation that has some steps.
func Awaiting(steps ...change.Step) *Operation { return &Operation{Steps: steps} }

// AwaitingDroplets returns the operation of a create or delete request with a result.
func AwaitingDroplets(kind change.Kind, result any, pools ...string) (*Operation, error) {
	data, err := json.Marshal(result)
	return Awaiting(change.Step{Kind: kind, Pools: pools, Data: data}), err
}

// After returns the state that a transaction would leave.
func (s *Store) After(st *inventory.State, tx inventory.Txn) (*inventory.State, error) {
	batch := inventory.Batch{Revision: st.Revision + 1}
	for _, op := range tx.Ops {
		kv := inventory.KV{Key: op.Key, Value: op.Value, Mod: batch.Revision}
		batch.Changes = append(batch.Changes, inventory.Change{KV: kv, Deleted: op.Delete})
	}
	update, err := st.AfterBatch(s.Keys, batch)
	return update.State, err
}

// concludeEarlier gives earlier changes the results that they have without a transaction.
func (s *Store) concludeEarlier(ctx context.Context, st *inventory.State, tx inventory.Txn) {
	if s.ConcludeEarlier == nil || len(tx.Ops) == 0 {
		return
	}
	var pools []string
	for _, op := range tx.Ops {
		if kind, names := inventory.ParseKey(op.Key); kind == inventory.PoolKind || kind == inventory.RolloutKind {
			pools = append(pools, names[0])
		}
	}
	s.ConcludeEarlier(ctx, st, pools)
}

// prepareOperation returns the name of an operation, which may be nil, and the write of its record if it needs one.
func (s *Store) prepareOperation(ctx context.Context, st *inventory.State, o *Operation) (name string, record []inventory.Op, err error) {
	if o == nil {
		return "", nil, nil
	}
	name = cmp.Or(o.Name, change.OperationName(hexid.Random(10)))
	switch {
	case o.IsIncomplete:
		return name, nil, nil
	case len(o.Steps) == 0 && o.Name == "":
		return change.OperationName(change.None), nil, nil
	}

	stored := &inventory.Operation{
		ID: strings.TrimPrefix(name, change.OperationName("")), Node: s.Node, Created: timing.StampNow(),
		Scope: auth.FromContext(ctx).Pools, Pools: poolsOfSteps(ctx, st, o.Steps),
	}
	if stored.Steps, err = change.Encode(o.Steps); err != nil {
		return "", nil, fmt.Errorf("encoding the operation's record: %w", err)
	}
	return name, []inventory.Op{inventory.Overwrite(s.Keys, stored, 0)}, nil
}

func setOperation(result any, name string) {
	m, isMessage := result.(proto.Message)
	if !isMessage || name == "" {
		return
	}
	if field := m.ProtoReflect().Descriptor().Fields().ByName("operation"); field != nil {
		m.ProtoReflect().Set(field, protoreflect.ValueOfString(name))
	}
}

// poolsOfSteps returns the pools of some steps, and those of the caller's that their releases include.
func poolsOfSteps(ctx context.Context, st *inventory.State, steps []change.Step) []string {
	pools := map[string]bool{}
	sources := map[string]bool{}
	for _, step := range steps {
		for _, pool := range step.Pools {
			pools[pool] = true
		}
		if step.Pool != "" {
			pools[step.Pool] = true
			sources[step.Pool] = sources[step.Pool] || step.MayFollowRelease()
		}
	}
	caller := auth.FromContext(ctx)
	for p := range st.Pools.Values() {
		if sources[p.Template.Source()] && caller.Covers(p.Name) {
			pools[p.Name] = true
		}
	}
	return slices.Sorted(maps.Keys(pools))
}
