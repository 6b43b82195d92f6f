package simulation

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// checkLeaving takes in which droplets are on their way out on record. One that serves, that nobody named and that most HAProxies reach
// goes only if as many others do as are wanted, or did until HAProxy could have found out. One that is named waits for one other: that the
// nodes would hold its server is no excuse. w.mu is held.
func (w *world) checkLeaving(state *inventory.State, p *poolModel) {
	now, answering := time.Now(), 0
	for id, last := range w.answered {
		if now.Sub(last) > steady {
			delete(w.answered, id)
		} else if w.poolOf[id] == p {
			answering++
		}
	}
	var fresh, named, failed []*inventory.Droplet
	for _, d := range state.PoolDroplets(p.name) {
		_, isKnown := w.leaving[d.Name]
		_, answers := w.answered[int(d.ID)]
		switch {
		case !d.Phase.Leaving():
			delete(w.leaving, d.Name)
			continue
		case answers:
			answering--
		}
		if w.left[d.Name] = now; !isKnown {
			w.leaving[d.Name] = now
			w.checkDown(d)
			switch since, serves := w.serving[int(d.ID)]; {
			case !serves && answers:
				failed = append(failed, d)
			case !serves || d.Served.IsZero() || now.Sub(since) < steady || !w.isReachedByMost(d.Name):
			case d.ReasonType == inventory.ReasonRemoved:
				named = append(named, d)
			case w.isExpendable(state, d): // it is worth no more than one that is down
			default:
				fresh = append(fresh, d)
			}
		}
	}
	wanted := slices.Min(p.mayWant)
	if stored := state.Pools.Get(p.name); stored != nil {
		wanted = min(wanted, stored.Desired, p.wanted)
		p.wanted = stored.Desired
	}
	for _, d := range failed { // it still counted as healthy when the others left
		if len(fresh) > 0 && !slices.ContainsFunc(fresh, func(other *inventory.Droplet) bool { return !other.Since.Before(d.Since) }) {
			answering++
		}
	}
	if answering <= 0 {
		fresh = append(fresh, named...)
	} else if len(fresh) > 0 {
		last := slices.MaxFunc(fresh, func(a, b *inventory.Droplet) int { return cmp.Compare(a.Mod, b.Mod) })
		for _, d := range named {
			if d.Phase == inventory.Draining && d.Mod > last.Mod { // it still served when the others left
				answering++
				w.reached[DeleteAfterScaleIn] = true
			}
		}
	}
	if len(fresh) > 0 && answering < wanted && now.Sub(w.restored) > rereadTime {
		w.failf("%s leaves (%s), and %d others answer: %d are wanted", fresh[0].Name, fresh[0].Reason, answering, wanted)
	}
}

// isExpendable reports whether a droplet may leave without a replacement: it is surplus and fails requests, or its release was rejected
// and it has failed clients. w.mu is held.
func (w *world) isExpendable(state *inventory.State, d *inventory.Droplet) bool {
	if d.ReasonType == inventory.ReasonSurplus {
		return w.isOfFlawedRelease(d)
	}
	rejections := release.RejectionsOf(state, state.Pools.Get(d.Pool), state.Rollouts.Get(d.Pool))
	return rejections.Has(d) && w.hasFailedClients(d)
}

// hasFailedClients reports whether requests to a droplet have failed: for its release, in an outage, or on the way from a node. The nodes
// cannot tell these apart. w.mu is held.
func (w *world) hasFailedClients(d *inventory.Droplet) bool {
	_, wasInOutage := w.failing[int(d.ID)]
	return w.isOfFlawedRelease(d) || wasInOutage || w.countCutFrom(d.Name) > 0
}

// dismiss takes in which droplets are rightly out of reach for clients: one that a request named before it ever served, and one that is to
// be deleted while none is wanted, or another one serves or did until HAProxy could have found out. Its deletion may be on its way. One
// that serves on record again counts after some time. w.mu is held.
func (w *world) dismiss(state *inventory.State, p *poolModel) {
	droplets := state.PoolDroplets(p.name)
	isAnyServing := slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && time.Since(w.answered[int(d.ID)]) < checkTime
	})
	for _, d := range droplets {
		isNamed := slices.Contains(state.Pools.Get(p.name).Remove, d.Name)
		startedTooLate := d.Served.IsZero() && w.serving[int(d.ID)].After(d.Since)
		isGivenUp := d.Phase == inventory.Deleting && (isAnyServing || p.mayBeEmpty() || startedTooLate)
		if isGivenUp || (isNamed && d.Served.IsZero()) {
			w.dismissed[int(d.ID)] = time.Now()
		}
	}
	for id, last := range w.dismissed {
		if w.poolOf[id] != p {
			continue
		}
		if !slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool { return int(d.ID) == id && d.Phase == inventory.Serving }) {
			w.dismissed[id] = time.Now()
		} else if time.Since(last) > steady {
			delete(w.dismissed, id)
		}
	}
}
