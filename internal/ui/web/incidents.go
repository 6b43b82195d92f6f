package web

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// incidentSearchInterval is how often the events are read for a problem that has no incident yet.
const incidentSearchInterval = 30 * time.Second

// dateByIncident moves a card's start back to that of its open incident, so that it agrees with the notification.
func (p *Page) dateByIncident(k *card, incidents func() map[string]*pb.Event) {
	if k.Condition == nil || k.Since.IsZero() {
		return
	}

	id := "incident " + k.About + " " + k.ID
	o := p.onsets.get(id, p.Now())
	isStale := !o.wasSearched || p.Now().Sub(o.since) > incidentSearchInterval
	if !o.isKnown && isStale {
		o = onset{since: p.Now(), wasSearched: true}
		if start, ok := incidentStart(incidents(), k.Condition); ok {
			o.since = start
			o.isKnown = true
		}
	}
	o.shown = p.Now()
	p.onsets.put(id, o)

	if o.isKnown && (k.IsFirstSeen || o.since.Before(k.Since)) {
		k.Since = o.since
		k.IsFirstSeen = false
	}
}

// openIncidents returns the event that announced each open incident, by the incident's key. It has none without the store.
func (c cluster) openIncidents(ctx context.Context, conn grpc.ClientConnInterface) map[string]*pb.Event {
	if c.Status.GetStoreError() != "" {
		return nil
	}
	types := []string{string(condition.IncidentStarted), string(condition.IncidentResolved)}
	query := eventQuery{filter: &pb.EventFilter{Types: types}}
	events, _ := query.newest(ctx, conn, api.MaxEventPage) // the cards have other sources of their age

	open := map[string]*pb.Event{}
	for _, e := range events {
		key := e.GetParameters()[condition.ParameterKey]
		if e.GetType() == string(condition.IncidentStarted) {
			open[key] = e
		} else {
			delete(open, key)
		}
	}
	return open
}

// incidentStart returns the earliest start among the incidents of a condition.
func incidentStart(incidents map[string]*pb.Event, c *pb.Condition) (start time.Time, ok bool) {
	for _, e := range incidents {
		since, err := time.Parse(time.RFC3339, e.GetParameters()[condition.ParameterSince])
		if err != nil || !isIncidentOf(e, c) {
			continue
		}
		if !ok || since.Before(start) {
			start = since
			ok = true
		}
	}
	return start, ok
}

// isIncidentOf reports whether an event announced a condition, or another form of the same outage.
func isIncidentOf(e *pb.Event, c *pb.Condition) bool {
	if e.GetPool() != c.GetPool() || e.GetNode() != c.GetNode() {
		return false
	}
	for _, subject := range []string{condition.ParameterHost, condition.ParameterWebhook, inventory.ParameterAddress} {
		if e.GetParameters()[subject] != c.GetParameters()[subject] {
			return false
		}
	}

	announced := e.GetParameters()[condition.ParameterCondition]
	if outage := condition.Of(announced).Paging.Outage; outage != "" {
		return outage == condition.Of(c.GetType()).Paging.Outage
	}
	return announced == c.GetType()
}
