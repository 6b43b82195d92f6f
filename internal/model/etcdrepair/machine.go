// Package etcdrepair plans the repair of the etcd that `doproxy launch` installed.
package etcdrepair

import "slices"

// State is what launch found on a load balancer's droplet. A deleted droplet has no state: only member lists still name it.
type State string

// The states of a droplet whose member cannot be inspected.
const (
	// Off is a powered-off droplet, whose disk may have etcd's data.
	Off State = "off"
	// Unreachable is a droplet to which launch cannot log in. Its member may be running.
	Unreachable State = "unreachable"
)

// The states of the member on a running droplet.
const (
	// Voting is a member that completes a linearizable read.
	Voting State = "voting"
	// Leaderless is a member that responds, but has no quorum.
	Leaderless State = "leaderless"
	// Stopped is a member with data whose service does not run.
	Stopped State = "stopped"
	// Failing is a member with data whose service runs, but does not respond. It is damaged, was removed, or is still starting.
	Failing State = "failing"
	// Fenced is a member that a recovery has stopped for good. Its data remains, but it must not vote with that data again.
	Fenced State = "fenced"
	// WithoutData is a new machine, a member that was added but is unstarted, or one that has lost its data directory.
	WithoutData State = "without data"
)

// Member is an entry of etcd's member list.
type Member struct {
	ID uint64
	// Name is empty until an added member has started.
	Name      string
	PeerURLs  []string
	IsLearner bool
}

// Machine is a load balancer whose droplet exists.
type Machine struct {
	Name    string
	PeerURL string
	State   State
	// Members is the list of a member that responds.
	Members []Member
	// HasAgent says that `doproxy setup` has run on it.
	HasAgent bool
}

// is reports whether a member has the machine's address. Names prove nothing, because a successor gets the lost machine's.
func (m Machine) is(member Member) bool { return slices.Contains(member.PeerURLs, m.PeerURL) }

func (m Machine) isIn(members []Member) bool { return slices.ContainsFunc(members, m.is) }

// responds is false for a removed member, which responds for a moment before it exits.
func (m Machine) responds() bool {
	return (m.State == Voting || m.State == Leaderless) && m.isIn(m.Members)
}

func (m Machine) hasQuorum() bool { return m.State == Voting && m.responds() }

func (m Machine) isRunning() bool { return m.State != Off && m.State != Unreachable }

func (m Machine) hasCopy() bool { return m.isRunning() && m.State != WithoutData }

// machines are all load balancers of a cluster.
type machines []Machine

func (all machines) where(matches func(Machine) bool) machines {
	return slices.DeleteFunc(slices.Clone(all), func(m Machine) bool { return !matches(m) })
}

func (all machines) in(states ...State) machines {
	return all.where(func(m Machine) bool { return slices.Contains(states, m.State) })
}

func (all machines) listedIn(members []Member) machines {
	return all.where(func(m Machine) bool { return m.isIn(members) })
}

func (all machines) has(member Member) bool {
	return slices.ContainsFunc(all, func(m Machine) bool { return m.is(member) })
}

func (all machines) names() (names []string) {
	for _, m := range all {
		names = append(names, m.Name)
	}
	return names
}

// isMajority reports whether the members that match are a majority of a list's voters.
func isMajority(members []Member, matches func(Member) bool) bool {
	var voters, matching int
	for _, member := range members {
		if member.IsLearner {
			continue
		}
		voters++
		if matches(member) {
			matching++
		}
	}
	return 2*matching > voters
}
