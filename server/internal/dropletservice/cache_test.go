package dropletservice

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/server/internal/view"
)

// TestDropletViewOfManyNodes: a report that says nothing new of droplets changes no message, and droplets that all nodes find up share
// what is said of that.
func TestDropletViewOfManyNodes(t *testing.T) {
	keys := inventory.KeysOf("test")
	listing := inventory.Listing{Revision: 1}
	meta := inventory.Overwrite(keys, &inventory.Meta{UID: "u", Schema: inventory.Schema}, 0)
	for _, op := range append(inventorytest.Large(keys, inventorytest.Size{Pools: 2, Droplets: 20, Nodes: 100}), meta) {
		listing.KVs = append(listing.KVs, inventory.KV{Key: op.Key, Value: op.Value, Mod: 1})
	}
	next, err := inventory.NewState().AfterListing(keys, listing)
	if err != nil {
		t.Fatal(err)
	}
	report := func(n inventory.Node) {
		t.Helper()
		op := inventory.Overwrite(keys, &n, 0)
		revision := next.State.Revision + 1
		change := inventory.Change{KV: inventory.KV{Key: op.Key, Value: op.Value, Mod: revision}}
		if next, err = next.State.AfterBatch(keys, inventory.Batch{Revision: revision, Changes: []inventory.Change{change}}); err != nil {
			t.Fatal(err)
		}
	}
	views, isOutdated := new(dropletViews), new(view.Builder).IsOutdated
	first := views.of(next.State, isOutdated)
	for _, m := range first.sorted {
		if len(m.Health) != 100 || m.NodesServing != 100 || &m.Health[0] != &first.sorted[0].Health[0] {
			t.Fatalf("%s has a health of its own: %d nodes, and serves on %d", m.Name, len(m.Health), m.NodesServing)
		}
	}

	n := *next.State.Nodes.Get("lb-7")
	n.Reloads++
	report(n)
	if views.of(next.State, isOutdated) != first {
		t.Error("a reload of a node changed the droplets")
	}

	n.Servers = map[string]inventory.ServerState{"pool-1-3": {Health: inventory.Down}}
	report(n)
	changed, deleted := views.of(next.State, isOutdated).since(first, func(string) bool { return true })
	if len(changed) != 1 || changed[0].Hostname != "pool-1-3" || len(deleted) > 0 {
		t.Errorf("%v and %v differ when a node finds pool-1-3 down", changed, deleted)
	}
}
