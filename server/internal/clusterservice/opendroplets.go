package clusterservice

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

func exportOpenDroplets(st *inventory.State) map[string][]int64 {
	open := map[string][]int64{}
	for p := range st.Pools.Values() {
		if len(p.OpenDroplets) > 0 {
			open[p.Name] = p.OpenDroplets
		}
	}
	return open
}

// restoreOpenDroplets marks droplets as open again. One that was closed since the backup keeps the firewall that it has.
func (s *Service) restoreOpenDroplets(st *inventory.State, tx *inventory.Txn, open map[string][]int64) {
	for name, ids := range lists.ByKey(open) {
		p := st.Pools.Get(name)
		if p == nil {
			continue
		}
		next := *p
		next.OpenDroplets = lists.Set(slices.Concat(p.OpenDroplets, ids))
		if len(next.OpenDroplets) > len(p.OpenDroplets) {
			tx.Add(inventory.Put(s.Store.Keys, &next))
		}
	}
}
