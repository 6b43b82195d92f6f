package txn

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// Request is the record of a request id. Its Mod is when the mutation was put on record.
type Request[A any] struct {
	Target string `json:"target"`
	// Identity is who made the request. It is empty in records of earlier versions, which count for everybody.
	Identity string    `json:"identity,omitempty"`
	Node     string    `json:"node"`
	Time     time.Time `json:"time"`
	// Pools that the request was about, by name, and when each was created: one that was
	// deleted and made again is another.
	Pools  map[string]time.Time `json:"pools,omitempty"`
	Answer A                    `json:"answer"`
}

// poolsOf returns the pools whose records a transaction depends on.
func poolsOf(st *inventory.State, guards []inventory.Guard) map[string]time.Time {
	pools := map[string]time.Time{}
	for _, g := range guards {
		if kind, names := inventory.ParseKey(g.Key); kind == inventory.PoolKind && st.Pools.Get(names[0]) != nil {
			pools[names[0]] = st.Pools.Get(names[0]).Created
		}
	}
	return pools
}

// RecreatedPool returns the first pool that is not the one of that time any more, or "".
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

// RequestHead is what a request's record has whatever its answer.
type RequestHead struct {
	Target, Identity string
	Pools            map[string]time.Time
}

// FindRequest returns the record of a request id of this caller, whose Mod is zero if there is none. The first caller of an id has it at
// the id's own key, where nodes of earlier versions look too; others have keys of their own.
func (s *Store) FindRequest(ctx context.Context, id string) (kv inventory.KV, head RequestHead, err error) {
	caller := auth.FromContext(ctx).Name
	sum := sha256.Sum256([]byte(caller))
	for _, key := range []string{s.Keys.Request(id), s.Keys.Request(id + "~" + hex.EncodeToString(sum[:8]))} {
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

// storedOutcome finds the answer that a request id got before. If there is none, free is the key for its record.
func storedOutcome[A any](ctx context.Context, s *Store, m Mutation) (o Outcome[A], free string, err error) {
	kv, head, err := s.FindRequest(ctx, m.RequestID)
	if err != nil || kv.Mod == 0 {
		return o, kv.Key, err
	}
	// Somebody who may not see the pools of the first request gets neither its answer nor its words.
	identity := auth.FromContext(ctx)
	for pool := range head.Pools {
		if !identity.Covers(pool) {
			return o, "", requestIDReused(m.RequestID, "in another pool")
		}
	}
	if head.Target != m.Target {
		return o, "", requestIDReused(m.RequestID, head.Target)
	}
	if pool, err := s.RecreatedPool(ctx, head.Pools); err != nil {
		return o, "", err
	} else if pool != "" {
		return o, "", requestIDReused(m.RequestID, head.Target+", in pool "+pool+", which has since been deleted")
	}
	var first Request[A]
	if err := json.Unmarshal(kv.Value, &first); err != nil {
		return o, "", fmt.Errorf("%s: %w", kv.Key, err)
	}
	return Outcome[A]{first.Answer, kv.Mod}, "", nil
}

// ProtoResult is a message that is kept in a request's record.
type ProtoResult[T any, M interface {
	*T
	proto.Message
}] struct{ Message M }

func (r ProtoResult[T, M]) MarshalJSON() ([]byte, error) { return protojson.Marshal(r.Message) }

func (r *ProtoResult[T, M]) UnmarshalJSON(b []byte) error {
	r.Message = new(T)
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, r.Message)
}
