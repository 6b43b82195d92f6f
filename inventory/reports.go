package inventory

import (
	"slices"
	"strings"
	"sync"
)

// Reports are what the live nodes of a State say of its droplets. A question about one droplet costs the same however many nodes and
// droplets there are: reports name only servers that are unusual.
type Reports struct {
	// Nodes are those that report, by name.
	Nodes []*Node
	// applied has the revisions as of which the nodes have their servers, ascending; running those of nodes whose HAProxy runs.
	applied, running []Revision
	// unusual has the nodes that name a droplet in their report, by the droplet's name.
	unusual map[string][]*Node
}

func newReports(nodes []*Node) *Reports {
	r := &Reports{Nodes: nodes, unusual: map[string][]*Node{}}
	for _, n := range nodes {
		r.applied = append(r.applied, n.AppliedServers())
		if n.HAProxy == "running" {
			r.running = append(r.running, n.AppliedServers())
		}
		for name := range n.Servers {
			r.unusual[name] = append(r.unusual[name], n)
		}
	}
	slices.Sort(r.applied)
	slices.Sort(r.running)
	return r
}

// CountApplied returns how many nodes have the droplet's server as its record has it.
func (r *Reports) CountApplied(d *Droplet) int { return countFrom(r.applied, d.Mod) }

// CountUsual returns how many nodes find a droplet up that they do not name in their reports. If it is one that no node names, two
// droplets of the same number are up on the same nodes.
func (r *Reports) CountUsual(d *Droplet) int {
	if d.Phase != Serving {
		return 0
	}
	return countFrom(r.running, d.Mod)
}

// AreUsual says whether no node names the droplet in its report.
func (r *Reports) AreUsual(d *Droplet) bool { return len(r.unusual[d.Name]) == 0 }

// CountUp returns how many nodes find a droplet up.
func (r *Reports) CountUp(d *Droplet) int {
	up := r.CountUsual(d)
	for _, n := range r.unusual[d.Name] {
		if n.isUsuallyUp(d) {
			up--
		}
		if n.Health(d).Health == Up {
			up++
		}
	}
	return up
}

// CountDown returns how many nodes find a droplet down.
func (r *Reports) CountDown(d *Droplet) (count int) {
	for _, n := range r.unusual[d.Name] {
		if n.Health(d).Health == Down {
			count++
		}
	}
	return count
}

// countFrom returns how many revisions are no earlier than one. They are in ascending order.
func countFrom(all []Revision, first Revision) int {
	i, _ := slices.BinarySearch(all, first)
	return len(all) - i
}

// nodeIndex is made from the Nodes of a State when it is asked for.
type nodeIndex struct {
	nodes   Map[string, *Node]
	sorted  func() []*Node
	reports func() *Reports
}

func newNodeIndex(nodes Map[string, *Node]) *nodeIndex {
	i := &nodeIndex{nodes: nodes}
	i.sorted = sync.OnceValue(func() []*Node {
		return slices.SortedFunc(nodes.Values(), func(a, b *Node) int { return strings.Compare(a.Name, b.Name) })
	})
	i.reports = sync.OnceValue(func() *Reports { return newReports(i.sorted()) })
	return i
}

func (s *State) nodeIndex() *nodeIndex {
	if s.index == nil || s.index.nodes != s.Nodes {
		return newNodeIndex(s.Nodes)
	}
	return s.index
}

// SortedNodes are the live nodes by name. The slice is shared.
func (s *State) SortedNodes() []*Node { return slices.Clip(s.nodeIndex().sorted()) }

// Reports returns what the live nodes say. It is shared.
func (s *State) Reports() *Reports { return s.nodeIndex().reports() }

// CountDown returns how many of the nodes that report find a droplet down.
func (s *State) CountDown(d *Droplet) int { return s.Reports().CountDown(d) }
