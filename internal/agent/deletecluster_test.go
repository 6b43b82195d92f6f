package agent

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

func TestOnlyTheLastNodeDeletesTheClustersKeys(t *testing.T) {
	keys, neighbour := inventory.KeysOf("shop"), inventory.KeysOf("shop-2")
	member := func(name string, leaving time.Time) inventory.Op {
		return inventory.Overwrite(keys, &inventory.Member{Name: name, Leaving: leaving}, 0)
	}
	left := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		records    []inventory.Op
		wantOthers []string
	}{
		"alone":              {},
		"another has left":   {[]inventory.Op{member("lb-2", left)}, nil},
		"another is down":    {[]inventory.Op{member("lb-2", time.Time{})}, []string{"lb-2"}},
		"another still runs": {[]inventory.Op{member("lb-2", left), {Key: keys.Node("lb-2")}}, []string{"lb-2"}},
		"unreadable":         {[]inventory.Op{{Key: keys.Member("lb-2"), Value: []byte("?")}}, []string{"lb-2"}},
	} {
		ops := append(slices.Clone(test.records), member("lb-1", time.Time{}), inventory.Op{Key: keys.Meta()}, inventory.Op{Key: neighbour.Meta()})
		for i := range 2 * inventory.MaxOps {
			ops = append(ops, inventory.Op{Key: keys.Event(strconv.Itoa(i))})
		}
		store := memoryStoreWith(t, ops)

		others, err := deleteClusterKeys(t.Context(), store, keys, "lb-1")
		if err != nil || !slices.Equal(others, test.wantOthers) {
			t.Errorf("%s: got %v and %v, want %v", name, others, err, test.wantOthers)
		}
		want := len(ops)
		if test.wantOthers == nil {
			want = 1 // the neighbour's
		}
		if listing, err := store.List(t.Context(), "/"); err != nil || len(listing.KVs) != want {
			t.Errorf("%s: got %d keys and %v, want %d", name, len(listing.KVs), err, want)
		}
	}
}

func memoryStoreWith(t *testing.T, ops []inventory.Op) inventory.Store {
	t.Helper()
	store := inventorytest.NewMemory()
	for _, txn := range inventorytest.Transactions(ops) {
		if _, err := store.Commit(t.Context(), txn); err != nil {
			t.Fatal(err)
		}
	}
	return store
}
