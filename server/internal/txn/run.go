package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

const (
	// A change is decided anew this often when others get in between.
	maxTries = 40
	// requestLife is how long a request id counts once.
	requestLife = time.Hour
)

// mutation is one request to change something.
type mutation struct {
	requestID string // empty: none
	target    string // for people, and to compare with: "scale web desired=5"
	dry       bool   // validate_only
}

// decision is what a state makes of a mutation. A transaction with guards and no
// operations is committed too: it proves that nothing needs doing.
type decision[A any] struct {
	txn    inventory.Txn
	answer A // JSON; what a repeated request gets
	event  *inventory.Event
	events []*inventory.Event // more of them; nil is none
	// replaces says that the transaction may replace records that cannot be read.
	replaces bool
}

// outcome is the answer, and the revision at which the mutation was on record (zero
// if it was dry).
type outcome[A any] struct {
	answer   A
	revision inventory.Revision
}

// change puts a mutation on record: decide makes a guarded transaction of the newest
// state, and is asked again on a newer one when others got in between. An error
// of decide counts only if the state was no older than the request.
func change[A any](ctx context.Context, s *Server, m mutation, decide func(*inventory.State) (decision[A], error)) (outcome[A], error) {
	var none outcome[A]
	if m.requestID != "" && !requestIDPattern.MatchString(m.requestID) {
		return none, api.Invalid("request_id", m.requestID, `must be 1 to 64 letters, digits, "-", "_" and ".", such as a UUID`)
	}
	remember := m.requestID != "" && !m.dry
	lease := leased{s: s, life: requestLife}
	defer lease.drop()
	for try := range maxTries {
		st := s.mirror.State()
		fresh := try > 0 || st.Err != nil || !st.Listed
		if fresh {
			if try > 1 {
				if err := rest(ctx, time.Duration(rand.Int64N(int64(5*time.Millisecond)*int64(min(try, 10))))); err != nil {
					return none, err
				}
			}
			var err error
			if st, err = s.catchUp(ctx); err != nil {
				return none, err
			}
		}
		key := ""
		if remember {
			first, free, err := recall[A](ctx, s, m)
			if free == "" || err != nil {
				return first, err
			}
			key = free
		}
		d, err := decide(st)
		if err == nil && !d.replaces {
			err = cmp.Or(readableAll(st, d.txn.Guards), knownToAll(st, d.txn.Ops))
		}
		switch {
		case err != nil && fresh:
			return none, err
		case err != nil:
			continue
		case m.dry:
			return outcome[A]{answer: d.answer}, nil
		}
		// A store that the inventory left takes no mutation, however late this node learns of that.
		if _, bad := st.Unreadable[s.keys.Meta()]; st.Meta != nil && !bad {
			d.txn.Guards = append(d.txn.Guards, inventory.Guard{Key: s.keys.Meta(), Mod: st.Meta.Mod})
		}
		if remember {
			if err := lease.grant(ctx); err != nil {
				return none, err
			}
			value, err := json.Marshal(request[A]{Target: m.target, Identity: auth.FromContext(ctx).Name, Node: s.node, Time: time.Now().UTC(),
				Pools: poolsOf(st, d.txn.Guards), Answer: d.answer})
			if err != nil {
				return none, fmt.Errorf("encoding the request's record: %w", err)
			}
			d.txn.Add(inventory.Guard{Key: key}, inventory.Op{Key: key, Value: value, Lease: lease.id})
		}
		changes := s.signChanges(ctx, st, d.txn.Ops)
		rev, err := s.commit(ctx, d.txn)
		switch {
		case err == nil:
			lease.keep()
			callOf(ctx).changed(changes)
			for _, event := range append(d.events, d.event) {
				if event != nil && len(d.txn.Ops) > 0 {
					event.Node = cmp.Or(event.Node, s.node)
					s.recordEvent(ctx, *event)
				}
			}
			s.seen(ctx, rev)
			return outcome[A]{d.answer, rev}, nil
		case errors.Is(err, inventory.ErrConflict):
		case errors.Is(err, inventory.ErrLeaseLost):
			lease.keep() // it is gone
		default:
			lease.keep() // the record that hangs on it may be there
			return none, uncommitted(err, m.requestID)
		}
	}
	return none, fmt.Errorf("%s: %w", m.target, inventory.ErrConflict)
}

// readableAll refuses a change to what was set aside: no guard on its last good
// version can hold.
func readableAll(st *inventory.State, guards []inventory.Guard) error {
	for _, g := range guards {
		if why, bad := st.Unreadable[g.Key]; bad {
			return unreadable(g.Key, why)
		}
	}
	return nil
}

// seen waits until this node's copy has a change that is on record, so that who
// asks next sees it. The change stands whether or not that takes too long.
func (s *Server) seen(ctx context.Context, rev inventory.Revision) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, _ = s.mirror.WaitRevision(ctx, rev)
}

// catchUp returns a state that is no older than this call.
func (s *Server) catchUp(ctx context.Context) (*inventory.State, error) {
	before := s.mirror.State()
	var meta inventory.KV
	var now inventory.Revision
	err := s.call(ctx, func(ctx context.Context) error {
		l, err := s.store.List(ctx, s.keys.Meta())
		if now = l.Revision; err == nil && len(l.KVs) > 0 && l.KVs[0].Key == s.keys.Meta() {
			meta = l.KVs[0]
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, s.callTimeout)
	defer cancel()
	if inventory.Untrusted(before.Err) {
		if err := s.fixed(waitCtx, before, meta); err != nil {
			return nil, err
		}
	}
	st, err := s.mirror.WaitRevision(waitCtx, now)
	if err != nil && ctx.Err() == nil {
		return nil, behind(err)
	}
	return st, err
}

// fixed waits for the mirror to trust the store again if the meta record says
// that it may: the store was fixed a moment ago.
func (s *Server) fixed(ctx context.Context, before *inventory.State, kv inventory.KV) error {
	var meta *inventory.Meta
	if kv.Mod != 0 {
		meta, _ = inventory.Decode[inventory.Meta](s.keys, kv)
	}
	if inventory.Foreign(before.Meta, meta) != nil {
		return untrusted(before.Err)
	}
	wake, cancel := s.mirror.Subscribe()
	defer cancel()
	for inventory.Untrusted(s.mirror.State().Err) {
		select {
		case <-wake:
		case <-ctx.Done():
			return untrusted(before.Err)
		}
	}
	return nil
}

func (s *Server) commit(ctx context.Context, txn inventory.Txn) (rev inventory.Revision, err error) {
	err = s.call(ctx, func(ctx context.Context) (err error) {
		rev, err = s.store.Commit(ctx, txn)
		return err
	})
	return rev, err
}

func (s *Server) get(ctx context.Context, key string) (kv inventory.KV, err error) {
	err = s.call(ctx, func(ctx context.Context) (err error) {
		kv, err = inventory.Get(ctx, s.store, key)
		return err
	})
	return kv, err
}

// call bounds a call to the store. A bound of ours that passes is ErrUnavailable,
// the end of the caller's own context is not.
func (s *Server) call(ctx context.Context, do func(context.Context) error) error {
	callCtx, cancel := context.WithTimeout(ctx, s.callTimeout)
	defer cancel()
	err := do(callCtx)
	if err != nil && ctx.Err() == nil && callCtx.Err() != nil {
		return fmt.Errorf("%w: %w", inventory.ErrUnavailable, err)
	}
	return err
}

var requestIDPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// request is the record of a request id. Its Mod is when the mutation was put on record.
type request[A any] struct {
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

// remade returns the first pool that is not the one of that time any more, or "".
func (s *Server) remade(ctx context.Context, pools map[string]time.Time) (string, error) {
	for _, name := range sortedKeys(pools) {
		kv, err := s.get(ctx, s.keys.Pool(name))
		if err != nil {
			return "", err
		}
		if p, err := inventory.Decode[inventory.Pool](s.keys, kv); kv.Mod == 0 || err == nil && !p.Created.Equal(pools[name]) {
			return name, nil
		}
	}
	return "", nil
}

// requestHead is what a request's record has whatever its answer.
type requestHead struct {
	Target, Identity string
	Pools            map[string]time.Time
}

// requestRecord returns the record of a request id of this caller, whose Mod is zero if there is none. The first caller of an id has it at
// the id's own key, where nodes of earlier versions look too; others have keys of their own.
func (s *Server) requestRecord(ctx context.Context, id string) (kv inventory.KV, head requestHead, err error) {
	caller := auth.FromContext(ctx).Name
	sum := sha256.Sum256([]byte(caller))
	for _, key := range []string{s.keys.Request(id), s.keys.Request(id + "~" + hex.EncodeToString(sum[:8]))} {
		head = requestHead{}
		if kv, err = s.get(ctx, key); err != nil || kv.Mod == 0 {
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

// recall finds the answer that a request id got before. If there is none, free is the key for its record.
func recall[A any](ctx context.Context, s *Server, m mutation) (o outcome[A], free string, err error) {
	kv, head, err := s.requestRecord(ctx, m.requestID)
	if err != nil || kv.Mod == 0 {
		return o, kv.Key, err
	}
	// Somebody who may not see the pools of the first request gets neither its answer nor its words.
	identity := auth.FromContext(ctx)
	for pool := range head.Pools {
		if !identity.Covers(pool) {
			return o, "", requestIDReused(m.requestID, "in another pool")
		}
	}
	if head.Target != m.target {
		return o, "", requestIDReused(m.requestID, head.Target)
	}
	if pool, err := s.remade(ctx, head.Pools); err != nil {
		return o, "", err
	} else if pool != "" {
		return o, "", requestIDReused(m.requestID, head.Target+", in pool "+pool+", which has since been deleted")
	}
	var first request[A]
	if err := json.Unmarshal(kv.Value, &first); err != nil {
		return o, "", fmt.Errorf("%s: %w", kv.Key, err)
	}
	return outcome[A]{first.Answer, kv.Mod}, "", nil
}

// leased is the lease of a record that a change writes, revoked unless it came
// to be used.
type leased struct {
	s    *Server
	life time.Duration
	id   inventory.LeaseID
}

func (l *leased) grant(ctx context.Context) error {
	if l.id != 0 {
		return nil
	}
	return l.s.call(ctx, func(ctx context.Context) (err error) {
		l.id, err = l.s.leaser.Grant(ctx, l.life)
		return err
	})
}

func (l *leased) keep() { l.id = 0 }

// drop gives a lease back. It would end by itself within the hour.
func (l *leased) drop() {
	if l.id == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := l.s.leaser.Revoke(ctx, l.id); err != nil {
		l.s.logger.Debug("cannot revoke a lease", "error", err)
	}
}

func rest(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
