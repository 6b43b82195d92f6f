package clusterservice

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/api"
	_ "github.com/doproxy/doproxy/internal/testutil/seeded"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/releaser"
)

// However pools exchange hosts and paths, after every transaction of an Apply no
// two have the same, and in the end all are as asked.
func TestPartition(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 150).Draw(t, "pools")
		draw := func(label string, text int) map[string]*inventory.Pool {
			pools := map[string]*inventory.Pool{}
			for i, path := range rapid.Permutation(numbers(n)).Draw(t, label) {
				name := fmt.Sprintf("p%d", i)
				if rapid.IntRange(0, 9).Draw(t, "there") > 0 {
					pools[name] = &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, HostnamePrefix: name,
						Backend: inventory.Backend{Paths: []string{fmt.Sprintf("/%d", path)}}, Template: inventory.Template{UserData: strings.Repeat("x", text)}}}
				}
			}
			return pools
		}
		now, next := draw("before", 0), draw("after", rapid.SampledFrom([]int{0, 60_000}).Draw(t, "user data"))
		maps.DeleteFunc(now, func(name string, _ *inventory.Pool) bool { return next[name] == nil }) // those that stay could be in the way
		var a applyRequest
		var list []*inventory.Pool
		for _, name := range slices.Sorted(maps.Keys(next)) {
			a.pools, list = append(a.pools, &edit.PoolRequest{Request: releaser.Request{Spec: next[name].PoolSpec}}), append(list, next[name])
		}
		before := inventory.MapOf(now)
		parts, err := partition(before, a, list)
		if err != nil {
			if !api.HasReason(err, api.ReasonExchangeTooLarge) || a.loadOf(before, list).fits() {
				t.Fatal(err)
			}
			return
		}
		now = maps.Clone(now)
		for _, part := range parts {
			var changed []*inventory.Pool
			for _, w := range part.pools {
				now[w.Spec.Name] = next[w.Spec.Name]
				changed = append(changed, next[w.Spec.Name])
			}
			if all := a.loadOf(before, changed); !all.fits() {
				t.Fatalf("a transaction of %d operations, %d bytes", all.ops, all.bytes)
			}
			c := edit.ClaimsOf(inventory.MapOf(now))
			for name, p := range now {
				if rivals := c.Rivals(p.PoolSpec); len(rivals) > 0 {
					t.Fatalf("%s has the requests of %v", name, slices.Sorted(maps.Keys(rivals)))
				}
			}
		}
		if !maps.Equal(now, next) {
			t.Fatalf("%d of %d pools are as asked", len(now), len(next))
		}
	})
}

func numbers(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}
