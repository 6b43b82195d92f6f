package problem

import "github.com/doproxy/doproxy/inventory"

// CompareWorkersLast sorts problems by the names of their pools, which may be empty. Clients do not wait for workers, so those come last.
func CompareWorkersLast(st *inventory.State, a, b string) int {
	rank := func(pool string) int {
		if p := st.Pools.Get(pool); p != nil && p.Worker {
			return 1
		}
		return 0
	}
	return rank(a) - rank(b)
}
