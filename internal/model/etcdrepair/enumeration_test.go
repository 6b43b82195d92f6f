package etcdrepair

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"
)

// history is what has happened to a load balancer's member.
type history string

const (
	intact              history = "intact"
	stopped             history = "stopped"
	damaged             history = "damaged"
	stoppedAndDamaged   history = "stopped and damaged"
	wiped               history = "without data"
	unstarted           history = "unstarted"
	neverAdded          history = "never added"
	removed             history = "removed"
	removedWhileStopped history = "removed while stopped"
)

func (h history) isListed() bool {
	return !slices.Contains([]history{neverAdded, removed, removedWhileStopped}, h)
}

type situation struct {
	power   power
	history history
}

func (s situation) hasCurrentCopy() bool {
	return s.power != deleted && (s.history == intact || s.history == stopped)
}

func allSituations() []situation {
	all := []situation{{deleted, intact}, {deleted, unstarted}, {deleted, removed}}
	for _, p := range []power{on, noSSH, off} {
		for _, h := range []history{intact, stopped, damaged, stoppedAndDamaged, wiped, unstarted, neverAdded, removed, removedWhileStopped} {
			all = append(all, situation{p, h})
		}
	}
	return all
}

// allClusters returns every sequence of situations with a length.
func allClusters(size int) [][]situation {
	if size == 0 {
		return [][]situation{nil}
	}
	var all [][]situation
	for _, rest := range allClusters(size - 1) {
		for _, s := range allSituations() {
			all = append(all, append(slices.Clone(rest), s))
		}
	}
	return all
}

// isPossible is false for two members that were removed while stopped: the second removal would have had no quorum.
func isPossible(cluster []situation) bool {
	unaware := slices.DeleteFunc(slices.Clone(cluster), func(s situation) bool { return s.history != removedWhileStopped })
	return len(unaware) < 2
}

func newWorld(cluster []situation) *world {
	w := &world{}
	var listed, ever []Member
	for i, s := range cluster {
		d := &droplet{name: fmt.Sprint("lb-", i+1), url: fmt.Sprint("first-", i+1), power: s.power}
		d.isStopped = slices.Contains([]history{stopped, stoppedAndDamaged, removedWhileStopped}, s.history)
		d.hasAgent = s.history != unstarted && s.history != neverAdded
		w.droplets = append(w.droplets, d)

		m := w.newMember(d)
		if s.history == unstarted {
			m.Name = ""
		}
		if s.history.isListed() {
			listed = append(listed, m)
		}
		if d.hasAgent {
			ever = append(ever, m)
		}
	}

	for i, s := range cluster {
		w.droplets[i].data = map[history]*disk{
			intact:              {revision: currentRevision, members: listed},
			stopped:             {revision: currentRevision, members: listed},
			damaged:             {revision: currentRevision, members: listed, isDamaged: true},
			stoppedAndDamaged:   {revision: currentRevision, members: listed, isDamaged: true},
			removed:             {revision: oldRevision, members: listed},
			removedWhileStopped: {revision: oldRevision, members: ever},
		}[s.history]
	}
	return w
}

const unlimited = -1

func compareSituations(a, b situation) int {
	return cmp.Or(cmp.Compare(a.power, b.power), cmp.Compare(a.history, b.history))
}

// checkRepair repairs a cluster. For one order of its machines, it also interrupts the repair after each change, and runs it again.
func checkRepair(cluster []situation, givesUp bool) error {
	first := unlimited
	if slices.IsSortedFunc(cluster, compareSituations) {
		first = 0
	}
	for budget := first; ; budget++ {
		w := newWorld(cluster)
		w.budget = budget
		err := w.repair(givesUp)
		isInterrupted := errors.Is(err, errInterrupted)
		if isInterrupted {
			w.budget = unlimited
			err = w.repair(givesUp)
		}

		if err == nil {
			err = w.checkWorks()
		}
		if err != nil {
			return fmt.Errorf("with an interruption after %d changes: %w", budget, err)
		}
		if !isInterrupted {
			return nil
		}
	}
}

// TestEveryStateIsRepaired enumerates the clusters of up to three load balancers of which one has the current data. The world checks each
// change: it keeps the latest copy, and never lets two clusters have a quorum.
func TestEveryStateIsRepaired(t *testing.T) {
	count := 0
	for _, cluster := range slices.Concat(allClusters(1), allClusters(2), allClusters(3)) {
		if !slices.ContainsFunc(cluster, situation.hasCurrentCopy) || !isPossible(cluster) {
			continue
		}
		count++
		for _, givesUp := range []bool{false, true} {
			if err := checkRepair(cluster, givesUp); err != nil {
				t.Fatalf("%q, deleting droplets where a fix offers that: %t: %v", cluster, givesUp, err)
			}
		}
	}
	t.Logf("%d states", count)
}

// TestNoStateLosesACopy also covers the clusters without current data: no droplet is deleted unless a member responds.
func TestNoStateLosesACopy(t *testing.T) {
	for _, cluster := range slices.Concat(allClusters(1), allClusters(2), allClusters(3)) {
		w := newWorld(cluster)
		responds := func(d *droplet) bool { return d.power == on && w.responds(d) }
		if p := w.plan(); len(p.Delete) > 0 && !slices.ContainsFunc(w.droplets, responds) {
			t.Fatalf("%q: got the deletion of %v, want none while no member responds", cluster, p.Delete)
		}
	}
}
