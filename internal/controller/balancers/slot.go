package balancers

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// claimTime is how long a claim on the account's next free slot lasts unless it is renewed, so that a controller which cannot work does
// not hold up the pools. It also limits the claim for a machine that is down, but not lost yet.
const claimTime = 5 * time.Minute

// isRejectedForRoom reports whether a recent create failed because of the account's droplet limit.
func (p *planner) isRejectedForRoom() bool {
	return cloud.IsDropletLimit(p.record.Backoff.Error) && p.now.Before(p.record.Backoff.Until.Add(claimTime))
}

// updateClaim reserves the next free slot of a full account while a load balancer needs it.
func (p *planner) updateClaim() {
	isFull := p.isRejectedForRoom() || slices.ContainsFunc(p.state.SortedPools(), func(pool *inventory.Pool) bool {
		return cloud.IsDropletLimit(pool.Reason)
	})
	switch left := p.record.SlotClaim.Sub(p.now); {
	case !p.needsSlot || !isFull:
		if !p.record.SlotClaim.IsZero() {
			p.record.SlotClaim, p.out.record = time.Time{}, &p.record
		}
	case left < claimTime/2 || left > claimTime:
		p.record.SlotClaim, p.out.record = p.now.Add(claimTime), &p.record
	}
}

// vacate deletes a lost machine before its replacement exists, if only the lack of room prevents that. It leaves at least two members,
// because a store that shrinks to one loses its sealed secrets.
func (p *planner) vacate(c census, t inventory.Template) bool {
	if len(c.removable) == 0 || len(c.alive) < 2 || slices.ContainsFunc(c.lost, p.isDeleted) {
		return false
	}
	asExtra, _ := p.createBlocker(t, false)
	inItsPlace, _ := p.createBlocker(t, true)
	if !p.isRejectedForRoom() && (asExtra == "" || inItsPlace != "") {
		return false
	}
	p.record.HasVacancy, p.record.Backoff.Until, p.needsSlot = true, p.now, true
	p.remove(c.removable[0], "it was lost, and its replacement needs the room", inventory.MachineDeleting)
	return true
}

// awaitSlot schedules another create for a missing load balancer after the account had no room. The pools wait meanwhile, so the delay
// does not grow. The rejected create uses up neither its name nor limits.creates_hourly.
func (p *planner) awaitSlot(m inventory.Machine, err error) {
	if !p.isRejectedForRoom() {
		p.event(condition.LoadBalancerFailed, m, "could not be added: "+err.Error())
	}
	r := &p.record
	r.Backoff.Until, r.Backoff.Error, r.Backoff.Settings = p.now.Add(minBackoff), err.Error(), p.state.Settings.Mod
	r.LastOrdinal, r.Creates, p.needsSlot = r.LastOrdinal-1, r.Creates[:max(0, len(r.Creates)-1)], true
}
