package probing

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// Budget is how many probes a change may send to droplets that have clients. Starting droplets are limited by time instead.
	Budget = 60
	// SlowPace is the time between the probes of a change that has spent its budget and IsWaiting.
	SlowPace = 10 * time.Second

	// pace is the least time between two probes of one side. Three fit into each of the nodes' sampling intervals.
	pace = 2 * time.Second / 3
	// restingPace is the time between two probes of a starting droplet, and between those of the old side after its first quickOld ones.
	restingPace = 2 * time.Second
	quickOld    = 6
	// maxOpen is how many probes of one side may await their responses.
	maxOpen = 3
)

// Target is a configuration, and the droplets that take turns to get a client's request under it.
type Target struct {
	State    *inventory.State
	Droplets []*inventory.Droplet
}

// Need says which probes would help a change now. A target without droplets gets none.
type Need struct {
	Series *Series

	Baseline, New, Old Target
	// Starting droplets do not take turns: each one must pass a probe.
	Starting Target
	// NotBefore postpones the next probe of New.
	NotBefore time.Time
	// RechecksOld means that a migration may have broken the old side since its baseline. It then gets a probe, and more while those fail.
	RechecksOld bool
	// IsWaiting means that the change cannot continue without further probes, as in an outage. Those continue at SlowPace beyond the budget.
	IsWaiting bool
}

// turn is a probe that a series may send to one of a target's droplets, from some time on.
type turn struct {
	Target
	side Side
	due  time.Time
}

// turns returns the next probe of each side that may have one.
func (n Need) turns(now time.Time) (all []turn) {
	s := n.Series
	for i, d := range n.Starting.Droplets {
		only := Target{n.Starting.State, n.Starting.Droplets[i : i+1]}
		all = append(all, turn{only, Starting, s.lastSent[d.Name].Add(restingPace)})
	}
	if s.hasSpentBudget() && !n.IsWaiting {
		return all
	}

	add := func(side Side, target Target, notBefore time.Time) {
		if t := s.bySide[side]; len(target.Droplets) > 0 && t.open < maxOpen {
			all = append(all, turn{target, side, timing.Later(notBefore, t.lastSent.Add(s.paceOf(side)))})
		}
	}
	if s.needsBaseline(now) {
		add(Baseline, n.Baseline, time.Time{})
	}
	add(New, n.New, n.NotBefore)
	if s.owed > 0 || (n.RechecksOld && s.needsRecheck()) {
		add(Old, n.Old, time.Time{})
	}
	return all
}

func (s *Series) paceOf(side Side) time.Duration {
	switch {
	case s.hasSpentBudget():
		return SlowPace
	case side == Old && s.bySide[Old].sent >= quickOld:
		return restingPace
	}
	return pace
}
