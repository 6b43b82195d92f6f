package node

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestSecondRestoreIsMarked: a copy that was made soon after a restore has the time of that one. Lists since then say nothing of the droplets
// that were created just before this one.
func TestSecondRestoreIsMarked(t *testing.T) {
	now, keys := time.Date(2026, 3, 2, 8, 0, 0, 0, time.UTC), inventory.KeysOf("test")
	state := inventory.NewState()
	state.Meta, state.Floor = &inventory.Meta{}, map[string]int64{"web": 15}
	pool := &inventory.Pool{NextOrdinal: 7, RestoredAt: now.Add(-time.Hour)}
	pool.Name, pool.HostnamePrefix = "web", "web"
	state.Pools.Set("web", pool)
	r := &Registrar{o: RegistrarOptions{Keys: keys, Now: func() time.Time { return now }}}
	var got, want inventory.Txn
	r.raiseOrdinals(state, &got)
	pool.NextOrdinal, pool.RestoredAt = 15, now
	want.Add(inventory.Put(keys, pool))
	if len(got.Ops) != 1 || string(got.Ops[0].Value) != string(want.Ops[0].Value) {
		t.Errorf("the node writes %+v, want %s", got.Ops, want.Ops[0].Value)
	}
}
