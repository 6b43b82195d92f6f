package incident

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

// Mirror is a node's copy of the inventory.
type Mirror interface {
	State() *inventory.State
	Subscribe() (wake <-chan struct{}, cancel func())
}

// Ledger runs on every node, and remembers each incident until its resolution is delivered. A restored or rebuilt store may have lost the
// incident, which would leave it open in the pager. The leader starts it again if its cause persists. Otherwise the ledger resolves it.
type Ledger struct {
	Node string
	// Path is the file that keeps the incidents across restarts.
	Path    string
	Mirror  Mirror
	Store   inventory.Store
	Keys    inventory.Keys
	Sources Sources
	Logger  *slog.Logger

	entries []*ledgerEntry
}

// ledgerEntry is kept on disk, so its JSON members are permanent.
type ledgerEntry struct {
	Incident inventory.Incident `json:"incident"`
	// Revision precedes that of the incident's resolution.
	Revision inventory.Revision `json:"revision"`

	absentSince time.Time // zero unless a working store lacks the incident
}

// Run follows the incidents until ctx ends.
func (l *Ledger) Run(ctx context.Context) error {
	if data, err := os.ReadFile(l.Path); err != nil || json.Unmarshal(data, &l.entries) != nil || slices.Contains(l.entries, nil) {
		l.entries = nil
	}
	wake, cancel := l.Mirror.Subscribe()
	defer cancel()
	for tick := time.Tick(retryInterval); ; {
		l.observe(l.Mirror.State())
		select {
		case <-ctx.Done():
			return nil
		case <-wake:
		case <-tick:
			if err := l.resolveAbsent(ctx); err != nil && ctx.Err() == nil {
				l.Logger.Warn("cannot check yet whether past incidents were resolved", "error", err)
			}
		}
	}
}

// observe adds the stored incidents, and records since when the others are absent.
func (l *Ledger) observe(st *inventory.State) {
	isChanged := false
	for i := range st.Incidents.Values() {
		if slices.ContainsFunc(l.entries, func(e *ledgerEntry) bool { return e.isCurrent(i) }) {
			continue
		}
		l.entries = slices.DeleteFunc(l.entries, func(e *ledgerEntry) bool { return e.Incident.ID == i.ID })
		// A restored incident keeps its own revision, which may precede a resolution that it has since undone.
		l.entries = append(l.entries, &ledgerEntry{Incident: *i, Revision: st.Revision})
		isChanged = true
	}
	for _, e := range l.entries {
		switch {
		case st.Incidents.Get(e.Incident.ID) != nil || l.Sources.StoreProblem() != nil:
			e.absentSince = time.Time{}
		case e.absentSince.IsZero():
			e.absentSince, e.Revision = time.Now(), min(e.Revision, st.Revision) // a new store counts from the beginning
		}
	}
	if isChanged {
		l.save()
	}
}

// resolveAbsent forgets the incidents whose resolution was delivered, and records one for those that have none. Nodes take turns, so that
// the later ones find it.
func (l *Ledger) resolveAbsent(ctx context.Context) error {
	st := l.Mirror.State()
	due := slices.DeleteFunc(slices.Clone(l.entries), func(e *ledgerEntry) bool {
		turn := 1 + slices.Index(slices.Sorted(st.Members.Keys()), l.Node)
		return e.absentSince.IsZero() || time.Since(e.absentSince) < rediscoveryTime+time.Duration(turn)*takeoverDelay
	})
	if len(due) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	events, _, err := inventory.RecordedEvents(ctx, l.Store, l.Keys)
	if err != nil {
		return err
	}
	defer l.save()
	conditions := l.Sources.Conditions()
	for _, e := range due {
		e.absentSince = time.Now()
		switch i := slices.IndexFunc(events, e.isResolvedBy); {
		case i >= 0 && isDelivered(st, events, events[i]):
			l.entries = slices.DeleteFunc(l.entries, func(other *ledgerEntry) bool { return other == e })
		case i < 0 && !isUnresolved(e.Incident.Condition, conditions):
			if err := l.resolve(ctx, st, &e.Incident); err != nil {
				return err
			}
		}
	}
	return nil
}

// isCurrent reports whether the entry has this version of a stored incident, which has not been absent since.
func (e *ledgerEntry) isCurrent(i *inventory.Incident) bool {
	isSameVersion := e.Incident.ID == i.ID && e.Incident.Mod == i.Mod
	return isSameVersion && e.absentSince.IsZero()
}

func (e *ledgerEntry) isResolvedBy(event inventory.Event) bool {
	return event.Type == condition.IncidentResolved && event.Mod > e.Revision &&
		event.Parameters[condition.ParameterKey] == e.Incident.Condition.Key
}

// isDelivered reports whether every webhook subscribed to one of the recorded events is past it.
func isDelivered(st *inventory.State, events []inventory.Event, e inventory.Event) bool {
	return !slices.ContainsFunc(st.Settings.Webhooks(), func(w inventory.Webhook) bool {
		progress := st.Webhooks.Get(w.Name)
		return webhook.Wants(&w, &e) && progress != nil &&
			slices.ContainsFunc(inventory.EventsAfter(events, progress.Last), func(later inventory.Event) bool { return later.ID == e.ID })
	})
}

// resolve records an incident's resolution, unless the leader has started it again or the store has changed.
func (l *Ledger) resolve(ctx context.Context, st *inventory.State, i *inventory.Incident) error {
	if st.Meta == nil {
		return inventory.ErrWiped
	}
	event := resolvedEvent(i, ulid.Make().String(), time.Now())
	if outageOf(i.Condition) == condition.PoolOutage {
		event.Message += " (the store lost this incident, and no request has confirmed the recovery)"
	}
	isAbsent, _ := inventory.Delete(l.Keys, &inventory.Incident{ID: i.ID})
	_, err := l.Store.Commit(ctx, inventory.Txn{
		Guards: []inventory.Guard{isAbsent, {Key: l.Keys.Meta(), Mod: st.Meta.Mod}},
		Ops:    []inventory.Op{inventory.Overwrite(l.Keys, &event, 0)},
	})
	return err
}

func (l *Ledger) save() {
	data, err := json.Marshal(l.entries)
	if err == nil {
		err = inventory.WritePrivate(l.Path, data)
	}
	if err != nil {
		l.Logger.Warn("cannot save the open incidents: they stay unresolved if the store loses them", "error", err)
	}
}
