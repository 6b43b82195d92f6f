package observe

import (
	"slices"
	"sync"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/inventory"
)

// Values of inventory.Node.HAProxy.
const (
	HAProxyRunning = "running"
	HAProxyFailed  = "failed"
)

// Nodes summarizes the reports of the live nodes.
type Nodes struct {
	members    int // including unresponsive ones
	live       []*inventory.Node
	Running    []*inventory.Node  // with HAProxy running
	CutOff     []*inventory.Node  // running, but reach no droplet
	stuck      []*inventory.Node  // running, but reject changes
	applied    inventory.Revision // the oldest applied revision of servers
	Unmigrated string             // a node that still runs its pre-migration configuration
	// Standings says which nodes may take traffic. It is computed on its first call.
	Standings func() eligibility.Standings

	runningApplied inventory.Revision // the same among the running nodes
	exceptions     map[string]Votes   // droplets that some node reports as not up, or as an outlier
}

// Votes counts the nodes by the health that they report for a droplet.
type Votes struct{ Up, Down, unchecked int }

func (v Votes) with(health string) Votes {
	switch health {
	case inventory.Up:
		v.Up++
	case inventory.Down:
		v.Down++
	default:
		v.unchecked++
	}
	return v
}

// NewNodes summarizes the node reports in a state.
func NewNodes(s *inventory.State) *Nodes {
	n := &Nodes{members: s.Members.Len(), Standings: sync.OnceValue(func() eligibility.Standings { return eligibility.At(s) })}
	for node := range s.Nodes.Values() {
		if applied := node.AppliedServers(); len(n.live) == 0 || applied < n.applied {
			n.applied = applied
		}
		n.live = append(n.live, node)
		if slices.ContainsFunc(node.Conditions, func(c inventory.Condition) bool { return c.Type == inventory.EventFormerConfiguration }) {
			n.Unmigrated = node.Name
		}
		if node.HAProxy == HAProxyRunning {
			if applied := node.AppliedServers(); len(n.Running) == 0 || applied < n.runningApplied {
				n.runningApplied = applied
			}
			n.Running = append(n.Running, node)
			n.addExceptions(node)
			if node.Error != "" {
				n.stuck = append(n.stuck, node)
			}
			if eligibility.ReachesNoServer(s, node) {
				n.CutOff = append(n.CutOff, node)
			}
		}
	}
	return n
}

func (n *Nodes) addExceptions(node *inventory.Node) {
	if n.exceptions == nil {
		n.exceptions = map[string]Votes{}
	}
	for name, server := range node.Servers {
		if server.Health != inventory.Up {
			n.exceptions[name] = n.exceptions[name].with(server.Health)
		}
	}
	for name := range node.OutlierVotes {
		if !n.isException(name) {
			n.exceptions[name] = Votes{}
		}
	}
}

func (n *Nodes) isException(droplet string) bool {
	_, is := n.exceptions[droplet]
	return is
}

// VotesOn counts the votes of the nodes whose HAProxy runs. It takes constant time for a droplet that serves on all of them.
func (n *Nodes) VotesOn(d *inventory.Droplet) (v Votes) {
	if d.Phase == inventory.Serving && n.runningApplied >= d.Mod {
		v = n.exceptions[d.Name]
		v.Up = len(n.Running) - v.Down - v.unchecked
		return v
	}
	for _, node := range n.Running {
		v = v.with(node.Health(d).Health)
	}
	return v
}

// CountHealth counts the nodes with HAProxy running that find a droplet inventory.Up, or Down.
func (n *Nodes) CountHealth(d *inventory.Droplet, health string) int {
	v := n.VotesOn(d)
	if health == inventory.Up {
		return v.Up
	}
	return v.Down
}

// countAbstaining counts the nodes that cannot check a droplet, because their HAProxy has rejected the change that adds it.
func (n *Nodes) countAbstaining(d *inventory.Droplet) (count int) {
	for _, node := range n.stuck {
		if node.ErrorFor(d.Pool) == "" {
			continue
		}
		// A report omits a serving droplet that is up.
		if s, isNamed := node.Servers[d.Name]; s.Health == inventory.Unchecked || !isNamed && d.Phase == inventory.Booting {
			count++
		}
	}
	return count
}

// countVoters counts the nodes that can check a droplet.
func (n *Nodes) countVoters(d *inventory.Droplet) int {
	return len(n.Running) - n.countAbstaining(d)
}

// HasQuorum reports whether more than half of the nodes that can check a droplet report this health.
func (n *Nodes) HasQuorum(d *inventory.Droplet, health string) bool {
	return n.CountHealth(d, health) > n.countVoters(d)/2
}

// IsObserved reports whether a majority of the nodes has a booting droplet's server, and whether a majority has checked it.
func (n *Nodes) IsObserved(d *inventory.Droplet) (isObserved, isChecked bool) {
	observed, checked := 0, 0
	for _, node := range n.Running {
		if s, ok := node.Servers[d.Name]; ok {
			observed++
			if s.Health != inventory.Unchecked {
				checked++
			}
		}
	}
	return observed > n.countVoters(d)/2, checked > n.countVoters(d)/2
}

// IsDrained reports whether every live node has applied the drain and has no session, nor a client that could start one. It is false
// without a live node.
func (n *Nodes) IsDrained(d *inventory.Droplet) bool {
	for _, node := range n.live {
		if !IsDrainedOn(node, d) {
			return false
		}
	}
	return len(n.live) > 0 && !n.IsHeld(d)
}

// IsDrainedOn is IsDrained for one node.
func IsDrainedOn(node *inventory.Node, d *inventory.Droplet) bool {
	s, ok := node.Servers[d.Name]
	return ok && node.Seen >= d.Mod && s.Sessions == 0 && s.Replaced == 0 && !s.IsUsed
}

// IsHeld reports whether a node's scale-in guard keeps a droplet in rotation.
func (n *Nodes) IsHeld(d *inventory.Droplet) bool {
	return slices.ContainsFunc(n.live, func(node *inventory.Node) bool {
		return slices.ContainsFunc(node.Conditions, func(c inventory.Condition) bool { return slices.Contains(c.Names, d.Name) })
	})
}

// IsRemoved reports whether every live node has applied a Deleting record and none holds the server.
func (n *Nodes) IsRemoved(d *inventory.Droplet) bool {
	return len(n.live) > 0 && n.applied >= d.Mod && !n.IsHeld(d)
}
