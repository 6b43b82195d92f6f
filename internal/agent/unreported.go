package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// readOnlyGrace is how long a node may take to report once the store accepts writes again. It is twice a reporter's longest backoff.
const readOnlyGrace = 10 * time.Second

// unreportedNodes implements ingress.Unreported.
type unreportedNodes struct {
	*switchover
	readOnly *readOnlyOutage
}

func (a *agent) unreported() unreportedNodes { return unreportedNodes{&a.switchover, &a.readOnly} }

// ServingNodes returns the nodes that lack a report because of a migration or a read-only store.
func (u unreportedNodes) ServingNodes(st *inventory.State) []string {
	return slices.Concat(u.switchover.ServingNodes(st), u.readOnly.awaitedNodes(st))
}

// readOnlyOutage remembers when the store last rejected writes. Leases expire meanwhile, so healthy nodes look dead afterwards.
type readOnlyOutage struct {
	mu       sync.Mutex
	lastSeen time.Time
	// members are those that were not known to be unresponsive before.
	members []string
}

// watchReadOnly runs on every node, because any of them may lead after the outage.
func (a *agent) watchReadOnly(ctx context.Context) error {
	for timing.Sleep(ctx, time.Second) == nil {
		_, err := a.store.Failure()
		a.readOnly.observe(a.mirror.State(), err)
	}
	return nil
}

// observe takes the error of the last write. A store that does not respond is ignored, so that an election delays no failover.
func (o *readOnlyOutage) observe(st *inventory.State, err error) {
	if !errors.Is(err, inventory.ErrRejected) {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	isNew := time.Since(o.lastSeen) >= readOnlyGrace
	o.lastSeen = time.Now()
	if isNew {
		o.members = nil
	}
	for name, m := range st.Members.All() {
		if m.Silent.IsZero() && !slices.Contains(o.members, name) {
			o.members = append(o.members, name)
		}
	}
}

// awaitedNodes returns the nodes that have no report, and have not had the time to send one.
func (o *readOnlyOutage) awaitedNodes(st *inventory.State) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.lastSeen) >= readOnlyGrace {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(o.members), func(name string) bool { return st.Nodes.Get(name) != nil })
}
