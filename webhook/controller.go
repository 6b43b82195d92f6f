package webhook

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Sender sends an event to a webhook once. *Client is one.
type Sender interface {
	Send(ctx context.Context, w *inventory.Webhook, e inventory.Event) (Answer, error)
}

// Options are what the controller needs.
type Options struct {
	Keys   inventory.Keys
	Store  inventory.Store // which has the events that the mirror has no longer
	Sender Sender
}

// New returns the controller of webhooks for one term.
func New(o Options) (control.Controller, error) {
	if o.Keys == (inventory.Keys{}) || o.Store == nil || o.Sender == nil {
		return control.Controller{}, errors.New("webhook: no keys, no store or no sender")
	}
	c := &controller{Options: o, outboxes: map[string]*outbox{}}
	return control.Controller{
		Name: "webhooks", Plan: c.plan, CallTimeout: sendTimeout + 5*time.Second,
		IsUnused:    func(s *inventory.State) bool { return len(s.Settings.Webhooks())+s.Webhooks.Len() == 0 },
		MinInterval: 10 * time.Millisecond, RetryMin: 100 * time.Millisecond, RetryMax: 10 * time.Second,
		// A receiver that fails now and then is no news each time, all the less to other webhooks.
		ConditionMemory: time.Hour,
	}, nil
}

type controller struct {
	Options
	outboxes map[string]*outbox // by the webhook's name
	restored int                // State.Restored when the term began
}

func (c *controller) plan(v control.View) control.Plan {
	var plan control.Plan
	report := &control.Report{}
	webhooks := v.State.Settings.Webhooks()
	wanted := map[string]bool{}
	if len(c.outboxes) == 0 {
		c.restored = v.State.Restored
	} else if c.restored != v.State.Restored {
		return plan // the term is about to end: positions from before mean nothing
	}
	for i := range webhooks {
		w := &webhooks[i]
		wanted[w.Name] = true
		o := c.outboxes[w.Name]
		if o == nil {
			o = &outbox{delivered: map[string]bool{}, alerts: map[string][]string{}}
			c.outboxes[w.Name] = o
		}
		if !reflect.DeepEqual(o.webhook, *w) { // what has failed may work now
			o.webhook, o.retry = *w, retry{}
		}
		c.planOutbox(v, o, &plan)
		if o.isFailing() {
			report.Conditions = append(report.Conditions, o.condition())
		}
	}
	for progress := range v.State.Webhooks.Values() {
		if !wanted[progress.Name] {
			var g control.Group
			g.Writes.Add(inventory.Delete(c.Keys, progress))
			plan.Groups = append(plan.Groups, g)
			delete(c.outboxes, progress.Name)
		}
	}
	plan.Report = report
	return plan
}

// planOutbox puts on record how far a webhook has come or, if that is there, sends the next event.
func (c *controller) planOutbox(v control.View, o *outbox, plan *control.Plan) {
	progress := v.State.Webhooks.Get(o.webhook.Name)
	if progress == nil { // it gets what happens from now on
		progress = &inventory.WebhookProgress{Name: o.webhook.Name}
		o.last = newestOf(v.State.Events)
	} else if !o.isResumed {
		o.resume(progress)
	}
	o.isResumed = true
	if !o.isBusy { // what the previous receiver accepts is not announced to this one
		o.followReceiver(v.State, progress.Mod == 0)
	}
	o.followTests(v.State)
	o.take(v.State)
	o.skip(v.Now.Add(v.WallAhead))
	o.dropEnded(v.State)

	switch due := o.due(v); {
	case progress.Mod == 0 || !o.isRecordedIn(progress):
		plan.Groups = append(plan.Groups, c.record(o, progress))
	case o.isBusy:
	case v.Now.Before(due):
		plan.Next = timing.Sooner(plan.Next, due)
	case len(o.pending) > 0 && !o.needsReload():
		plan.Calls = append(plan.Calls, c.send(o, o.nextMessage(v.State)))
	case !o.isWhole:
		plan.Calls = append(plan.Calls, c.load(o, v.State))
	default:
		c.planOpenIncidents(v, o, plan)
	}
}

// planOpenIncidents sends those that a webhook without pending events lacks, or needs again.
func (c *controller) planOpenIncidents(v control.View, o *outbox, plan *control.Plan) {
	m := o.nextAnnouncement(v.State, v.Now.Add(v.WallAhead))
	if m.events == nil && o.webhook.Format == inventory.FormatAlertmanager {
		m = o.nextRefresh(v.State, v.Now)
		plan.Next = timing.Sooner(plan.Next, timing.Later(o.refreshAt, v.Now.Add(time.Second)))
	}
	if m.events != nil {
		plan.Calls = append(plan.Calls, c.send(o, m))
	}
}

// resume continues from where the previous leader was.
func (o *outbox) resume(p *inventory.WebhookProgress) {
	o.last = p.Last
	o.dropped = p.Dropped
	o.receiver = p.Receiver
	if p.Alerts != nil {
		maps.Copy(o.alerts, p.Alerts.ByKey)
		o.unannounced = p.Alerts.Unannounced
	}
}

func (o *outbox) isRecordedIn(p *inventory.WebhookProgress) bool {
	var unannounced []string
	if p.Alerts != nil {
		unannounced = p.Alerts.Unannounced
	}
	isAtSameEvent := o.last == p.Last && o.dropped == p.Dropped
	return isAtSameEvent && o.receiver == p.Receiver && slices.Equal(o.unannounced, unannounced)
}

// record returns the transaction that brings a webhook's record up to date.
func (c *controller) record(o *outbox, stored *inventory.WebhookProgress) (g control.Group) {
	next := *stored
	next.Last = o.last
	next.Dropped = o.dropped
	next.Receiver = o.receiver
	next.Alerts = nil
	if len(o.alerts)+len(o.unannounced) > 0 {
		next.Alerts = &inventory.OpenAlerts{ByKey: maps.Clone(o.alerts), Unannounced: o.unannounced}
	}
	g.Writes.Add(inventory.Put(c.Keys, &next))
	if stored.Dropped > o.dropped {
		g.Events = append(g.Events, droppedEvent(stored))
	}
	return g
}

// send sends a message. The call outlives the term, so that an answer is not lost when another node is to lead.
func (c *controller) send(o *outbox, m message) control.Call {
	w := o.webhook
	call := control.NewCall("send to "+w.Name,
		func(time.Time) { o.isBusy, o.isJustLoaded = true, false },
		func(ctx context.Context) (a Answer, err error) {
			for _, e := range m.events {
				if a, err = c.Sender.Send(ctx, &w, e); err != nil {
					break
				}
			}
			return a, err
		},
		func(a control.Answer[Answer]) {
			o.isBusy = false
			if a.Err == nil {
				o.markDelivered(m, a.Ended)
			} else if reflect.DeepEqual(o.webhook, w) { // a previous URL must not suspend the new one
				o.markFailed(m.ids, a.Ended, a.Value, a.Err)
			}
		}, "webhook", w.Name, "events", m.ids[:min(len(m.ids), 3)])
	call.OutlivesTerm = true
	return call
}

// load reads from the store what follows the last event that is done with.
func (c *controller) load(o *outbox, before *inventory.State) control.Call {
	type listing struct {
		events   []inventory.Event
		revision inventory.Revision
	}
	return control.NewCall("list events",
		func(time.Time) { o.isBusy = true },
		func(ctx context.Context) (l listing, err error) {
			l.events, l.revision, err = inventory.RecordedEvents(ctx, c.Store, c.Keys)
			return l, err
		},
		func(a control.Answer[listing]) {
			o.isBusy = false
			if a.Err != nil {
				o.retryAt = a.Ended.Add(time.Second)
				return
			}
			o.seen = inventory.CursorAfter(before, a.Value.events, a.Value.revision)
			after := inventory.EventsAfter(a.Value.events, o.last)
			o.isWhole = len(after) <= o.capacity()
			o.pending = after[:min(len(after), o.capacity())]
			o.isJustLoaded = true
		})
}
