package incident

import (
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// A node that is cut off from its peers reports a store outage that they never hear of. Its alert would stay open if the node were then
// destroyed, and a pager would take a real outage for a duplicate. So the leader resolves that alert on behalf of an absent node.

const (
	// pageTime is how long a node that is cut off may take to send its notification.
	pageTime = 2 * time.Minute
	// repeatInterval is how often a resolution is repeated where nobody sees it, in case the node's notification was late.
	repeatInterval = 5 * time.Minute
	// goneTime is how long a node must have been back, or not seen at its public address, for that to be final.
	goneTime = time.Minute
	// standbyTime is how long the other nodes remember a removed one, in case the leader fails before it has delivered.
	standbyTime = 10 * time.Minute
)

// absence follows a member that does not report although the store works.
type absence struct {
	since time.Time
	// firstSeen and lastSeen are when the node's machine responded on the public network, and not to its peers.
	firstSeen, lastSeen time.Time
	// returned and removed are when the absence ended in that way.
	returned, removed time.Time
	// resolved is when each webhook last accepted a resolution.
	resolved map[string]time.Time
}

// isDue reports whether a webhook is owed a resolution.
func (a *absence) isDue(w *inventory.Webhook, now time.Time) bool {
	last, isRemoved := a.resolved[w.Name], !a.removed.IsZero()
	switch {
	case !a.returned.IsZero(): // the node resolves its own alert
		return false
	case webhook.IgnoresNeedlessResolutions(w) && isRemoved:
		return last.Before(a.removed)
	case webhook.IgnoresNeedlessResolutions(w):
		return now.Sub(a.since) >= pageTime && now.Sub(last) >= repeatInterval
	case !a.lastSeen.After(last): // people read the others, so it takes a sign that the node could notify
		return false
	case isRemoved, now.Sub(a.lastSeen) >= goneTime:
		return true
	}
	return last.IsZero() && now.Sub(a.firstSeen) >= pageTime
}

// isOver reports whether an absence can be forgotten.
func (a *absence) isOver(isLeader bool, webhooks []inventory.Webhook, now time.Time) bool {
	switch {
	case !a.returned.IsZero(): // until then, the watchdogs exchange notices with the node
		return now.Sub(a.returned) >= goneTime
	case a.removed.IsZero():
		return false
	case !isLeader:
		return now.Sub(a.removed) >= standbyTime
	}
	isOwed := slices.ContainsFunc(webhooks, func(w inventory.Webhook) bool { return w.Incidents != "" && a.isDue(&w, now) })
	return !isOwed || now.Sub(a.removed) >= deliveryTime
}

// followAbsences starts and ends absences by a current state.
func (w *Watchdog) followAbsences(st *inventory.State, now time.Time) {
	for name, m := range st.Members.All() {
		a := w.absences[name]
		isFollowed := a != nil && a.returned.IsZero() && a.removed.IsZero()
		if !isFollowed && name != w.o.Node && st.Nodes.Get(name) == nil && !wasDrainedFirst(m) {
			w.absences[name] = &absence{since: now, resolved: map[string]time.Time{}}
		}
	}

	for name, a := range w.absences {
		switch {
		case !a.returned.IsZero(), !a.removed.IsZero():
		case st.Nodes.Get(name) != nil:
			a.returned = now
		case st.Members.Get(name) == nil:
			a.removed = now
		}
	}
	maps.DeleteFunc(w.absences, func(_ string, a *absence) bool {
		return a.isOver(st.Leader.Name == w.o.Node, st.Settings.Webhooks(), now)
	})
}

// wasDrainedFirst reports whether a node was drained before it became unresponsive. Such a node reports no outage.
func wasDrainedFirst(m *inventory.Member) bool {
	return !m.Drained.IsZero() && (m.Silent.IsZero() || !m.Drained.After(m.Silent))
}

// lookForAbsent records which absent nodes are cut off from their peers, as opposed to stopped.
func (w *Watchdog) lookForAbsent(ctx context.Context, st *inventory.State, results []peer.Result[peerStatus]) {
	var names []string
	for _, r := range results {
		isAgentStopped := errors.Is(r.Err, syscall.ECONNREFUSED)
		if w.absences[r.Node] != nil && r.Err != nil && !isAgentStopped {
			names = append(names, r.Node)
		}
	}

	responses := probeAll(ctx, publicAddresses(st, names), w.o.Site.connect)
	for _, name := range names {
		m := st.Members.Get(name)
		if m == nil {
			continue
		}
		response, wasProbed := responses[m.PublicIPv4]
		if isMachineUp := response.err == nil || errors.Is(response.err, syscall.ECONNREFUSED); wasProbed && isMachineUp {
			w.absences[name].markSeen(time.Now())
		}
	}
}

func (a *absence) markSeen(now time.Time) {
	if a.firstSeen.IsZero() {
		a.firstSeen = now
	}
	a.lastSeen = now
}

// resolveForAbsent delivers the resolutions that are due.
func (w *Watchdog) resolveForAbsent(ctx context.Context, st *inventory.State) {
	for name, a := range w.absences {
		e := w.resolutionFor(st, name, a)
		w.send(ctx, st.Settings.Webhooks(), func(h *inventory.Webhook) *inventory.Event {
			if a.isDue(h, time.Now()) && webhook.Wants(h, &e) {
				return &e
			}
			return nil
		}, func(h *inventory.Webhook, _ *inventory.Event) { a.resolved[h.Name] = time.Now() })
	}
}

// resolutionFor returns the event that ends the outage which a node may have reported. Alertmanager matches it by its type and node too.
func (w *Watchdog) resolutionFor(st *inventory.State, node string, a *absence) inventory.Event {
	i := w.newOutage(st, storeKey, inventory.Condition{Type: inventory.EventStoreUnreachable, Node: node}, a.since)
	e := resolvedEvent(i, ulid.Make().String(), time.Now())
	e.Message = "resolved: the store works. If " + node + " reported an outage of the store, it was the one that was cut off"
	return e
}
