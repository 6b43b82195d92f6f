package scalein

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// addHeldByOthers gives the node the servers that other nodes hold, up or down. It holds them itself once it has them.
func (g *serverGuard) addHeldByOthers() {
	for _, d := range HeldByNodes(g.state) {
		if isLost(g.droplets.Get(d.Name)) && g.pools.Get(d.Pool) != nil && !IsConfirmed(g.state, d) {
			g.droplets.Set(d.Name, d)
		}
	}
}

// isLost says whether the record of a droplet that served has vanished, or came back as new.
func isLost(d *inventory.Droplet) bool {
	return d == nil || d.Phase == inventory.Requested || d.Phase == inventory.Booting
}

// HeldByNodes returns the droplets that the nodes' reports have as held.
func HeldByNodes(state *inventory.State) (all []*inventory.Droplet) {
	for _, n := range state.SortedNodes() {
		all = append(all, n.Held...)
	}
	return slices.DeleteFunc(all, func(d *inventory.Droplet) bool { return d == nil })
}

// maxReported is how many droplets of a pool a node's report has as held: every node reads every report.
const maxReported = 20

// ToReport returns the held droplets that a node offers to the others: those that serve and that it finds up. kept and holds are what
// KeepServing has returned for state and health.
func ToReport(state, kept *inventory.State, holds []HeldServers, health func(*inventory.Droplet) string) (all []*inventory.Droplet) {
	for _, h := range holds {
		most := len(all) + maxReported
		for _, name := range h.Names {
			d := kept.Droplets.Get(name)
			if len(all) < most && d.Phase == inventory.Serving && isLost(state.Droplets.Get(name)) && health(d) == inventory.Up {
				all = append(all, d)
			}
		}
	}
	return all
}
