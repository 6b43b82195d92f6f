package agent

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
)

func TestSwitchoverFollowsPreviousStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys, previous := inventory.KeysOf("test"), inventorytest.NewMemory()
		_, moved := inventory.PutMoved(keys, inventory.Meta{UID: "0123456789ab", Schema: 1}, &inventory.Move{To: "raft", At: time.Now()})
		if _, err := previous.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{
			moved,
			inventory.Overwrite(keys, &inventory.Node{Name: "lb-1", HAProxy: "running"}, 0),
			inventory.Overwrite(keys, &inventory.Node{Name: "lb-2", HAProxy: "failed"}, 0),
		}}); err != nil {
			t.Fatal(err)
		}
		a := &agent{o: Options{Now: time.Now}, keys: keys, mirror: mirror.New(previous, keys, slog.New(slog.DiscardHandler))}
		go a.followPreviousStore(t.Context(), previous)

		st := inventory.NewState()
		st.Meta = &inventory.Meta{Mod: 5}
		st.Members.Set("lb-1", &inventory.Member{})
		st.Members.Set("lb-2", &inventory.Member{})
		expect := func(when string, want ...string) {
			time.Sleep(switchoverGrace + time.Second)
			if got := a.switchover.ServingNodes(st); !slices.Equal(got, want) {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
			if got := slices.Sorted(a.switchover.WithReports(st).Nodes.Keys()); !slices.Equal(got, want) {
				t.Errorf("%s: got the reports of %v, want %v", when, got, want)
			}
		}
		expect("after the migration", "lb-1")
		if got := a.switchover.WithReports(st).Nodes.Get("lb-1").Applied; got != st.Meta.Mod {
			t.Errorf("got the applied revision %d, want %d", got, st.Meta.Mod)
		}
		st.Pools.Set("web", &inventory.Pool{Mod: 6})
		expect("a pool has changed")
		st.Pools.Set("web", &inventory.Pool{Mod: 4})
		previous.Partition()
		expect("the previous store is down")
		previous.Heal()
		expect("it is back", "lb-1")
		time.Sleep(maxSwitchover)
		expect("the node was forgotten")
	})
}
