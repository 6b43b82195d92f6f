package condition

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// mostNodes is how many nodes a message lists.
const mostNodes = 5

// poolReach is how the nodes differ about a pool. It is zero if they do not.
type poolReach struct {
	// reaching find one of its servers up, and missing find all of them down.
	reaching, missing []string
	// entries are the nodes that get clients.
	entries []string
}

func reachOf(st *inventory.State, pool string) (r poolReach) {
	if st.StagedBackends.Get(pool).IsPending() {
		return r // the nodes differ on purpose, and not in their networks
	}

	for _, n := range st.SortedNodes() {
		finds := func(health string) bool {
			return slices.ContainsFunc(st.PoolServers(pool), func(d *inventory.Droplet) bool {
				return d.Phase == inventory.Serving && n.Health(d).Health == health
			})
		}
		if finds(inventory.Up) {
			r.reaching = append(r.reaching, n.Name)
		} else if finds(inventory.Down) {
			r.missing = append(r.missing, n.Name)
		}
	}

	if len(r.reaching) == 0 || len(r.missing) == 0 {
		return poolReach{}
	}
	r.entries = entryNodes(st)
	return r
}

// entryNodes returns the nodes that have a reserved IP or a DNS record. If doproxy manages neither, they are those that may take traffic,
// which is what /serving tells keepalived or another load balancer.
func entryNodes(st *inventory.State) (names []string) {
	for a := range st.Assignments.Values() {
		if a.Node != "" {
			names = append(names, a.Node)
		}
	}
	names = append(names, namedNodes(st)...)

	if len(names) == 0 {
		for name, standing := range eligibility.At(st) {
			if standing.MayTake() {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// servesAllClients reports whether every node that gets clients reaches the pool.
func (r poolReach) servesAllClients() bool {
	isFailingClients := func(name string) bool { return !slices.Contains(r.reaching, name) }
	return len(r.entries) > 0 && !slices.ContainsFunc(r.entries, isFailingClients)
}

// describeOutage describes a pool that most nodes find down, and whose clients fail.
func (r poolReach) describeOutage(noun string) string {
	if len(r.reaching) == 0 {
		return "clients get errors. No " + noun + " is healthy"
	}
	return fmt.Sprintf("clients get errors, except through %s. No %s is healthy on %s",
		prose.List(r.reaching, mostNodes), noun, prose.List(r.missing, mostNodes))
}

// describeDetour describes a pool that most nodes find down, and whose clients are served.
func (r poolReach) describeDetour(noun string) string {
	return fmt.Sprintf("clients are served through %s. No %s is healthy on %s",
		prose.List(r.entries, mostNodes), noun, prose.List(r.missing, mostNodes))
}

// fix points at the network, because the servers work for some node. It is empty if the nodes do not differ.
func (r poolReach) fix(noun string) string {
	if len(r.missing) == 0 {
		return ""
	}
	return fmt.Sprintf("check the network and firewalls between %s and the %ss; see `doproxy node list`",
		prose.List(r.missing, mostNodes), noun)
}
