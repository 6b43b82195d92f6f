package agent

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
)

func TestRevocationsReachNodesInPreviousStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, previous, next := inventory.KeysOf("test"), inventorytest.NewMemory(), inventorytest.NewMemory()
		commit := func(store inventory.Store, ops ...inventory.Op) {
			if _, err := store.Commit(t.Context(), inventory.Txn{Ops: ops}); err != nil {
				t.Fatal(err)
			}
		}
		token := func(name, digit string) inventory.Op {
			return inventory.Overwrite(keys, &inventory.Token{Name: name, Hash: strings.Repeat(digit, 64), Role: inventory.RoleAdmin}, 0)
		}
		certificate := &inventory.Certificate{
			Serial: "ab", Name: "alice", Hash: strings.Repeat("c", 64), Role: inventory.RoleAdmin, Expires: time.Now().Add(time.Hour),
		}
		meta := inventory.Meta{UID: "0123456789ab", Schema: 1}
		records := []inventory.Op{
			inventory.Overwrite(keys, &meta, 0), inventory.Overwrite(keys, certificate, 0), token("kept", "a"), token("leaked", "b"),
		}
		commit(previous, records...)

		dir := t.TempDir()
		start := func() *agent {
			logger := slog.New(slog.DiscardHandler)
			return &agent{o: Options{Now: time.Now}, keys: keys, mirror: mirror.New(previous, keys, logger), revoked: loadRevocations(dir, logger)}
		}
		a := start()
		own := a.mirror
		go func() { _ = own.Run(t.Context()) }()
		expect := func(when string, want ...string) {
			time.Sleep(20 * time.Second)
			st := a.credentialState()
			if got := slices.AppendSeq(slices.Sorted(st.Tokens.Keys()), st.Certificates.Keys()); !slices.Equal(got, want) {
				t.Errorf("%s: got credentials %v, want %v", when, got, want)
			}
		}
		expect("before the migration", "kept", "leaked", "ab")

		_, moved := inventory.PutMoved(keys, meta, &inventory.Move{To: "raft", At: time.Now()})
		commit(previous, moved)
		time.Sleep(time.Second)
		go a.followSuccessor(t.Context(), next)
		expect("the copy is incomplete", "kept", "leaked", "ab")
		commit(next, token("kept", "a"))
		time.Sleep(20 * time.Second)
		commit(next, inventory.Op{Key: token("kept", "a").Key, Delete: true})
		expect("the incomplete copy is deleted", "kept", "leaked", "ab")
		commit(next, records...)
		expect("it is complete", "kept", "leaked", "ab")

		_, revoke := inventory.Delete(keys, certificate)
		commit(next, revoke, token("leaked", "d"), token("new", "e"))
		expect("one is revoked and one replaced", "kept")
		previous.Partition()
		next.Partition()
		expect("both stores are down", "kept")

		running := a
		saved := *a.mirror.State()
		saved.Listed = false
		saved.Err = nil
		a = start()
		a.mirror.Preset(&saved)
		expect("the agent restarts meanwhile", "kept")
		a = running

		previous.Heal()
		commit(previous, inventory.Overwrite(keys, &meta, 0), token("later", "f"))
		time.Sleep(20 * time.Second)
		if a.credentialState().Tokens.Get("later") == nil {
			t.Error("after an abort: got no token later, want it")
		}
	})
}
