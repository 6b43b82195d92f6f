package inventory_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestRoom: a node takes no more pools and user data than it has room for, whoever
// wrote them, and every node takes the same: those that were there first. What is
// set aside comes when there is room.
func TestRoom(t *testing.T) {
	const most = inventory.MaxPools * 3 / 2
	early := newReader(t)
	for i := range most + 10 { // the youngest sorts first
		name := fmt.Sprintf("p%04d", 9999-i)
		early.write(t, opOf(inventory.Put(keys, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, HostnamePrefix: name, Max: 1}})))
	}
	last := fmt.Sprintf("p%04d", 9999-most+1)
	late := &reader{State: inventory.NewState(), store: early.store}
	late.list(t)
	for name, node := range map[string]*reader{"that followed": early, "that came later": late} {
		if node.Pools.Len() != most || node.Pools.Get(last) == nil || node.Pools.Get("p9999") == nil || len(node.Unreadable) != 10 {
			t.Errorf("the node %s has %d pools, and set %d aside", name, node.Pools.Len(), len(node.Unreadable))
		}
		var full *inventory.FullError
		if err := node.Room(keys, []inventory.Op{{Key: keys.Pool("new"), Value: []byte("{}")}}); !errors.As(err, &full) {
			t.Errorf("there is room for one more: %v", err)
		}
		if err := node.Room(keys, []inventory.Op{{Key: keys.Pool("p9999"), Value: []byte("{}")}}); err != nil {
			t.Errorf("a pool cannot be made smaller: %v", err)
		}
	}
	early.write(t, deleted(keys.Pool("p9999")))
	late.list(t)
	for _, node := range []*reader{early, late} {
		if len(node.Unreadable) != 9 || node.Pools.Len() != most || node.Pools.Get("p9999") != nil {
			t.Errorf("with room for one more there are %d pools, and %d are set aside", node.Pools.Len(), len(node.Unreadable))
		}
	}
}

func TestRoomCountsAllNewPools(t *testing.T) {
	node := newReader(t)
	node.write(t, opOf(inventory.Put(keys, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: 1}})))
	ops := []inventory.Op{{Key: keys.Pool("web"), Value: []byte("{}")}}
	for i := range inventory.MaxPools + 1 {
		ops = append(ops, inventory.Op{Key: keys.Pool(fmt.Sprint("p", i)), Value: []byte("{}")})
	}

	const want = "there would be 258 pools, and the limit is 256: add fewer pools, or delete unused ones"
	if got := fmt.Sprint(node.Room(keys, ops)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := node.Room(keys, ops[:inventory.MaxPools]); err != nil {
		t.Errorf("at the limit: got %v, want no error", err)
	}
}
