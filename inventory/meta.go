package inventory

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/hexid"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// ErrWiped means that the store does not hold the cluster that it held before: its meta
// record is gone or has another uid. A mirror keeps what it has, and waits for
// the cluster to come back.
var ErrWiped = errors.New("the store no longer holds this cluster: it was wiped, or is a different store")

// ErrSchema means that a newer doproxy wrote the records in a form that this one does not
// know. A mirror keeps what it has.
var ErrSchema = errors.New("the inventory was written by a newer doproxy")

// Untrusted says that a mirror's error is about what the store holds, not about
// reaching it.
func Untrusted(err error) bool {
	return errors.Is(err, ErrWiped) || errors.Is(err, ErrSchema) || errors.Is(err, ErrMoved)
}

// ErrMoved means that the inventory is in another store, or on its way, and what is here is
// not to be acted upon.
var ErrMoved = errors.New("the inventory is not in this store")

// movedError is an ErrMoved with words of its own.
type movedError struct{ text string }

func (e movedError) Error() string        { return e.text }
func (e movedError) Is(target error) bool { return target == ErrMoved }

var errArriving error = movedError{"the migration into this store is incomplete: keep the previous `store` in doproxy.yml, and run " +
	"`doproxy store migrate` again until it completes"}

// Foreign says why records beside the meta record now are not to be acted upon by
// who knows the cluster by the one before. Either may be nil.
func Foreign(before, now *Meta) error {
	switch {
	case before != nil && (now == nil || now.UID != before.UID && !now.replaces(before)):
		return ErrWiped
	case now != nil && now.Moved != nil:
		return now.moved()
	case now != nil && now.Schema > Schema:
		return fmt.Errorf("%w: it has schema %d and this version supports %d: install a newer doproxy on this node",
			ErrSchema, now.Schema, Schema)
	}
	return nil
}

// EnsureMeta reads the cluster's own record, or writes it where there is none.
// It refuses records of a schema newer than this program's. Whoever knows the
// cluster from before must compare the UID: a store that was wiped gets a new
// one here.
func EnsureMeta(ctx context.Context, store Store, keys Keys) (Meta, error) {
	for {
		kv, err := Get(ctx, store, keys.Meta())
		if err != nil {
			return Meta{}, err
		}
		if kv.Mod != 0 {
			m, err := Decode[Meta](keys, kv)
			if err != nil {
				return Meta{}, err
			}
			if m.Moved != nil {
				return Meta{}, m.moved()
			}
			if m.Schema > Schema {
				return Meta{}, fmt.Errorf("%s: the inventory has schema %d and this doproxy supports %d: install a newer doproxy on this node",
					kv.Key, m.Schema, Schema)
			}
			return *m, nil
		}
		if marker, err := Get(ctx, store, keys.Migration()); err != nil || marker.Mod != 0 {
			return Meta{}, cmp.Or(err, errArriving)
		}
		m := NewMeta(newUID(), time.Now().UTC().Truncate(time.Second))
		var txn Txn
		txn.Add(Put(keys, &m))
		txn.Guards = append(txn.Guards, Guard{Key: keys.Migration()})
		if rev, err := store.Commit(ctx, txn); err == nil {
			m.Mod = rev
			return m, nil
		} else if !errors.Is(err, ErrConflict) {
			return Meta{}, err
		}
	}
}

// NewMeta returns the meta record of a new or rebuilt cluster.
func NewMeta(uid string, created time.Time) Meta {
	return Meta{UID: uid, Schema: Schema, Created: created, HashKey: NewHashKey(), HasRoles: true, ModernCiphers: true, AbortsOnClose: true}
}

// movedSchema is added to the schema of an inventory that moved.
const movedSchema = 1_000_000

// PutMoved marks the cluster's record, as read, as moved to another store; or, with
// nil, as back.
func PutMoved(keys Keys, m Meta, to *Move) (Guard, Op) {
	if m.Moved != nil {
		m.Moved, m.Schema = nil, m.Schema-movedSchema
	}
	if to != nil {
		move := *to
		move.At = timing.Stamp(move.At)
		m.Moved, m.Schema = &move, m.Schema+movedSchema
	}
	return Put(keys, &m)
}

func (m *Meta) moved() error {
	to, at := m.Moved.To, m.Moved.At.Format(time.DateTime)
	if m.Moved.Pending {
		return movedError{fmt.Sprintf("the inventory is read-only during its migration to %s, started at %s: if that was interrupted, "+
			"continue with `doproxy store migrate --from %s --to %[1]s`, or add --abort to cancel it", to, at,
			m.Moved.From)}
	}
	return movedError{fmt.Sprintf("the inventory moved to %s at %s: set `store: %[1]s` in doproxy.yml and restart the agent", to, at)}
}

// EnsureHashKey gives the cluster a key for its hashes if it has none, being older than that. m is its record as it was read.
// The revision is that of the record now.
func EnsureHashKey(ctx context.Context, store Store, keys Keys, m *Meta) (Revision, error) {
	if m.HashKey != "" {
		return m.Mod, nil
	}
	next := *m
	next.HashKey = NewHashKey()
	var txn Txn
	txn.Add(Put(keys, &next))
	return store.Commit(ctx, txn)
}

// NewHashKey returns a random Meta.HashKey.
func NewHashKey() string {
	return hexid.Random(32)
}

// ownHashKey is for hashes of a node that does not know its cluster's key: they are equal to no others.
var ownHashKey = sync.OnceValue(NewHashKey)

// HashSecret returns what stands for a secret text where secrets are not shown: "sha256:" and an HMAC-SHA256 in hex, or ""
// for "". The same text has the same hash on all nodes. Who lacks the cluster's key cannot find out by it whether a guess at
// the text is right. m may be nil.
func (m *Meta) HashSecret(text string) string {
	if text == "" {
		return ""
	}
	key := ""
	if m != nil {
		key = m.HashKey
	}
	mac := hmac.New(sha256.New, []byte(cmp.Or(key, ownHashKey())))
	chunk := make([]byte, min(len(text), 2048)) // user data is too large to copy for each hash
	for text != "" {
		n := copy(chunk, text)
		mac.Write(chunk[:n])
		text = text[n:]
	}
	return "sha256:" + hex.EncodeToString(mac.Sum(nil))
}

// newUID is short, since it is part of every droplet's tag.
func newUID() string {
	return hexid.Random(6)
}
