package txn

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// Request is the stored result of a request ID. Its revision is that of the mutation.
type Request[A any] struct {
	Target string `json:"target"`
	// Content is a keyed hash of the request. If it is empty, as in earlier versions' records, only Target is compared.
	Content string `json:"content,omitempty"`
	// Identity is the caller. It is empty in earlier versions' records, which match any caller.
	Identity string    `json:"identity,omitempty"`
	Node     string    `json:"node"`
	Time     time.Time `json:"time"`
	// Pools has the creation times of the affected pools, to detect one that was deleted and created again.
	Pools  map[string]time.Time `json:"pools,omitempty"`
	Answer A                    `json:"answer"`
	// Operation is the name that the request returned, if any.
	Operation string `json:"operation,omitempty"`
}

// encodeRequest returns the record of a request that a transaction carries out.
func (s *Store) encodeRequest(ctx context.Context, st *inventory.State, m Mutation, tx inventory.Txn, answer any, operation string) (
	[]byte, error,
) {
	return json.Marshal(Request[result[any]]{
		Target: m.Target, Content: st.Meta.HashSecret(m.content), Identity: auth.FromContext(ctx).Name,
		Node: s.Node, Time: time.Now().UTC(), Pools: poolsOf(ctx, st, tx), Answer: result[any]{answer}, Operation: operation,
	})
}

// poolsOf returns the caller's pools whose records a transaction depends on and does not delete.
func poolsOf(ctx context.Context, st *inventory.State, tx inventory.Txn) map[string]time.Time {
	identity := auth.FromContext(ctx)
	pools := map[string]time.Time{}
	for _, g := range tx.Guards {
		kind, names := inventory.ParseKey(g.Key)
		if kind != inventory.PoolKind || !identity.Covers(names[0]) {
			continue
		}
		isDeleted := slices.ContainsFunc(tx.Ops, func(op inventory.Op) bool { return op.Delete && op.Key == g.Key })
		if p := st.Pools.Get(names[0]); p != nil && !isDeleted {
			pools[p.Name] = p.Created
		}
	}
	return pools
}

// RecreatedPool returns the first pool that has since been deleted or recreated, or "".
func (s *Store) RecreatedPool(ctx context.Context, pools map[string]time.Time) (string, error) {
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		kv, err := s.Get(ctx, s.Keys.Pool(name))
		if err != nil {
			return "", err
		}
		if p, err := inventory.Decode[inventory.Pool](s.Keys, kv); kv.Mod == 0 || err == nil && !p.Created.Equal(pools[name]) {
			return name, nil
		}
	}
	return "", nil
}

// RequestHead is the part of a Request that does not depend on its result type.
type RequestHead struct {
	Target, Content, Identity string
	Pools                     map[string]time.Time
}

// FindRequest returns the caller's record for a request ID. Mod is zero if there is none. The first caller to use an ID gets the plain
// key, which earlier versions read too, and other callers get a suffix.
func (s *Store) FindRequest(ctx context.Context, id string) (kv inventory.KV, head RequestHead, err error) {
	caller := auth.FromContext(ctx).Name
	for _, key := range []string{s.Keys.Request(id), s.Keys.Request(id + "~" + hexid.ShortSum(caller, 8))} {
		head = RequestHead{}
		if kv, err = s.Get(ctx, key); err != nil || kv.Mod == 0 {
			return kv, head, err
		}
		if err := json.Unmarshal(kv.Value, &head); err != nil {
			return kv, head, fmt.Errorf("%s: %w", kv.Key, err)
		}
		if head.Identity == "" || head.Identity == caller {
			break
		}
	}
	return kv, head, nil
}

// Replay returns the stored outcome of a mutation. IsReplay is false if there is none. Run does this itself, so Replay is for methods
// that validate or act before their transaction. They must read their state first: a later one could include the change.
func Replay[A any](ctx context.Context, s *Store, m Mutation) (Outcome[A], error) {
	if err := m.checkID(); err != nil || !m.isRemembered() {
		return Outcome[A]{}, err
	}
	first, _, err := storedOutcome[A](ctx, s, m)
	return first, err
}

// storedOutcome returns the earlier result of a request ID. If there is none, free is the key for its record.
func storedOutcome[A any](ctx context.Context, s *Store, m Mutation) (o Outcome[A], free string, err error) {
	kv, head, err := s.FindRequest(ctx, m.RequestID+m.step)
	if err != nil || kv.Mod == 0 {
		return o, kv.Key, err
	}
	// A caller who may not see the first request's pools gets neither its result nor its description.
	identity := auth.FromContext(ctx)
	for pool := range head.Pools {
		if !identity.Covers(pool) {
			return o, "", requestIDReused(m.RequestID, "in another pool")
		}
	}
	if head.Target != m.Target {
		return o, "", requestIDReused(m.RequestID, head.Target)
	}
	if head.Content != "" && head.Content != s.Mirror.State().Meta.HashSecret(m.content) {
		return o, "", requestIDReused(m.RequestID, head.Target+", with other content")
	}
	if pool, err := s.RecreatedPool(ctx, head.Pools); err != nil {
		return o, "", err
	} else if pool != "" {
		return o, "", requestIDReused(m.RequestID, head.Target+", in pool "+pool+", which has since been deleted")
	}
	var first Request[result[A]]
	if err := json.Unmarshal(kv.Value, &first); err != nil {
		return o, "", fmt.Errorf("%s: %w", kv.Key, err)
	}
	return Outcome[A]{Result: first.Answer.value, Revision: kv.Mod, IsReplay: true, Operation: first.Operation}, "", nil
}

// result stores a protobuf message in its own JSON mapping, and any other value as encoding/json does.
type result[A any] struct{ value A }

// MarshalJSON implements json.Marshaler.
func (r result[A]) MarshalJSON() ([]byte, error) {
	if m, ok := any(r.value).(proto.Message); ok && m.ProtoReflect().IsValid() {
		return protojson.MarshalOptions{UseProtoNames: true}.Marshal(m) // earlier versions read RunJob's result by these names
	}
	return json.Marshal(r.value)
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *result[A]) UnmarshalJSON(data []byte) error {
	m, isMessage := any(r.value).(proto.Message)
	if !isMessage || string(data) == "null" {
		return json.Unmarshal(data, &r.value)
	}
	m = m.ProtoReflect().New().Interface()
	r.value = m.(A)
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, m)
}
