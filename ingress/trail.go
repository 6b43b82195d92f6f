package ingress

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// An accepted assign can still fail. If an address returns to a droplet before reads have shown it leaving, a read of that droplet
// therefore proves nothing: it may be from before the first move.

// trail lists the droplets that reads of an address may still show, oldest first. It is never changed in place.
type trail []visit

// visit is a droplet, and the time of the last assign that may have brought the address there.
type visit struct {
	droplet int64
	at      time.Time
}

func (v visit) isRecent(now time.Time) bool { return now.Before(v.at.Add(assignLag)) }

// withAssign adds an assign that may have taken effect. shown is the droplet of the last read.
func (t trail) withAssign(shown int64, next visit) trail {
	for len(t) > 1 && !t[1].isRecent(next.at) {
		t = t[1:]
	}
	if t.index(shown) < 0 {
		t = slices.Concat(trail{{droplet: shown}}, t)
	}

	if last := len(t) - 1; t[last].droplet == next.droplet {
		t = t[:last]
	}
	return slices.Concat(t, trail{next})
}

// withRead drops the visits that a read has passed.
func (t trail) withRead(shown int64) trail { return t[max(0, t.index(shown)):] }

// mayHaveLeft reports whether the address was recently assigned away from a droplet, and no read has shown that yet.
func (t trail) mayHaveLeft(droplet int64, now time.Time) bool {
	i := t.index(droplet)
	if i < 0 {
		return false
	}
	return slices.ContainsFunc(t[i:], func(v visit) bool { return v.droplet != droplet && v.isRecent(now) })
}

func (t trail) index(droplet int64) int {
	return slices.IndexFunc(t, func(v visit) bool { return v.droplet == droplet })
}

// inheritedTrail returns the trail of a stored move. Events do not identify their address, so a move counts as a return whenever any
// address was sent to its source shortly before.
func inheritedTrail(s *inventory.State, a *inventory.Assignment, now time.Time) trail {
	target := visit{a.Droplet, now}
	if !a.Verified.IsZero() {
		return trail{{a.Droplet, timing.Sooner(a.Verified, now)}}
	}

	var source int64
	if member := s.Members.Get(a.From); member != nil {
		source = member.Droplet
	}
	mayBeReturn := slices.ContainsFunc(s.Events, func(e inventory.Event) bool {
		return e.Type == condition.IngressMoved && e.Node == a.From && a.Since.Sub(e.Time) < assignLag
	})
	if mayBeReturn {
		return trail{{droplet: a.Droplet}, {source, timing.Sooner(a.Since, now)}, target}
	}
	return trail{{droplet: source}, target}
}
