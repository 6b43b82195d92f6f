package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

func (w *Watch) needsProbes(now time.Time) bool {
	switch {
	case now.Before(w.nextRound):
		return false
	case w.endedRounds == 0: // even in a busy pool, because only probes notice a response that stalls
		return w.rounds < broken.MinIntervals
	case w.servesClients(now):
		return false
	case w.rounds < minProbeRounds, w.isInOutage:
		return true
	}
	isUnproven := w.probeFailure != nil && working.Judge(w.probes.latest, now).Verdict != verdict.Good
	return w.rounds < maxProbeRounds && (w.isFailing(now) || isUnproven)
}

// Probe is one request to a droplet. The caller that sends it sets its outcome.
type Probe struct {
	Droplet *inventory.Droplet
	IsKnown bool
	Failure error
}

// Round has the probes that are sent together. The first round of a rollout has only the old droplets.
type Round struct{ New, Old []Probe }

// IsEmpty reports whether there is nothing to send.
func (r Round) IsEmpty() bool { return len(r.New)+len(r.Old) == 0 }

// DueProbes returns the probes to send now. The droplets of each side take turns.
func (w *Watch) DueProbes(st *inventory.State, p *inventory.Pool, now time.Time) Round {
	take := func(droplets []*inventory.Droplet) (probes []Probe) {
		for i := 0; i < probesPerRound && len(droplets) > 0; i++ {
			probes = append(probes, Probe{Droplet: droplets[(w.rounds*probesPerRound+i)%len(droplets)]})
		}
		return probes
	}

	isRoundDue := !w.since.IsZero() && w.needsProbes(now)
	if w.hasAskedBefore && !isRoundDue {
		return Round{}
	}

	switch latest, old := reachable(st, p); {
	case !w.hasAskedBefore && len(old) > 0:
		return Round{Old: take(old)}
	case isRoundDue && len(latest) > 0:
		return Round{New: take(latest), Old: take(old)}
	}
	return Round{}
}

// reachable returns the new and the old droplets that pass the leader's own health check.
func reachable(st *inventory.State, p *inventory.Pool) (latest, old []*inventory.Droplet) {
	self := st.Nodes.Get(st.Leader.Name)
	r := CurrentRollout(st, p)
	for _, d := range st.PoolDroplets(p.Name) {
		isInService := d.Phase == inventory.Serving || d.Phase == inventory.Draining
		switch {
		case !isInService || self == nil || self.Health(d).Health == inventory.Down:
		case !IsNew(st, r, d) && !st.IsFaulty(d):
			old = append(old, d)
		case IsNew(st, r, d) && d.Phase == inventory.Serving:
			latest = append(latest, d)
		}
	}
	return latest, old
}

// StartProbes records that a round is being sent.
func (w *Watch) StartProbes(round Round, now time.Time) {
	w.hasAskedBefore = true
	if len(round.New) > 0 {
		w.rounds++
		w.nextRound = now.Add(AnalysisInterval)
	}
}

// EndProbes records the outcome of a round.
func (w *Watch) EndProbes(round Round, now time.Time) {
	if len(round.New) == 0 {
		w.before = countProbes(round.Old)
		return
	}
	w.endedRounds++
	w.nextRound = now.Add(AnalysisInterval)
	w.probes.latest = w.probes.latest.Add(now, countProbes(round.New))
	w.probes.old = w.probes.old.Add(now, countProbes(round.Old))
	if i := slices.IndexFunc(round.New, func(p Probe) bool { return p.IsKnown && p.Failure != nil }); i >= 0 {
		w.probeFailure = round.New[i].Failure
	}
}

func countProbes(probes []Probe) (sum verdict.Counts) {
	for _, probe := range probes {
		if probe.IsKnown {
			sum = sum.Add(verdict.CountProbe(probe.Failure))
		}
	}
	return sum
}
