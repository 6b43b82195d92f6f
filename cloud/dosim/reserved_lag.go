package dosim

import (
	"net/http"
	"net/netip"
	"slices"
	"time"
)

// Like the real API, the simulator first shows the previous holder of a reserved IP that has moved, and then sometimes responds with 404.
// Traffic and the checks of later calls follow the true holder.

// notFoundOdds means that one in so many new or moved addresses gets 404 for a while.
const notFoundOdds = 3

// lateChange is a change of a reserved IP that reads do not show yet.
type lateChange struct {
	address  netip.Addr
	previous int       // the droplet that held it, or 0
	shown    time.Time // until then, gets and lists show the previous holder
	found    time.Time // from shown until then, gets respond with 404
}

// delayAssignment makes reads show the previous holder until Options.AssignLag after the action has ended.
func (s *account) delayAssignment(address netip.Addr, previous int, now time.Time) {
	s.delayReads(lateChange{address: address, previous: previous, shown: now.Add(s.options.ActionDelay + s.options.AssignLag)}, now)
}

// delayCreation may hide a new address from gets.
func (s *account) delayCreation(address netip.Addr, now time.Time) {
	s.delayReads(lateChange{address: address, shown: now}, now)
}

func (s *account) delayReads(change lateChange, now time.Time) {
	if s.options.ConsistentIPs {
		return
	}

	change.found = change.shown
	if s.random.IntN(notFoundOdds) == 0 {
		change.found = change.shown.Add(s.options.NotFoundFor)
	}
	s.lateChanges = slices.DeleteFunc(s.lateChanges, func(c lateChange) bool { return !now.Before(c.found) })
	s.lateChanges = append(s.lateChanges, change)
}

// shownHolder returns the droplet that reads show for an address, or nil.
func (s *account) shownHolder(address netip.Addr, holder int) *droplet {
	now := time.Now()
	for _, c := range s.lateChanges {
		if c.address == address && now.Before(c.shown) {
			return s.state.droplet(c.previous)
		}
	}
	return s.state.droplet(holder)
}

// isHidden reports whether a get of an address responds with 404 although the address exists.
func (s *account) isHidden(address netip.Addr, now time.Time) bool {
	return slices.ContainsFunc(s.lateChanges, func(c lateChange) bool {
		return c.address == address && !now.Before(c.shown) && now.Before(c.found)
	})
}

// holders returns the true droplet of each reserved IP.
func (s *account) holders() map[string]int {
	all := map[string]int{}
	for _, ip := range s.state.ReservedIPs {
		all[ip.IP.String()] = ip.Droplet
	}
	for _, ip := range s.state.ReservedIPv6 {
		all[ip.IP.String()] = ip.Droplet
	}
	return all
}

// Holder is Admin.Holder in the same process.
func (s *Sim) Holder(address string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holders()[address]
}

func (s *Sim) adminHolders(*http.Request) (any, error) {
	return map[string]any{"holders": s.holders()}, nil
}
