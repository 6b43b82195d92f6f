package etcdrepair

import "slices"

// Action is the next stage of a repair. After each but Reconcile, the caller inspects the machines and plans again.
type Action string

// The actions, with the fields of Plan that they use.
const (
	// Reject changes nothing, because of an Obstacle on Machines.
	Reject Action = "reject"
	// Start starts the stopped members on Machines.
	Start Action = "start"
	// Recover finds the latest copy on Machines, deletes the droplets in Delete, fences all other machines, and then restores that copy
	// as a new cluster of one. The order matters: the old cluster must be unable to form before the new one exists.
	Recover Action = "recover"
	// Rebuild deletes the droplets in Delete, and begins an empty store. No running machine has a copy.
	Rebuild Action = "rebuild"
	// Reconcile removes the members in Remove through Via, and then adds Machines one at a time, each with an empty data directory.
	// etcd accepts no new member while another is down. Both lists are empty for a working cluster.
	Reconcile Action = "reconcile"
)

// Obstacle is the reason why a repair needs the operator.
type Obstacle string

// The obstacles.
const (
	// NoLogin says that the machines may run members that launch can neither inspect nor stop.
	NoLogin Obstacle = "no login"
	// PoweredOff says that the machines could be powered on. Only a recovery deletes droplets.
	PoweredOff Obstacle = "powered off"
	// CopiesAreOff says that the powered-off machines may have the only usable copies.
	CopiesAreOff Obstacle = "copies are off"
	// NoCopy says that the machines have agents, but no data.
	NoCopy Obstacle = "no copy"
	// CutOff says that the machines' members run, and should have a quorum, but have none.
	CutOff Obstacle = "cut off"
	// TwoClusters says that the machines have a quorum, but do not all list each other.
	TwoClusters Obstacle = "two clusters"
	// ForeignMajority says that members which launch did not install could form the old cluster again. Machines are their names.
	ForeignMajority Obstacle = "foreign majority"
)

// Cluster is the input of a plan.
type Cluster struct {
	Machines []Machine
	// IsOwnName reports whether launch gives its load balancers such a name.
	IsOwnName func(string) bool
	// HasBackup says that the operator has supplied a backup to replace the store.
	HasBackup bool
}

// Plan is the next stage of a repair.
type Plan struct {
	Action   Action
	Obstacle Obstacle
	Machines []string
	Delete   []string
	Via      string
	Remove   []Member
	// IsTentative says that a member may only be starting, or an election in progress. The caller should wait a moment and plan again.
	IsTentative bool
}

// Plan returns the next stage of the repair. The quorum is that of etcd's voters that respond, whatever agents and droplets there are.
func (c Cluster) Plan() Plan {
	all := machines(c.Machines)
	if unreachable := all.in(Unreachable); len(unreachable) > 0 {
		return reject(NoLogin, unreachable)
	}

	p := c.planQuorum()
	if voting := all.where(Machine.hasQuorum); len(voting) > 0 {
		p = c.planMembers(voting)
	}
	p.IsTentative = p.IsTentative || p.Obstacle == CutOff || len(all.in(Failing)) > 0
	return p
}

func reject(o Obstacle, at machines) Plan {
	return Plan{Action: Reject, Obstacle: o, Machines: at.names()}
}

// planMembers plans for a cluster that has a quorum, and so a current member list.
func (c Cluster) planMembers(voting machines) Plan {
	all := machines(c.Machines)
	members := voting[0].Members
	if len(voting.listedIn(members)) < len(voting) {
		return reject(TwoClusters, voting)
	}
	if off := all.in(Off); len(off) > 0 {
		return reject(PoweredOff, off)
	}

	listed := all.listedIn(members)
	if stopped := listed.in(Stopped); len(stopped) > 0 {
		return Plan{Action: Start, Machines: stopped.names()}
	}
	if cutOff := listed.in(Leaderless); len(cutOff) > 0 {
		return reject(CutOff, cutOff)
	}

	// A machine without data cannot continue as a listed member, even if it has inherited that one's address.
	joining := all.where(func(m Machine) bool { return !m.hasQuorum() })
	lost := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return voting.has(m) || c.isForeign(m) })
	// Those without a machine go first. A member that has lost its data directory may still be running, and needed for the quorum.
	gone := slices.DeleteFunc(slices.Clone(lost), all.has)
	lost = slices.Concat(gone, slices.DeleteFunc(lost, func(m Member) bool { return !all.has(m) }))
	return Plan{Action: Reconcile, Via: voting[0].Name, Remove: lost, Machines: joining.names()}
}

// planQuorum plans for a cluster that has no quorum. Its member lists may be old, and differ.
func (c Cluster) planQuorum() Plan {
	all := machines(c.Machines)
	copies := all.where(Machine.hasCopy)
	if len(copies) == 0 {
		return c.planWithoutCopy()
	}

	responding := all.where(Machine.responds)
	off := all.in(Off)
	stopped := all.in(Stopped)
	if canElect(responding, responding) {
		return reject(CutOff, responding)
	}
	// The data of a member that does not respond may be damaged, or from before its removal.
	if len(responding) == 0 && len(off) > 0 {
		return reject(CopiesAreOff, off)
	}
	mayStartHelp := len(responding) == 0 || canElect(responding, slices.Concat(responding, stopped))
	if len(stopped) > 0 && mayStartHelp {
		return Plan{Action: Start, Machines: stopped.names()}
	}
	if foreign := c.foreignMajority(responding); len(foreign) > 0 {
		return Plan{Action: Reject, Obstacle: ForeignMajority, Machines: foreign}
	}

	mayBeJoining := len(all.in(WithoutData)) > 0
	return Plan{Action: Recover, Machines: copies.names(), Delete: off.names(), IsTentative: mayBeJoining}
}

// planWithoutCopy plans for a cluster in which no running machine has data.
func (c Cluster) planWithoutCopy() Plan {
	all := machines(c.Machines)
	off := all.in(Off)
	if len(off) > 0 && !c.HasBackup {
		return reject(CopiesAreOff, off)
	}
	if setUp := all.where(func(m Machine) bool { return m.isRunning() && m.HasAgent }); len(setUp) > 0 {
		return reject(NoCopy, setUp)
	}
	return Plan{Action: Rebuild, Delete: off.names()}
}

// canElect reports whether the voters are a majority in the list of any responding member.
func canElect(responding, voters machines) bool {
	return slices.ContainsFunc(responding, func(m Machine) bool { return isMajority(m.Members, voters.has) })
}

// isForeign reports whether an operator has added a member on another machine. launch never removes or stops it.
func (c Cluster) isForeign(m Member) bool { return m.Name != "" && !c.IsOwnName(m.Name) }

// foreignMajority returns the names of the foreign members, if they are a majority in the list of any responding member.
func (c Cluster) foreignMajority(responding machines) (names []string) {
	i := slices.IndexFunc(responding, func(m Machine) bool { return isMajority(m.Members, c.isForeign) })
	if i < 0 {
		return nil
	}
	for _, member := range responding[i].Members {
		if c.isForeign(member) {
			names = append(names, member.Name)
		}
	}
	return names
}
