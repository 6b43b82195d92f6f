package incident

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/google/renameio/v2"
	"github.com/oklog/ulid/v2"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

const (
	storeKey = "outage/store"
	// takeoverDelay is how long a notice's sender must be unreachable before another node replaces it.
	takeoverDelay = 15 * time.Second
	// retryInterval is the pause after a failed delivery, and between checks while no webhook gets incidents.
	retryInterval = 10 * time.Second
)

// WatchdogOptions are the dependencies of a Watchdog.
type WatchdogOptions struct {
	Node string
	// Path is the file that keeps the latest outage across restarts.
	Path         string
	State        func() *inventory.State
	StoreProblem func() *inventory.Condition
	Peers        *peer.Network
	Sender       webhook.Sender
	Logger       *slog.Logger
}

// Watchdog runs on every node, and notifies of a store outage without using the store. Nodes that reach each other send one notification.
// Nodes that do not each send their own, with the same key.
type Watchdog struct {
	o   WatchdogOptions
	ask peer.Query[struct{}, peerStatus]

	// These are when the check last found this node's store working, no node's store working, and the sender reachable.
	workedAt, failedAt, senderSeenAt time.Time
	retryAt                          map[string]time.Time // by webhook

	mu     sync.Mutex
	notice notice
}

// peerStatus is a node's response to the other watchdogs.
type peerStatus struct {
	HasStore bool   `json:"has_store,omitempty"`
	MayOpen  bool   `json:"may_open,omitempty"`
	Notice   notice `json:"notice"`
}

// NewWatchdog returns a watchdog that continues from its file, and responds to its peers.
func NewWatchdog(o WatchdogOptions) *Watchdog {
	now := time.Now()
	w := &Watchdog{o: o, workedAt: now, failedAt: now, senderSeenAt: now, retryAt: map[string]time.Time{}}
	var saved notice
	if data, err := os.ReadFile(o.Path); err == nil && json.Unmarshal(data, &saved) == nil && saved.Incident != nil {
		w.notice = saved
	}
	w.ask = peer.Register(o.Peers, "store-outage", func(context.Context, struct{}) (peerStatus, error) {
		st := o.State()
		m := st.Members.Get(o.Node)
		// A node that is being removed or migrated loses the store by design.
		isInService := m != nil && m.Drained.IsZero() && m.Leaving.IsZero() && !errors.Is(st.Err, inventory.ErrMoved)
		return peerStatus{HasStore: o.StoreProblem() == nil, MayOpen: isInService && hasSubscribers(st), Notice: w.current()}, nil
	})
	return w
}

func hasSubscribers(st *inventory.State) bool {
	return slices.ContainsFunc(st.Settings.Webhooks(), func(w inventory.Webhook) bool { return w.Incidents != "" })
}

// Run watches the store until ctx ends. It queries other nodes only during an outage.
func (w *Watchdog) Run(ctx context.Context) error {
	for {
		interval := checkInterval
		if st := w.o.State(); hasSubscribers(st) {
			w.check(ctx, st.Settings.Webhooks())
		} else {
			interval, w.workedAt = retryInterval, time.Now()
		}
		if timing.Sleep(ctx, interval) != nil {
			return nil
		}
	}
}

func (w *Watchdog) check(ctx context.Context, webhooks []inventory.Webhook) {
	n, problem, now := w.current(), w.o.StoreProblem(), time.Now()
	if problem == nil {
		w.workedAt = now
		if !n.isOpen() && !slices.ContainsFunc(webhooks, func(h inventory.Webhook) bool { return n.next(&h, now) != nil }) {
			return
		}
	}
	nodes := slices.DeleteFunc(w.ask(ctx, struct{}{}), func(r peer.Result[peerStatus]) bool { return r.Err != nil })
	if ctx.Err() != nil {
		return
	}
	n = w.advance(n, problem, nodes, time.Now())
	w.save(n)
	if n.Sender == w.o.Node {
		w.deliver(ctx, n, webhooks)
	}
}

// advance merges the notices of the reachable nodes, which are sorted by name, and opens, resolves or takes over the result.
func (w *Watchdog) advance(n notice, problem *inventory.Condition, nodes []peer.Result[peerStatus], now time.Time) notice {
	first := func(matches func(peerStatus) bool) string {
		for _, r := range nodes {
			if matches(r.Value) {
				return r.Node
			}
		}
		return ""
	}
	for _, r := range nodes {
		n = n.merge(r.Value.Notice)
	}
	if first(func(t peerStatus) bool { return t.HasStore }) == "" {
		w.failedAt = now
	} else {
		w.workedAt = now // if only this node is affected, the leader reports it
	}
	if slices.ContainsFunc(nodes, func(r peer.Result[peerStatus]) bool { return r.Node == n.Sender }) {
		w.senderSeenAt = now
	}
	delay := criticalDelay
	self := slices.IndexFunc(nodes, func(r peer.Result[peerStatus]) bool { return r.Node == w.o.Node })
	for _, r := range nodes[:self] { // nodes take turns, so that one in a crash loop does not silence the others
		if r.Value.MayOpen {
			delay += takeoverDelay
		}
	}
	switch {
	case !n.isOpen() && problem != nil && nodes[self].Value.MayOpen && now.Sub(w.workedAt) >= delay:
		responding := lists.Map(nodes, func(r peer.Result[peerStatus]) string { return r.Node })
		i := newIncident(w.o.State(), storeKey, newReach(w.o.State(), responding).explain(*problem), w.workedAt)
		return notice{Incident: i, Sender: w.o.Node, Events: []inventory.Event{startedEvent(i, idAfter(n.id(), now), now)}}
	case n.isOpen() && n.Sender == w.o.Node && now.Sub(w.failedAt) >= resolveDelay:
		n.Events = []inventory.Event{n.Events[0], resolvedEvent(n.Incident, idAfter(n.id(), now), now)}
	case n.id() != "" && now.Sub(w.senderSeenAt) >= takeoverDelay &&
		first(func(t peerStatus) bool { return t.Notice.id() == n.id() }) == w.o.Node:
		n.Sender, n.Term = w.o.Node, n.Term+1
	}
	return n
}

// idAfter returns an event ID that sorts after another, even if this node's clock is behind.
func idAfter(previous string, now time.Time) string {
	last, _ := ulid.Parse(previous) // zero if there is none
	return ulid.MustNew(max(ulid.Timestamp(now), last.Time()+1), ulid.DefaultEntropy()).String()
}

// deliver sends concurrently, so that a broken webhook does not delay the pager.
func (w *Watchdog) deliver(ctx context.Context, n notice, webhooks []inventory.Webhook) {
	var sends sync.WaitGroup
	pauses := make([]time.Duration, len(webhooks))
	for i, h := range webhooks {
		e := n.next(&h, time.Now())
		if e == nil || time.Now().Before(w.retryAt[h.Name]) {
			continue
		}
		sends.Go(func() {
			if response, err := w.o.Sender.Send(ctx, &h, *e); err != nil {
				w.o.Logger.Warn("cannot notify a webhook of the store outage", "webhook", h.Name, "error", err)
				pauses[i] = max(retryInterval, response.RetryAfter)
				return
			}
			w.save(n.withReceipts(receipt(&h, e)))
		})
	}
	sends.Wait()
	for i, pause := range pauses {
		if pause > 0 {
			w.retryAt[webhooks[i].Name] = time.Now().Add(pause)
		}
	}
}

func (w *Watchdog) current() notice {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.notice
}

// save merges a notice into this node's copy. A full disk does not stop notifications.
func (w *Watchdog) save(n notice) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n = w.notice.merge(n); reflect.DeepEqual(n, w.notice) {
		return
	}
	w.notice = n
	data, err := json.Marshal(n)
	if err == nil {
		err = renameio.WriteFile(w.o.Path, data, 0o600)
	}
	if err != nil {
		w.o.Logger.Warn("cannot save the store outage: a restart may repeat its notification", "error", err)
	}
}
