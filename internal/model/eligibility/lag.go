package eligibility

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// lag follows whether a node's HAProxy has the inventory's servers. Every node is briefly behind after each change, so this counts only
// if it lasts, or if the node has just started.
type lag struct {
	applied inventory.Revision
	// awaited is a revision that the node has lacked since awaitedAt. It is zero if the node is current.
	awaited   inventory.Revision
	awaitedAt time.Time
	// joinedAt is when the node's agent started. It is zero once HAProxy has loaded and checked its servers.
	joinedAt time.Time
}

// observe returns the lag after a report. latest is the revision of the last change. The time restarts whenever the node makes up for
// what it lacked, so one that follows a stream of changes is not late.
func (l lag) observe(n *inventory.Node, latest inventory.Revision, now time.Time) (next lag, hasCaughtUp bool) {
	if n == nil {
		return lag{}, false
	}
	applied := n.AppliedServers()
	if hasRestarted := l.applied == 0 || applied < l.applied; hasRestarted {
		l.joinedAt = now
	}
	l.applied = applied

	hasCaughtUp = applied >= latest || (l.awaited != 0 && applied >= l.awaited)
	switch {
	case applied >= latest:
		l.awaited = 0
	case l.awaited == 0, hasCaughtUp:
		l.awaited = latest
		l.awaitedAt = now
	}
	return l, hasCaughtUp
}

// serverCounts are the serving droplets of a pool as one node finds them.
type serverCounts struct{ up, down, unchecked int }

// anyPool reports whether a condition holds for what a node reports of some pool. A droplet that the report does not name counts as up.
func anyPool(s *inventory.State, n *inventory.Node, holds func(serverCounts) bool) bool {
	counts := map[string]serverCounts{}
	for d := range s.Droplets.Values() {
		count := counts[d.Pool]
		switch server, isUnusual := n.Servers[d.Name]; {
		case d.Phase != inventory.Serving:
		case !isUnusual:
			count.up++
		case server.Health == inventory.Unchecked:
			count.unchecked++
		default:
			count.down++
		}
		counts[d.Pool] = count
	}
	for _, count := range counts {
		if holds(count) {
			return true
		}
	}
	return false
}

// isChecking reports whether a node has yet to check most of what could serve in some pool.
func isChecking(s *inventory.State, n *inventory.Node) bool {
	return anyPool(s, n, func(c serverCounts) bool { return c.unchecked > c.up })
}

// servesDespiteError reports whether a node is behind because its HAProxy rejects a change, and still finds half of each pool up. The
// check of its routes decides about such a node.
func servesDespiteError(s *inventory.State, n *inventory.Node) bool {
	return n.Error != "" && !anyPool(s, n, func(c serverCounts) bool { return c.up < c.down+c.unchecked })
}

// servesMost reports whether a node finds half of each pool up. Droplets that it has not loaded yet are not up.
func servesMost(s *inventory.State, n *inventory.Node) bool {
	lead := map[string]int{} // by pool: the droplets that are up, less the others
	for d := range s.Droplets.Values() {
		switch {
		case d.Phase != inventory.Serving:
		case n.Health(d).Health == inventory.Up:
			lead[d.Pool]++
		default:
			lead[d.Pool]--
		}
	}
	for _, by := range lead {
		if by < 0 {
			return false
		}
	}
	return true
}

// lastChange follows the revision of the last change to a pool or a droplet. State.Inventory may be that of a later listing, which no node
// has to reach.
type lastChange struct {
	inventory, revision inventory.Revision
	newest              newestDroplet
}

func (c *lastChange) update(s *inventory.State) inventory.Revision {
	if s.Inventory == c.inventory && c.revision != 0 {
		return c.revision
	}
	c.inventory = s.Inventory
	c.revision = c.newest.update(s.SortedDroplets())
	for p := range s.Pools.Values() {
		c.revision = max(c.revision, p.Mod)
	}
	return c.revision
}

// newestDroplet follows the highest revision of the droplets' records. It reads all of them only when that record is deleted.
type newestDroplet struct {
	sorted   []*inventory.Droplet
	revision inventory.Revision
}

func (n *newestDroplet) update(sorted []*inventory.Droplet) inventory.Revision {
	removed, added := inventory.ChangedDroplets(n.sorted, sorted)
	n.sorted = sorted
	if highestMod(removed) == n.revision && highestMod(added) < n.revision {
		n.revision = highestMod(sorted)
	}
	n.revision = max(n.revision, highestMod(added))
	return n.revision
}

func highestMod(droplets []*inventory.Droplet) (last inventory.Revision) {
	for _, d := range droplets {
		last = max(last, d.Mod)
	}
	return last
}
