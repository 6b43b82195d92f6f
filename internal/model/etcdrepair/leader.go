package etcdrepair

import "slices"

// The leader has no login on the members' machines, so it only adds and removes members, one at a time. It never starts or recovers one.

// The numbers of members to which the leader adds another. A single member would lose its quorum if the second never started.
const (
	MinMembers = 2
	MaxMembers = 5
)

// The obstacles that only the leader has. launch repairs such a cluster.
const (
	// MembersDown says that the members on Machines do not respond. The leader needs all but the one that it replaces.
	MembersDown Obstacle = "members are down"
	// MemberCount says that the cluster has fewer than MinMembers, or more than MaxMembers.
	MemberCount Obstacle = "member count"
)

// ListedMember is a member as a client of etcd sees it.
type ListedMember struct {
	Member
	// Responds says that the member answers and has a leader.
	Responds bool
}

// Quorum is the member list of a cluster that has a quorum.
type Quorum []ListedMember

// PlanAddition returns the Reconcile that gives a new machine a member, or a Reject. It first removes a member that does not respond, if
// that is the new machine's own, has never started, or belongs to one of the lost machines.
func (q Quorum) PlanAddition(added Machine, lost []string) Plan {
	mayGo := func(m ListedMember) bool { return !m.Responds && (added.is(m.Member) || slices.Contains(lost, m.Name)) }
	staying := q.without(mayGo)
	hasJoined := slices.ContainsFunc(staying, func(m ListedMember) bool { return added.is(m.Member) })
	if hasJoined {
		return Plan{Action: Reconcile}
	}

	added.State = WithoutData
	p := q.plan(staying, added)
	if p.Action == Reconcile && (len(staying) < MinMembers || len(staying) > MaxMembers) {
		return Plan{Action: Reject, Obstacle: MemberCount}
	}
	return p
}

// PlanRemoval returns the Reconcile that removes a machine's member, or a Reject. A member that has never started has no name, and is taken
// to be that machine's.
func (q Quorum) PlanRemoval(name string) Plan {
	staying := q.without(func(m ListedMember) bool { return m.Name == name })
	if len(staying) == 0 {
		return Plan{Action: Reject, Obstacle: MemberCount}
	}
	return q.plan(staying)
}

// without returns the started members that do not match.
func (q Quorum) without(matches func(ListedMember) bool) Quorum {
	return slices.DeleteFunc(slices.Clone(q), func(m ListedMember) bool { return m.Name == "" || matches(m) })
}

// plan repairs the cluster as if only the staying members and the added machine existed, and rejects whatever is not one change.
func (q Quorum) plan(staying Quorum, added ...Machine) Plan {
	var members []Member
	for _, m := range q {
		members = append(members, m.Member)
	}
	c := Cluster{Machines: added, IsOwnName: func(string) bool { return true }}
	for _, m := range staying {
		machine := Machine{Name: m.Name, PeerURL: m.PeerURLs[0], State: Unreachable}
		if m.Responds {
			machine.State = Voting
			machine.Members = members
		}
		c.Machines = append(c.Machines, machine)
	}

	p := c.Plan()
	if p.Action != Reconcile || len(p.Remove) > 1 {
		return Plan{Action: Reject, Obstacle: MembersDown, Machines: q.down()}
	}
	return p
}

// down returns the names of the members that do not respond, or the URL of one that has no name.
func (q Quorum) down() (names []string) {
	for _, m := range q {
		switch {
		case m.Responds:
		case m.Name == "":
			names = append(names, m.PeerURLs[0])
		default:
			names = append(names, m.Name)
		}
	}
	return names
}
