package webhook

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// An open incident is unannounced to a webhook if that was added or changed after its start, or if it is a warning about a pool whose
// outage has paged already. It is sent once the webhook has no other events, and that outage has ended.

// receiverOf identifies where a webhook's incidents go and, after a dot, which ones. It reveals no secret.
func receiverOf(meta *inventory.Meta, w *inventory.Webhook) string {
	hash := func(parts ...any) string {
		return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q %q", meta.HashKey, parts)))
	}
	return hash(w.URL, w.Format, strings.TrimSpace(w.RoutingKey)) + "." + hash(w.Incidents, w.Types, w.Pools)
}

// followReceiver makes the open incidents unannounced if the webhook is new or has changed. A record of an earlier version names no
// receiver, which is no change.
func (o *outbox) followReceiver(st *inventory.State, isNew bool) {
	if st.Meta == nil {
		return
	}
	before := o.receiver
	o.receiver = receiverOf(st.Meta, &o.webhook)
	if isUnchanged := before == o.receiver || before == ""; isUnchanged && !isNew {
		return
	}

	if destination, _, _ := strings.Cut(o.receiver, "."); !strings.HasPrefix(before, destination) {
		clear(o.alerts)
	}
	o.unannounced = nil
	for i := range st.Incidents.Values() {
		if o.webhook.Incidents != "" && !o.hasAlertFor(i.Condition.Key) {
			o.unannounced = lists.Set(o.unannounced, []string{i.Condition.Key})
		}
	}
}

func (o *outbox) hasAlertFor(key string) bool {
	for _, keys := range o.alerts {
		if slices.Contains(keys, key) {
			return true
		}
	}
	return false
}

// joinsOutage reports whether an event starts a lesser incident of a pool whose outage is open in a pager.
func (o *outbox) joinsOutage(e inventory.Event) bool {
	outage := "outage/pool/" + e.Pool
	if e.Pool == "" || e.Parameters[condition.ParameterKey] == outage { // with max_severity, the outage is a warning too
		return false
	}
	isLesser := e.Type == condition.IncidentStarted && e.Parameters[condition.ParameterSeverity] != "critical"
	return isLesser && o.hasAlertFor(outage)
}

// dropEnded forgets the unannounced incidents that are no longer open. It must wait for their pending resolutions to be skipped.
func (o *outbox) dropEnded(st *inventory.State) {
	if len(o.unannounced) == 0 || len(o.pending) > 0 || !o.isWhole {
		return
	}
	isOpen := map[string]bool{}
	for i := range st.Incidents.Values() {
		isOpen[i.Condition.Key] = true
	}
	o.unannounced = slices.DeleteFunc(slices.Clone(o.unannounced), func(key string) bool { return !isOpen[key] })
}

// nextAnnouncement returns a message for unannounced incidents, if one is due. A silenced one starts again when its silence ends.
func (o *outbox) nextAnnouncement(st *inventory.State, now time.Time) message {
	if len(o.unannounced) == 0 {
		return message{}
	}
	var due []inventory.Event
	for _, id := range slices.Sorted(st.Incidents.Keys()) {
		i := st.Incidents.Get(id)
		e := IncidentEvent(i, fmt.Sprintf("%s-%d", i.ID, i.Mod), now)
		isOwed := slices.Contains(o.unannounced, i.Condition.Key) && !i.IsSilenced
		if isOwed && Wants(&o.webhook, &e) && !o.joinsOutage(e) {
			due = append(due, e)
		}
	}
	// An outage goes first, so that its pool's warnings can join it.
	slices.SortStableFunc(due, func(a, b inventory.Event) int {
		return strings.Compare(a.Parameters[condition.ParameterSeverity], b.Parameters[condition.ParameterSeverity])
	})

	if len(due) == 0 {
		return message{}
	}
	if !o.isGrouping() {
		return message{events: due[:1], announced: []string{due[0].Parameters[condition.ParameterKey]}}
	}
	m := o.groupIncidents(st, due)
	m.ids = nil // they are not pending
	return m
}

// markAnnounced records what an accepted message did to the unannounced incidents.
func (o *outbox) markAnnounced(m message) {
	settled := slices.Clone(m.announced)
	for _, e := range o.pending {
		if len(o.unannounced) > 0 && isIncident(&e) && slices.Contains(m.ids, e.ID) {
			settled = append(settled, e.Parameters[condition.ParameterKey])
		}
	}
	left := slices.DeleteFunc(slices.Clone(o.unannounced), func(key string) bool { return slices.Contains(settled, key) })
	o.unannounced = lists.Set(left, m.withheld)
}
