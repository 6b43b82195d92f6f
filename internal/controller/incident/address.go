package incident

import (
	"context"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
)

// addressKey is the incident of a reserved IP that stops responding during a store outage. A pager would drop a second notification
// with storeKey as a duplicate. The sender of the outage's notice also opens, resolves and delivers this one.
const addressKey = "outage/address"

// addressState is what the sender's requests have found of a reserved IP during the open outage.
type addressState struct {
	isDown bool
	since  time.Time
	// isReported is set while it has been down ever since the outage's own notification said so.
	isReported bool
}

// addressStates has the state of each reserved IP that was requested.
type addressStates map[netip.Addr]addressState

func (all addressStates) observe(r reach, isReported bool, now time.Time) {
	for _, address := range r.reservedIPs() {
		isDown := r.site[address].err != nil
		if before, isKnown := all[address]; isReported || !isKnown || before.isDown != isDown {
			all[address] = addressState{isDown: isDown, since: now, isReported: isReported}
		}
	}
}

// judge reports whether an address has newly failed, and whether all such addresses have recovered. Without evidence, neither is true.
func (all addressStates) judge(now time.Time) (hasFailed, haveRecovered bool) {
	haveRecovered = len(all) > 0
	for _, s := range all {
		if s.isReported {
			continue
		}
		if s.isDown && now.Sub(s.since) >= criticalDelay {
			return true, false
		}
		if s.isDown || now.Sub(s.since) < resolveDelay {
			haveRecovered = false
		}
	}
	return false, haveRecovered
}

// followAddresses merges the reachable nodes' notices about the reserved IPs. The sender then advances and delivers the result.
func (w *Watchdog) followAddresses(
	ctx context.Context, problem *inventory.Condition, nodes []peer.Result[peerStatus], isOutage, isProbing bool,
) {
	for _, r := range nodes {
		w.saveAddress(r.Value.Address)
	}
	outage := w.current()
	if outage.Sender != w.o.Node {
		clear(w.addresses)
		return
	}

	var stuck *inventory.Condition
	if isOutage {
		stuck = &inventory.Condition{Type: condition.StoreFailoverBlocked, Fix: problem.Fix,
			Message: "a reserved IP has stopped responding, and cannot fail over while the store is out"}
	}
	// A node that may be cut off could not hand this notice to another one, and so may never resolve it.
	switch r := newReach(w.o.State(), nodes); {
	case !outage.isOpen():
		clear(w.addresses)
		w.resolveAddress(time.Now())
	case isOutage && isProbing && !r.mayBeCutOff():
		r.site = probeAll(ctx, r.reservedIPs(), w.o.Site.request)
		w.addresses.observe(r, false, time.Now())
		w.advanceAddress(*stuck, time.Now())
	}

	if n := w.currentAddress(); isOutage || !n.isOpen() {
		w.deliver(ctx, n, stuck, w.saveAddress)
	}
}

func (w *Watchdog) advanceAddress(stuck inventory.Condition, now time.Time) {
	n := w.currentAddress()
	switch hasFailed, haveRecovered := w.addresses.judge(now); {
	case haveRecovered:
		w.resolveAddress(now)
	case hasFailed && !n.isOpen():
		i := w.newOutage(w.o.State(), addressKey, stuck, now.Add(-criticalDelay))
		w.saveAddress(notice{Incident: i, Events: []inventory.Event{startedEvent(i, idAfter(n.id(), now), now)}})
	}
}

func (w *Watchdog) resolveAddress(now time.Time) {
	if n := w.currentAddress(); n.isOpen() {
		n.Events = []inventory.Event{n.Events[0], resolvedEvent(n.Incident, idAfter(n.id(), now), now)}
		w.saveAddress(n)
	}
}

func (w *Watchdog) currentAddress() notice {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.saved.Address
}

// saveAddress merges a notice about the reserved IPs into this node's copy.
func (w *Watchdog) saveAddress(n notice) {
	if n.Incident == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	next := w.saved
	next.Address = next.Address.merge(n)
	w.write(next)
}
