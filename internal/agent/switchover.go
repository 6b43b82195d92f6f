package agent

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// maxSwitchover is how long after a migration a node may still serve from the previous store.
	maxSwitchover = 10 * time.Minute
	// switchoverGrace covers the restart of an agent, and an election in the previous store.
	switchoverGrace = 10 * time.Second
	// maxReportAge is how long a report that was read from the previous store is current.
	maxReportAge = 3 * time.Second
)

// switchover tracks the nodes that still report to the previous store after a migration. In the new store, they look dead.
type switchover struct {
	mu       sync.Mutex
	lastSeen map[string]time.Time
	// reports are those of the nodes whose HAProxy ran at the last read.
	reports []*inventory.Node
}

// ServingNodes returns the nodes that serve from the previous store. It returns none once they have missed a change.
func (s *switchover) ServingNodes(st *inventory.State) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, at := range s.lastSeen {
		if time.Since(at) < switchoverGrace {
			names = append(names, name)
		}
	}
	if len(names) == 0 || st.Meta == nil {
		return nil
	}
	if lastServedChange(st) > st.Meta.Mod { // a migration writes the meta record last
		return nil
	}
	return names
}

// WithReports returns a state with the current reports of the nodes that serve from the previous store. st is unchanged.
func (s *switchover) WithReports(st *inventory.State) *inventory.State {
	if len(s.ServingNodes(st)) == 0 {
		return st
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	nodes := maps.Collect(st.Nodes.All())
	for _, n := range s.reports {
		isMissing := nodes[n.Name] == nil && st.Members.Get(n.Name) != nil
		isCurrent := n.Error == "" && time.Since(s.lastSeen[n.Name]) < maxReportAge
		if isMissing && isCurrent {
			nodes[n.Name] = withRevision(*n, st.Meta.Mod)
		}
	}
	next := *st
	next.Nodes = inventory.MapOf(nodes)
	return &next
}

// withRevision replaces a report's revisions, because those of two stores cannot be compared.
func withRevision(n inventory.Node, applied inventory.Revision) *inventory.Node {
	n.Applied = applied
	n.ServersApplied = applied
	n.OthersApplied = applied
	return &n
}

// lastServedChange returns the revision of the newest settings, pool or server.
func lastServedChange(st *inventory.State) inventory.Revision {
	last := st.Settings.Mod
	for p := range st.Pools.Values() {
		last = max(last, p.Mod)
	}
	for d := range st.Droplets.Values() {
		last = max(last, d.Mod)
	}
	for u := range st.Upstreams.Values() {
		last = max(last, u.Mod)
	}
	return last
}

func (s *switchover) set(lastSeen map[string]time.Time, reports ...*inventory.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastSeen = maps.Clone(lastSeen)
	s.reports = reports
}

// watchSwitchover follows the reports in the other store, if the inventory has recently left it.
func (a *agent) watchSwitchover(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxSwitchover)
	defer cancel()
	for name, store := range a.o.Stores {
		if name != a.cfg.Store {
			a.followPreviousStore(ctx, store)
		}
	}
	return nil
}

func (a *agent) followPreviousStore(ctx context.Context, previous inventory.Store) {
	defer a.switchover.set(nil)

	// This agent may lead before the previous store has responded.
	lastSeen := map[string]time.Time{}
	for name := range a.mirror.State().Members.Keys() {
		lastSeen[name] = time.Now()
	}
	a.switchover.set(lastSeen)

	for !a.isSwitchoverOver(ctx, previous) {
		reports := runningNodes(ctx, previous, a.keys)
		for _, n := range reports {
			lastSeen[n.Name] = time.Now()
		}
		a.switchover.set(lastSeen, reports...)
		if timing.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}

// isSwitchoverOver reports whether a store shows no recent migration. It is false if the store does not respond.
func (a *agent) isSwitchoverOver(ctx context.Context, previous inventory.Store) bool {
	kv, err := inventory.Get(ctx, previous, a.keys.Meta())
	if err != nil {
		return false
	}
	meta, err := inventory.Decode[inventory.Meta](a.keys, kv)
	if err != nil || meta.Moved == nil {
		return true
	}
	return a.o.Now().Sub(meta.Moved.At) > maxSwitchover
}

// runningNodes returns the nodes that report a running HAProxy to a store, or none if it does not respond.
func runningNodes(ctx context.Context, store inventory.Store, keys inventory.Keys) (nodes []*inventory.Node) {
	reports, err := store.List(ctx, keys.Node(""))
	if err != nil {
		return nil
	}
	for _, kv := range reports.KVs {
		if n, err := inventory.Decode[inventory.Node](keys, kv); err == nil && n.HAProxy == string(haproxy.Running) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
