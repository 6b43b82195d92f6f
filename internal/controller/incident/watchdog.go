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

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

const (
	storeKey = "outage/store"
	// takeoverDelay is how long a notice's sender must be unreachable before another node replaces it.
	takeoverDelay = 15 * time.Second
	// migrationDelay is how long a migration may leave the cluster without a leader. The operator has to restart an agent first.
	migrationDelay = time.Minute
	// retryInterval is the pause after a failed delivery, and between checks while no webhook gets incidents.
	retryInterval = 10 * time.Second
	// probeInterval is the pause between queries while the store works, and between connections to public addresses.
	probeInterval = 5 * time.Second
	// maxCheckTime is the most that counts of the time between two checks. A frozen agent has observed nothing of the rest.
	maxCheckTime = 5 * time.Second
)

// WatchdogOptions are the dependencies of a Watchdog.
type WatchdogOptions struct {
	Node string
	// Path is the file that keeps the latest outage across restarts.
	Path         string
	State        func() *inventory.State
	StoreProblem func() *inventory.Condition
	// Report returns what this node's HAProxy finds at the moment.
	Report func() *inventory.Node
	Peers  *peer.Network
	Site   Site
	Sender webhook.Sender
	Logger *slog.Logger
}

// Watchdog runs on every node, and notifies of a store outage without using the store. Nodes that reach each other send one notification.
// Nodes that do not each send their own, with the same key. If the store works for the others, their leader resolves it (absence.go).
type Watchdog struct {
	o   WatchdogOptions
	ask peer.Query[peerRequest, peerStatus]

	// These are when the check last found a node's store working, no node's store working, and the sender reachable.
	workedAt, failedAt, senderSeenAt time.Time
	// othersSeenAt is when a node beyond this one's reach last accepted clients during the open outage, or zero.
	othersSeenAt        time.Time
	checkedAt, probedAt time.Time
	retryAt             map[string]time.Time // by webhook
	absences            map[string]*absence  // by node
	addresses           addressStates

	mu    sync.Mutex
	saved savedOutage
	// toldAt is when a node whose store works last queried this one.
	toldAt time.Time
}

// savedOutage is the watchdog's file, so its JSON members are permanent.
type savedOutage struct {
	notice
	// Address is the latest incident with addressKey.
	Address notice `json:"address,omitzero"`
	// LaunchName is a part of an alert's key that the inventory on disk lacks.
	LaunchName string `json:"launch_name,omitempty"`
}

// peerRequest is a watchdog's query.
type peerRequest struct {
	HasStore    bool `json:"has_store,omitempty"`
	WantsReport bool `json:"wants_report,omitempty"`
}

// peerStatus is a node's response to the other watchdogs.
type peerStatus struct {
	HasStore bool   `json:"has_store,omitempty"`
	MayOpen  bool   `json:"may_open,omitempty"`
	Notice   notice `json:"notice"`
	Address  notice `json:"address,omitzero"`
	// Report is nil unless it was requested. Older versions never send it.
	Report *inventory.Node `json:"report,omitempty"`
}

// NewWatchdog returns a watchdog that continues from its file, and responds to its peers.
func NewWatchdog(o WatchdogOptions) *Watchdog {
	now := time.Now()
	w := &Watchdog{
		o: o, workedAt: now, failedAt: now, senderSeenAt: now, checkedAt: now,
		retryAt: map[string]time.Time{}, absences: map[string]*absence{}, addresses: addressStates{},
	}
	var saved savedOutage
	if data, err := os.ReadFile(o.Path); err == nil && json.Unmarshal(data, &saved) == nil {
		w.saved.LaunchName = saved.LaunchName
		if saved.Incident != nil {
			w.saved.notice = saved.notice
		}
		if saved.Address.Incident != nil {
			w.saved.Address = saved.Address
		}
	}
	w.ask = peer.Register(o.Peers, "store-outage", w.respond)
	return w
}

func (w *Watchdog) respond(_ context.Context, request peerRequest) (peerStatus, error) {
	st := w.o.State()
	m := st.Members.Get(w.o.Node)
	// A node that is being removed loses the store by design.
	isInService := m != nil && m.Drained.IsZero() && m.Leaving.IsZero()
	status := peerStatus{HasStore: w.o.StoreProblem() == nil, MayOpen: isInService && hasSubscribers(st)}
	if request.WantsReport {
		status.Report = w.o.Report()
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if request.HasStore && !status.HasStore {
		w.toldAt = time.Now()
	}
	status.Notice = w.saved.notice
	status.Address = w.saved.Address
	return status, nil
}

func hasSubscribers(st *inventory.State) bool {
	return slices.ContainsFunc(st.Settings.Webhooks(), func(w inventory.Webhook) bool { return w.Incidents != "" })
}

// Run watches the store until ctx ends. It queries other nodes only around an outage, and while a node is absent.
func (w *Watchdog) Run(ctx context.Context) error {
	for {
		interval := checkInterval
		if st := w.o.State(); hasSubscribers(st) {
			w.check(ctx, st)
		} else {
			interval, w.workedAt, w.checkedAt = retryInterval, time.Now(), time.Now()
		}
		if timing.Sleep(ctx, interval) != nil {
			return nil
		}
	}
}

func (w *Watchdog) check(ctx context.Context, st *inventory.State) {
	problem, now := w.o.StoreProblem(), w.tick()
	isProbing := now.Sub(w.probedAt) >= probeInterval
	if problem == nil {
		w.workedAt = now
		w.saveLaunchName(st)
		w.followAbsences(st, now)
		// After a start or an outage, another node may have a notice that has to outlive it.
		mayLackNotice := len(w.absences) > 0 || now.Sub(w.failedAt) < resolveDelay
		needsPeers := w.isPending(st.Settings.Webhooks(), now) || mayLackNotice && isProbing
		if !needsPeers {
			return
		}
	}

	results := w.ask(ctx, peerRequest{HasStore: problem == nil})
	if ctx.Err() != nil {
		return
	}
	isOutage := w.observe(problem, results, w.tick())
	n := w.advance(problem, isOutage, responsesOf(results), time.Now())
	w.save(n)
	// A notification that was held up is false if the store has come back since, or has failed again.
	if n.Sender == w.o.Node && n.isOpen() == isOutage {
		w.deliver(ctx, w.current(), problem, w.save)
	}
	w.followAddresses(ctx, problem, responsesOf(results), isOutage, isProbing)

	if isProbing {
		w.probedAt = now
		w.probe(ctx, st, results, isOutage)
	}
}

func (w *Watchdog) isPending(webhooks []inventory.Webhook, now time.Time) bool {
	return w.current().isPending(webhooks, now) || w.currentAddress().isPending(webhooks, now)
}

// probe follows the nodes that this one does not reach, from whichever side of a partition it is on.
func (w *Watchdog) probe(ctx context.Context, st *inventory.State, results []peer.Result[peerStatus], isOutage bool) {
	n := w.current()
	if isOutage {
		if r := newReach(st, responsesOf(results)); n.isOpen() && n.Sender == w.o.Node && r.mayBeCutOff() {
			w.lookForOthers(ctx, r)
		}
		return
	}

	w.othersSeenAt = time.Time{}
	w.lookForAbsent(ctx, st, results)
	isLeader := w.o.StoreProblem() == nil && w.o.State().Leader.Name == w.o.Node
	if isLeader && !n.isOpen() {
		w.resolveForAbsent(ctx, st)
	}
}

// lookForOthers records whether a node beyond this one's reach still accepts clients.
func (w *Watchdog) lookForOthers(ctx context.Context, r reach) {
	for _, response := range probeAll(ctx, publicAddresses(r.state, r.silent), w.o.Site.connect) {
		if response.err == nil {
			w.othersSeenAt = time.Now()
		}
	}
}

// tick returns the time, and takes out of the watchdog's delays the time for which it did not run.
func (w *Watchdog) tick() time.Time {
	now := time.Now()
	if now.Sub(w.checkedAt) > maxCheckTime {
		unobserved := now.Sub(w.checkedAt) - maxCheckTime
		for _, t := range []*time.Time{&w.workedAt, &w.failedAt, &w.senderSeenAt, &w.othersSeenAt} {
			if !t.IsZero() {
				*t = t.Add(unobserved)
			}
		}
	}
	w.checkedAt = now
	return now
}

func responsesOf(results []peer.Result[peerStatus]) []peer.Result[peerStatus] {
	return slices.DeleteFunc(slices.Clone(results), func(r peer.Result[peerStatus]) bool { return r.Err != nil })
}

// observe records and reports whether the store is out for all that this node knows. If only some nodes lack it, the leader reports that.
func (w *Watchdog) observe(problem *inventory.Condition, results []peer.Result[peerStatus], now time.Time) (isOutage bool) {
	w.mu.Lock()
	wasTold := now.Sub(w.toldAt) < 2*probeInterval
	w.mu.Unlock()
	hasStore := func(r peer.Result[peerStatus]) bool { return r.Err == nil && r.Value.HasStore }
	// A node that returns after its removal still finds itself in its old state.
	isRejection := func(r peer.Result[peerStatus]) bool { return errors.Is(r.Err, peer.ErrRejected) }
	wasRemoved := len(responsesOf(results)) == 1 && slices.ContainsFunc(results, isRejection)

	if problem == nil || wasTold || wasRemoved || slices.ContainsFunc(results, hasStore) {
		w.workedAt = now
		return false
	}
	w.failedAt = now
	return true
}

// advance merges the notices of the reachable nodes, which are sorted by name, and opens, resolves or takes over the result.
func (w *Watchdog) advance(problem *inventory.Condition, isOutage bool, nodes []peer.Result[peerStatus], now time.Time) notice {
	n := w.current()
	for _, r := range nodes {
		n = n.merge(r.Value.Notice)
	}
	if slices.ContainsFunc(nodes, func(r peer.Result[peerStatus]) bool { return r.Node == n.Sender }) {
		w.senderSeenAt = now
	}

	delay := outageDelay(w.o.State())
	self := slices.IndexFunc(nodes, func(r peer.Result[peerStatus]) bool { return r.Node == w.o.Node })
	for _, r := range nodes[:self] { // nodes take turns, so that one in a crash loop does not silence the others
		if r.Value.MayOpen {
			delay += takeoverDelay
		}
	}
	isDue := isOutage && nodes[self].Value.MayOpen && now.Sub(w.workedAt) >= delay
	// Their leader may have resolved this node's alert, so their end is a new outage.
	haveOthersStopped := !w.othersSeenAt.IsZero() && now.Sub(w.othersSeenAt) >= criticalDelay
	heir := slices.IndexFunc(nodes, func(r peer.Result[peerStatus]) bool { return r.Value.Notice.id() == n.id() })

	switch {
	case isDue && (!n.isOpen() || haveOthersStopped):
		w.othersSeenAt = time.Time{}
		st := w.o.State()
		i := w.newOutage(st, storeKey, newReach(st, nodes).explain(*problem), w.workedAt)
		return notice{Incident: i, Sender: w.o.Node, Events: []inventory.Event{startedEvent(i, idAfter(n.id(), now), now)}}
	case n.isOpen() && n.Sender == w.o.Node && now.Sub(w.failedAt) >= resolveDelay:
		n.Events = []inventory.Event{n.Events[0], resolvedEvent(n.Incident, idAfter(n.id(), now), now)}
	case n.id() != "" && now.Sub(w.senderSeenAt) >= takeoverDelay && heir == self:
		n.Sender, n.Term = w.o.Node, n.Term+1
	}
	return n
}

// outageDelay returns how long an outage lasts before the first node reports it.
func outageDelay(st *inventory.State) time.Duration {
	if errors.Is(st.Err, inventory.ErrMoved) {
		return migrationDelay
	}
	return criticalDelay
}

// newOutage returns the incident of a store's problem. All nodes give it the same key in a pager.
func (w *Watchdog) newOutage(st *inventory.State, key string, c inventory.Condition, since time.Time) *inventory.Incident {
	i := newIncident(st, key, c, since)
	w.mu.Lock()
	defer w.mu.Unlock()
	if st.Machines == nil && w.saved.LaunchName != "" {
		i.Condition.Parameters[condition.ParameterLaunchName] = w.saved.LaunchName
	}
	return i
}

// idAfter returns an event ID that sorts after another, even if this node's clock is behind.
func idAfter(previous string, now time.Time) string {
	last, _ := ulid.Parse(previous) // zero if there is none
	return ulid.MustNew(max(ulid.Timestamp(now), last.Time()+1), ulid.DefaultEntropy()).String()
}

func (w *Watchdog) current() notice {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.saved.notice
}

// save merges a notice into this node's copy.
func (w *Watchdog) save(n notice) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.write(savedOutage{w.saved.merge(n), w.saved.Address, w.saved.LaunchName})
}

func (w *Watchdog) saveLaunchName(st *inventory.State) {
	var name string
	if st.Machines != nil {
		name = st.Machines.Cluster
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if name != w.saved.LaunchName {
		w.write(savedOutage{w.saved.notice, w.saved.Address, name})
	}
}

// write replaces what is saved. w.mu is held. A full disk does not stop notifications.
func (w *Watchdog) write(next savedOutage) {
	if reflect.DeepEqual(next, w.saved) {
		return
	}
	w.saved = next
	data, err := json.Marshal(next)
	if err == nil {
		err = renameio.WriteFile(w.o.Path, data, 0o600)
	}
	if err != nil {
		w.o.Logger.Warn("cannot save the store outage: a restart may repeat its notification", "error", err)
	}
}
