package webhook

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// maxPending is how many events of one webhook are in memory. The store has the rest.
	maxPending = 500
	// maxAge is how long an event waits for a receiver that fails. The store keeps it for a day (inventory.Journal).
	maxAge = 23 * time.Hour
	// shortestPause and longestPause bound the time between a request that failed and the next.
	shortestPause, longestPause = time.Second, 5 * time.Minute
	// incidentPause replaces longestPause for a receiver of incidents. With sendTimeout, it gets an attempt every 30 seconds.
	incidentPause = 20 * time.Second
	// failuresToReport is how many failures in a row make a condition: some seconds, which a receiver may need to restart.
	failuresToReport = 4
	// waitToReport is the Retry-After from which one failure makes a condition.
	waitToReport = time.Minute
	// longestSuspension bounds Retry-After. It is also the pause after 410 Gone, which Slack sends until an archived channel is restored.
	longestSuspension = time.Hour
	// maxStrikes is how often an event may get no response, or only a proxy's, right after another was accepted, before it is dropped.
	maxStrikes = 3
	// maxSplits is how often a rejected batch is halved.
	maxSplits = 8
)

// outbox is what a term knows of one webhook.
type outbox struct {
	webhook inventory.Webhook
	// pending are the next events, in the order in which they were recorded. isWhole says that they are all there are as of seen;
	// otherwise more are read from the store when these are done.
	pending []inventory.Event
	isWhole bool
	seen    inventory.EventCursor
	// These are what the webhook's record is to have.
	last        string
	dropped     int
	alerts      map[string][]string
	receiver    string
	unannounced []string

	// splits is how often the size limit was halved since the outbox was last empty.
	splits int
	// stale has the IDs of the incidents that this round of refreshes has yet to send. The next round starts at refreshAt.
	stale     []string
	refreshAt time.Time

	// delivered has the ids of accepted events that last has not passed yet.
	delivered map[string]bool
	// acceptedAt is when the receiver last accepted a message, and acceptedCount how many events that covered.
	acceptedAt    time.Time
	acceptedCount int

	// lastTest is the ID of the latest successful test that has ended a pause.
	lastTest string

	isResumed    bool // it has what its record said
	isBusy       bool // a call is in progress
	isJustLoaded bool // nothing was sent since pending was read from the store
	retry
}

// message is the work of one call.
type message struct {
	events []inventory.Event   // each is a request
	ids    []string            // of the pending events that it covers
	alerts map[string][]string // those that it changes; an empty one is resolved
	// announced are the keys of the incidents that it starts, and withheld those that it postpones.
	announced, withheld []string
}

// retry is the state of a receiver that fails. It is zero while the receiver works.
type retry struct {
	failures int // of requests, in a row
	failure  error
	response Answer // to the last failed request
	retryAt  time.Time
	// isAtFault says that the receiver fails the first pending event and has accepted another one since. strikes counts how often.
	isAtFault bool
	strikes   int
}

func (r *retry) isGone() bool { return r.response.Status == http.StatusGone }

// isFailing reports whether the receiver has failed for long enough to tell an operator.
func (r *retry) isFailing() bool {
	return r.failures >= failuresToReport || r.isGone() || r.response.RetryAfter >= waitToReport
}

// mayBlameEvent reports whether the event may have caused the last failure, and not the state of the receiver.
func (r *retry) mayBlameEvent() bool {
	status := r.response.Status
	return r.response.RetryAfter == 0 && status != http.StatusTooManyRequests && status != http.StatusServiceUnavailable && !r.isGone()
}

func (o *outbox) format() format { return formatOf(&o.webhook) }
func (o *outbox) isChat() bool   { return o.format().isChat }
func (o *outbox) textLimit() int { return o.format().maxText >> o.splits }

// capacity returns how many events may be pending.
func (o *outbox) capacity() int {
	if o.isChat() {
		return maxChatPending
	}
	return maxPending
}

// needsReload reports whether the store may have an urgent event that belongs in the next chat message.
func (o *outbox) needsReload() bool { return o.isChat() && !o.isWhole && !o.isJustLoaded }

// isWaiting reports whether a pending event still has to be sent. An open alert is resolved even if the filter has changed since.
func (o *outbox) isWaiting(e inventory.Event) bool {
	endsOpenAlert := e.Type == condition.IncidentResolved && o.hasAlertFor(e.Parameters[condition.ParameterKey])
	return !o.delivered[e.ID] && (endsOpenAlert || Wants(&o.webhook, &e))
}

// due returns the earliest time for the next call.
func (o *outbox) due(v control.View) time.Time {
	paced := o.acceptedAt.Add(o.format().interval)
	if o.isGrouping() && len(o.pending) > 0 {
		if age := v.Now.Add(v.WallAhead).Sub(o.pending[0].Time); age >= 0 { // a previous leader's clock may have been ahead
			paced = timing.Later(paced, v.Now.Add(groupWait-age))
		}
	} else if o.isChat() && o.acceptedCount > maxSimilar && o.isWhole &&
		!slices.ContainsFunc(o.pending, func(e inventory.Event) bool { return isUrgent(e) && o.isWaiting(e) }) {
		paced = o.acceptedAt.Add(burstInterval)
	}
	return timing.Later(paced, o.retryAt)
}

// take adds the events that are new in a state.
func (o *outbox) take(s *inventory.State) {
	if !o.isWhole {
		return
	}
	fresh, missed := o.seen.Next(s)
	if o.isWhole = missed == 0 && len(o.pending)+len(fresh) <= o.capacity(); o.isWhole {
		o.pending = append(o.pending, fresh...)
	}
}

// skip drops the first events for as long as they are not to be sent.
func (o *outbox) skip(now time.Time) {
	for !o.isBusy && len(o.pending) > 0 {
		switch e := o.pending[0]; {
		case !o.isWaiting(e):
			delete(o.delivered, e.ID)
		case o.failures > 0 && now.Sub(e.Time) > maxAge:
			o.dropped++
		default:
			return
		}
		o.pending, o.last = o.pending[1:], o.pending[0].ID
	}
	if len(o.pending) == 0 {
		o.splits = 0
	}
}

// nextMessage returns what is sent now. While the receiver rejects the first event, every other request has a later one: an event that a
// receiver cannot accept must not block the rest. An incident's events stay in order, or a pager would keep it open.
func (o *outbox) nextMessage(st *inventory.State) message {
	waiting := o.pending[:1]
	switch isSuspect := o.failures >= failuresToReport && o.mayBlameEvent(); {
	case isSuspect && o.failures%2 == 1 && !o.isAtFault:
		i := 1 + slices.IndexFunc(o.pending[1:], func(e inventory.Event) bool {
			return o.isWaiting(e) && (!isIncident(&e) || e.Parameters[condition.ParameterKey] != o.pending[0].Parameters[condition.ParameterKey])
		})
		waiting = o.pending[i : i+1]
	case !isSuspect && o.isChat(), o.isGrouping() && !o.isAtFault:
		waiting = slices.DeleteFunc(slices.Clone(o.pending), func(e inventory.Event) bool { return !o.isWaiting(e) })
	}
	if o.isGrouping() {
		return o.groupIncidents(st, waiting)
	}
	e, ids := digest(waiting, o.textLimit())
	return message{events: []inventory.Event{e}, ids: ids}
}

// markDelivered records that the receiver accepted a message.
func (o *outbox) markDelivered(m message, now time.Time) {
	for _, id := range m.ids {
		o.delivered[id] = true
	}
	o.markAnnounced(m)
	maps.Copy(o.alerts, m.alerts)
	maps.DeleteFunc(o.alerts, func(_ string, keys []string) bool { return len(keys) == 0 })
	if len(m.events) == 0 {
		return
	}
	o.acceptedAt, o.acceptedCount = now, len(m.ids)
	if o.failures >= failuresToReport && o.mayBlameEvent() && len(m.ids) > 0 && o.isWaiting(o.pending[0]) {
		o.isAtFault, o.retryAt = true, time.Time{}
		o.strikes++
		return
	}
	o.dropped, o.retry = 0, retry{}
}

// markFailed schedules a retry, or drops the event if the receiver accepts only others.
func (o *outbox) markFailed(ids []string, now time.Time, response Answer, err error) {
	o.failure, o.response = err, response
	if len(ids) > 1 && o.splits < maxSplits &&
		(response.Status == http.StatusBadRequest || response.Status == http.StatusRequestEntityTooLarge) {
		o.splits, o.retryAt = o.splits+1, now.Add(max(shortestPause, o.format().interval))
		return
	}
	isInconclusive := slices.Contains([]int{0, http.StatusRequestTimeout, http.StatusBadGateway, http.StatusGatewayTimeout}, response.Status)
	if o.isAtFault && len(ids) > 0 && ids[0] == o.pending[0].ID && o.mayBlameEvent() && (!isInconclusive || o.strikes >= maxStrikes) {
		o.dropped++
		o.pending, o.last, o.retry = o.pending[1:], ids[0], retry{retryAt: now.Add(shortestPause)}
		return
	}
	o.failures++
	pause := max(control.Backoff(o.failures, shortestPause, o.pauseLimit()), response.RetryAfter)
	if o.isGone() {
		pause = longestSuspension
	}
	o.isAtFault, o.retryAt = false, now.Add(pause)
}

func (o *outbox) pauseLimit() time.Duration {
	if o.webhook.Incidents != "" || o.webhook.NeedsAction {
		return incidentPause
	}
	return longestPause
}

// followTests ends the pause once for each test that the receiver has accepted. It counts as failing until it accepts an event too.
func (o *outbox) followTests(st *inventory.State) {
	for _, e := range slices.Backward(st.Events) {
		if e.Type != condition.WebhookTest || e.Parameters[condition.ParameterWebhook] != o.webhook.Name {
			continue
		}
		if e.ID != o.lastTest {
			o.lastTest = e.ID
			o.retryAt = time.Time{}
		}
		return
	}
}

func (o *outbox) condition() inventory.Condition {
	name := o.webhook.Name
	message := fmt.Sprintf("delivery to webhook %s is failing: %v", name, o.failure)
	if o.isGone() {
		message += "; delivery is suspended, with one attempt an hour, until the webhook is changed"
	}
	if wait := o.response.RetryAfter; wait >= waitToReport && !o.isGone() {
		message += fmt.Sprintf("; it has asked for a pause, so the next attempt follows after %s", wait.Round(time.Minute))
	}
	if o.dropped > 0 {
		message += fmt.Sprintf("; dropped events: %d", o.dropped)
	}
	return inventory.Condition{
		Key: "webhook " + name, Type: condition.WebhookFailing, Message: message, Parameters: map[string]string{condition.ParameterWebhook: name},
		Fix: fmt.Sprintf("`doproxy webhook test %s` shows the response: fix the receiver, "+
			"or change notifications.webhooks with `doproxy apply`", name),
	}
}

// droppedEvent says what a receiver did not get that takes events again.
func droppedEvent(p *inventory.WebhookProgress) inventory.Event {
	count := strconv.Itoa(p.Dropped)
	return inventory.Event{
		Type: condition.WebhookDropped, Parameters: map[string]string{condition.ParameterWebhook: p.Name, condition.ParameterCount: count},
		Message: fmt.Sprintf("webhook %s accepts events again; %s were dropped because they were older than %s or the receiver accepted "+
			"only other events",
			p.Name, count, maxAge),
	}
}

// newestOf returns the id of the event that was recorded last; empty if there is none.
func newestOf(events []inventory.Event) string {
	if len(events) == 0 {
		return ""
	}
	return slices.MaxFunc(events, inventory.CompareRecorded).ID
}
