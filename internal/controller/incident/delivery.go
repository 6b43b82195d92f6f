package incident

import (
	"context"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// deliver sends a notice to the webhooks that lack it. problem is the current one, and is not nil if the notice is open.
func (w *Watchdog) deliver(ctx context.Context, n notice, problem *inventory.Condition, save func(notice)) {
	// Each attempt checks the site again, because advice that has waited for a pager or a network may have become harmful.
	explain := sync.OnceValue(func() inventory.Condition {
		r := newReach(w.o.State(), responsesOf(w.ask(ctx, peerRequest{WantsReport: true})))
		r.site = probeAll(ctx, r.addresses(), w.o.Site.request)
		if n.Incident.Condition.Key == storeKey && len(n.Delivered) == 0 {
			w.addresses.observe(r, true, time.Now())
		}
		return r.explain(*problem)
	})

	w.send(ctx, w.o.State().Settings.Webhooks(), func(h *inventory.Webhook) *inventory.Event {
		e := n.next(h, time.Now())
		if e == nil || !n.isOpen() {
			return e
		}
		current := *e
		current.Message = secret.Hide(explain().Message)
		current.Fix = withCommand(secret.Hide(explain().Fix))
		return &current
	}, func(h *inventory.Webhook, e *inventory.Event) { save(n.withReceipts(receipt(h.Name, e.Type))) })
}

// send sends each webhook its next event, if it has one and is not waiting for a retry. It sends concurrently, so that a broken webhook
// does not delay the pager. The calls of onAccept do not overlap.
func (w *Watchdog) send(
	ctx context.Context, webhooks []inventory.Webhook,
	next func(*inventory.Webhook) *inventory.Event, onAccept func(*inventory.Webhook, *inventory.Event),
) {
	due := map[*inventory.Webhook]*inventory.Event{}
	for _, h := range webhooks {
		if time.Now().Before(w.retryAt[h.Name]) {
			continue
		}
		if e := next(&h); e != nil {
			due[&h] = e
		}
	}

	var mu sync.Mutex
	var sends sync.WaitGroup
	for h, e := range due {
		sends.Go(func() {
			response, err := w.o.Sender.Send(ctx, h, *e)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				w.o.Logger.Warn("cannot notify a webhook of the store outage", "webhook", h.Name, "error", err)
				w.retryAt[h.Name] = time.Now().Add(max(retryInterval, response.RetryAfter))
				return
			}
			onAccept(h, e)
		})
	}
	sends.Wait()
}
