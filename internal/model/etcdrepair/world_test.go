package etcdrepair

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The world is a model of droplets and of etcd's rules, on which the tests carry out plans as launch does.

type power string

const (
	on      power = "on"
	noSSH   power = "on without SSH"
	off     power = "off"
	deleted power = "deleted"
)

// A store's revision says how current it is. A recovery keeps it.
const (
	oldRevision     = 1
	currentRevision = 2
)

type disk struct {
	// generation tells a recovered cluster from the one before it.
	generation, revision int
	members              []Member
	isDamaged            bool
}

type droplet struct {
	name, url string
	power     power
	data      *disk

	isStopped, isFenced, hasAgent bool
}

type world struct {
	droplets []*droplet
	// budget is the number of changes until the run is interrupted.
	budget int
	// created counts the droplets and members that were added, so that each has its own address or ID.
	created int
}

var errInterrupted = errors.New("interrupted")

func (d *droplet) isOn() bool { return d.power == on || d.power == noSSH }

func (d *droplet) isIn(members []Member) bool { return Machine{PeerURL: d.url}.isIn(members) }

// canRun reports whether the member would run if its droplet were on and its service started.
func (d *droplet) canRun() bool {
	if d.power == deleted || d.isFenced || d.data == nil {
		return false
	}
	return !d.data.isDamaged && d.isIn(d.data.members)
}

func (d *droplet) isStarted() bool { return d.canRun() && d.isOn() && !d.isStopped }

// isPeer reports whether two members accept each other's votes.
func (d *droplet) isPeer(other *droplet) bool {
	return d.data.generation == other.data.generation && d.isIn(other.data.members) && other.isIn(d.data.members)
}

// responds is false for a member that learns of its removal from another one.
func (w *world) responds(d *droplet) bool {
	return d.isStarted() && !slices.ContainsFunc(w.droplets, func(other *droplet) bool {
		isNewer := other.isStarted() && other.data.generation == d.data.generation && other.data.revision > d.data.revision
		return isNewer && !d.isIn(other.data.members)
	})
}

// hasMajority reports whether a member and enough of its peers match.
func (w *world) hasMajority(d *droplet, matches func(*droplet) bool) bool {
	if !matches(d) {
		return false
	}
	votes := 0
	for _, other := range w.droplets {
		if matches(other) && d.isPeer(other) {
			votes++
		}
	}
	return 2*votes > len(d.data.members)
}

func (w *world) votes(d *droplet) bool { return w.hasMajority(d, w.responds) }

func (w *world) stateOf(d *droplet) State {
	switch {
	case d.power == off:
		return Off
	case d.power == noSSH:
		return Unreachable
	case d.data == nil:
		return WithoutData
	case d.isFenced:
		return Fenced
	case d.isStopped:
		return Stopped
	case w.votes(d):
		return Voting
	case w.responds(d):
		return Leaderless
	}
	return Failing
}

func isOwnName(name string) bool { return strings.HasPrefix(name, "lb-") }

func (w *world) plan() Plan {
	c := Cluster{IsOwnName: isOwnName}
	for _, d := range w.droplets {
		if d.power == deleted {
			continue
		}
		m := Machine{Name: d.name, PeerURL: d.url, State: w.stateOf(d), HasAgent: d.hasAgent && d.power == on}
		if m.State == Voting || m.State == Leaderless {
			m.Members = d.data.members
		}
		c.Machines = append(c.Machines, m)
	}
	return c.Plan()
}

func (w *world) find(name string) *droplet {
	return w.droplets[slices.IndexFunc(w.droplets, func(d *droplet) bool { return d.name == name })]
}

// latestCopy returns the highest revision on any intact disk.
func (w *world) latestCopy() (revision int) {
	for _, d := range w.droplets {
		if d.power != deleted && d.data != nil && !d.data.isDamaged {
			revision = max(revision, d.data.revision)
		}
	}
	return revision
}

// change makes one change unless the run is interrupted, and checks what no change may do.
func (w *world) change(what string, do func()) error {
	if w.budget == 0 {
		return errInterrupted
	}
	w.budget--

	before := w.latestCopy()
	do()
	if after := w.latestCopy(); after < before {
		return fmt.Errorf("%s: got the latest copy at revision %d, want %d", what, after, before)
	}

	generations := map[int]bool{}
	for _, d := range w.droplets {
		if w.hasMajority(d, (*droplet).canRun) {
			generations[d.data.generation] = true
		}
	}
	if len(generations) > 1 {
		return fmt.Errorf("%s: got %d clusters that could have a quorum, want at most 1", what, len(generations))
	}
	return nil
}

func (w *world) forEach(names []string, what string, do func(*droplet)) error {
	for _, name := range names {
		if err := w.change(what+" "+name, func() { do(w.find(name)) }); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) recover(p Plan) error {
	var best *droplet
	for _, name := range p.Machines {
		d := w.find(name)
		if !d.data.isDamaged && (best == nil || d.data.revision > best.data.revision) {
			best = d
		}
	}
	if best == nil {
		return errors.New("no source of the recovery is intact")
	}
	if err := w.forEach(p.Delete, "delete", func(d *droplet) { d.power = deleted }); err != nil {
		return err
	}

	var others []string
	generation := 0
	for _, d := range w.droplets {
		if d != best && d.power == on {
			others = append(others, d.name)
		}
		if d.data != nil {
			generation = max(generation, d.data.generation+1)
		}
	}
	if err := w.forEach(others, "fence", func(d *droplet) { d.isFenced = true }); err != nil {
		return err
	}
	return w.change("recover "+best.name, func() {
		best.data = &disk{generation: generation, revision: best.data.revision, members: []Member{w.newMember(best)}}
		best.isFenced = false
		best.isStopped = false
	})
}

func (w *world) newMember(d *droplet) Member {
	w.created++
	return Member{ID: uint64(w.created), Name: d.name, PeerURLs: []string{d.url}}
}

// setMembers commits a member list, which needs a quorum.
func (w *world) setMembers(what string, via *droplet, members []Member) error {
	if !w.votes(via) {
		return fmt.Errorf("%s: got no quorum on %s, want one", what, via.name)
	}
	voters := slices.DeleteFunc(slices.Clone(w.droplets), func(d *droplet) bool { return !w.votes(d) })
	return w.change(what, func() {
		for _, d := range voters {
			d.data.members = members
		}
	})
}

func (w *world) reconcile(p Plan) error {
	via := w.find(p.Via)
	for _, lost := range p.Remove {
		rest := slices.DeleteFunc(slices.Clone(via.data.members), func(m Member) bool { return m.ID == lost.ID })
		if err := w.setMembers("remove "+lost.Name, via, rest); err != nil {
			return err
		}
	}
	for _, name := range p.Machines {
		if err := w.join(via, w.find(name)); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) join(via, d *droplet) error {
	if err := w.change("configure "+d.name, func() { *d = droplet{name: d.name, url: d.url, power: d.power, hasAgent: d.hasAgent} }); err != nil {
		return err
	}
	for _, m := range via.data.members {
		isConnected := func(d *droplet) bool { return d.isIn([]Member{m}) && w.votes(d) }
		if !slices.ContainsFunc(w.droplets, isConnected) {
			return fmt.Errorf("etcd rejects %s, because the member %s is down", d.name, m.Name)
		}
	}

	if err := w.setMembers("add "+d.name, via, append(slices.Clone(via.data.members), w.newMember(d))); err != nil {
		return err
	}
	return w.change("replicate to "+d.name, func() { d.data = new(*via.data) })
}

// buy replaces the deleted droplets, and reports whether there were any. Every second successor inherits the address.
func (w *world) buy() (hasBought bool) {
	for i, d := range w.droplets {
		if d.power != deleted {
			continue
		}
		hasBought = true
		w.created++
		w.droplets[i] = &droplet{name: d.name, url: d.url, power: on}
		if i%2 == 0 {
			w.droplets[i].url = fmt.Sprint("new-", w.created)
		}
	}
	return hasBought
}

// followFix does what the error of an obstacle advises. Where it offers a choice, an operator who givesUp deletes the droplet.
func (w *world) followFix(p Plan, givesUp bool) error {
	if !slices.Contains([]Obstacle{NoLogin, PoweredOff, CopiesAreOff}, p.Obstacle) {
		return fmt.Errorf("got the obstacle %q on %v, want a plan", p.Obstacle, p.Machines)
	}
	for _, name := range p.Machines {
		d := w.find(name)
		d.power = deleted
		if !givesUp || w.latestCopy() < currentRevision { // the last copy is not lost for good
			d.power = on
		}
	}
	return nil
}

// maxStages bounds a repair, with the operator's fixes.
const maxStages = 8

// repair runs launch, and follows its fixes, until every droplet has a voting member.
func (w *world) repair(givesUp bool) error {
	for range maxStages {
		var err error
		switch p := w.plan(); p.Action {
		case Reject:
			err = w.followFix(p, givesUp)
		case Start:
			err = w.forEach(p.Machines, "start", func(d *droplet) { d.isStopped = false })
		case Recover:
			err = w.recover(p)
		case Rebuild:
			err = errors.New("got a rebuild, want the surviving copy to be used")
		case Reconcile:
			if !w.buy() {
				return w.reconcile(p)
			}
		}
		if err != nil {
			return err
		}
	}
	return fmt.Errorf("got no end after %d stages", maxStages)
}

// checkWorks fails unless all droplets are the voters of one cluster with the current data.
func (w *world) checkWorks() error {
	for _, d := range w.droplets {
		if got := w.stateOf(d); got != Voting {
			return fmt.Errorf("%s: got the state %q, want %q", d.name, got, Voting)
		}
		if d.data.revision != currentRevision {
			return fmt.Errorf("%s: got the revision %d, want %d", d.name, d.data.revision, currentRevision)
		}
		if got, want := len(d.data.members), len(w.droplets); got != want {
			return fmt.Errorf("%s: got %d members, want %d", d.name, got, want)
		}
	}
	return nil
}
