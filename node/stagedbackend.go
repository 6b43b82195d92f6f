package node

import "github.com/doproxy/doproxy/inventory"

// nodePools keeps the pools that a node's HAProxy is to have while other nodes have a changed backend, or this one alone. As
// long as nothing of them changes they are the same, so that haproxy.Tracker has to look at changed droplets only.
type nodePools struct {
	pools  inventory.Pools
	staged inventory.Map[string, *inventory.StagedBackend]
	result inventory.Pools
}

// of returns the state with the pools that are the node's.
func (n *nodePools) of(state *inventory.State, node string) *inventory.State {
	if state.StagedBackends.Len() == 0 {
		*n = nodePools{}
		return state
	}
	if n.pools != state.Pools || n.staged != state.StagedBackends {
		*n = nodePools{pools: state.Pools, staged: state.StagedBackends, result: state.PoolsOf(node)}
	}
	if n.result == state.Pools {
		return state
	}
	next := *state
	next.Pools = n.result
	return &next
}

// stagedPools returns the pools whose changed backend is on trial. All nodes count their requests, to be compared.
func stagedPools(state *inventory.State) (pools []string) {
	for name, p := range state.Pools.All() {
		if state.StagedBackends.Get(name).IsPending() || p.RequestTrial.IsPending() {
			pools = append(pools, name)
		}
	}
	return pools
}
