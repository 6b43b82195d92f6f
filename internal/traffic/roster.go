package traffic

import (
	"slices"
	"sync"

	"github.com/doproxy/doproxy/inventory"
)

// maxDeparted is how many removed droplets are remembered: those of the largest pool.
const maxDeparted = 1000

// roster remembers droplets after their records are deleted, because HAProxy's log has only their IDs.
type roster struct {
	mu       sync.Mutex
	current  []*inventory.Droplet
	departed []*inventory.Droplet // oldest first
}

func (r *roster) update(state *inventory.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state = state.WithUpstreams()
	changed, _ := inventory.ChangedDroplets(r.current, state.SortedDroplets())
	for _, d := range changed {
		if d.ID != 0 && state.Droplets.Get(d.Name) == nil {
			r.departed = append(r.departed, d)
		}
	}
	r.departed = slices.Delete(r.departed, 0, max(0, len(r.departed)-maxDeparted))
	r.current = state.SortedDroplets()
}

// LoggedDroplets returns the droplets and members that the access log may name: those that have left since the agent started, and then the
// current ones.
func (c *Collector) LoggedDroplets() []*inventory.Droplet {
	c.roster.update(c.o.State())
	c.roster.mu.Lock()
	defer c.roster.mu.Unlock()
	return slices.Concat(c.roster.departed, c.roster.current)
}
