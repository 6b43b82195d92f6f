package probing

import (
	"cmp"
	"maps"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// MaxStartsPerSecond limits the probes of all changes together.
	MaxStartsPerSecond = 100

	// restFactor is how many response times a droplet rests after a probe, so that probes take at most a quarter of one thread's time.
	restFactor = 3
	// maxRestAfterFailure keeps a timeout from delaying the verdict by three more.
	maxRestAfterFailure = 10 * time.Second
	// retryBusy is when to ask again for a droplet with an open probe, which may be that of another controller.
	retryBusy = time.Second
)

// Scheduler admits the probes of all changes. The zero value is ready for use. It is not safe for concurrent use.
type Scheduler struct {
	open      map[netip.AddrPort]bool
	restUntil map[netip.AddrPort]time.Time

	second time.Time // when the current second of the rate limit began
	starts int       // in that second
}

// Probe is a request that the scheduler has admitted. Its sender must call End.
type Probe struct {
	State   *inventory.State
	Droplet *inventory.Droplet

	series *Series
	side   Side
}

// Start returns the probes to send now for a need, and records them as open. next is when to call it again, or zero if only the end of a
// probe or another need can change the result.
func (s *Scheduler) Start(n Need, now time.Time) (probes []Probe, next time.Time) {
	s.advance(now)
	for _, t := range n.turns(now) {
		if now.Before(t.due) {
			next = timing.Sooner(next, t.due)
			continue
		}
		d, freeAt := s.choose(t.Droplets, n.Series, now)
		if d == nil {
			next = timing.Sooner(next, freeAt)
			continue
		}
		if s.starts >= MaxStartsPerSecond {
			return probes, timing.Sooner(next, s.second.Add(time.Second))
		}

		s.starts++
		s.open[serverOf(d)] = true
		n.Series.start(t.side, d, now)
		probes = append(probes, Probe{State: t.State, Droplet: d, series: n.Series, side: t.side})
		next = timing.Sooner(next, now.Add(pace))
	}
	return probes, next
}

// End records the outcome of a probe in its series, and lets the droplet rest. It sets the result's Side and Droplet.
func (s *Scheduler) End(p Probe, r Result) {
	r.Side = p.side
	r.Droplet = p.Droplet.Name
	p.series.end(r)

	rest := restFactor * r.Ended.Sub(r.Sent)
	if r.HasFailed() {
		rest = min(rest, maxRestAfterFailure)
	}
	server := serverOf(p.Droplet)
	delete(s.open, server)
	s.restUntil[server] = r.Ended.Add(rest)
}

// advance begins another second of the rate limit if one has passed, and then forgets the droplets that have rested.
func (s *Scheduler) advance(now time.Time) {
	if s.open == nil {
		s.open = map[netip.AddrPort]bool{}
		s.restUntil = map[netip.AddrPort]time.Time{}
	}
	if now.Sub(s.second) < time.Second {
		return
	}
	s.second = now
	s.starts = 0
	maps.DeleteFunc(s.restUntil, func(_ netip.AddrPort, until time.Time) bool { return until.Before(now) })
}

// choose returns the free droplet that a series has probed least recently. If none is free, it returns when one may be.
func (s *Scheduler) choose(droplets []*inventory.Droplet, series *Series, now time.Time) (chosen *inventory.Droplet, freeAt time.Time) {
	for _, d := range droplets {
		switch server := serverOf(d); {
		case s.open[server]:
			freeAt = timing.Sooner(freeAt, now.Add(retryBusy))
		case now.Before(s.restUntil[server]):
			freeAt = timing.Sooner(freeAt, s.restUntil[server])
		case chosen == nil || series.lastSent[d.Name].Before(series.lastSent[chosen.Name]):
			chosen = d
		}
	}
	return chosen, freeAt
}

// serverOf identifies a droplet by its address, because an existing server can be a member of many pools. Members that are listed with
// ports of their own are different applications.
func serverOf(d *inventory.Droplet) netip.AddrPort {
	address := cmp.Or(d.PrivateIPv4, d.PublicIPv4)
	if d.Upstream != nil {
		return netip.AddrPortFrom(address, d.Upstream.Port)
	}
	return netip.AddrPortFrom(address, 0)
}
