package simulation

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// healLimit is how long the leader may take to repeat a create once nothing fails any more. It covers the longest backoff.
const healLimit = 12 * time.Minute

// callKind is a kind of call that can fail while the others work.
type callKind struct {
	weight       int
	method, path string
	// provoke makes doproxy need such a call. It is nil for those that only other features cause.
	provoke func(w *world)
}

var callKinds = []callKind{
	{6, http.MethodPost, "/v2/droplets", (*world).createSeveral},
	{2, http.MethodGet, "/v2/droplets", (*world).createOne},
	{1, http.MethodGet, "/v2/droplets/*", (*world).restartRollout},
	{2, http.MethodDelete, "/v2/droplets/*", (*world).restartRollout},
	{1, "", "/v2/tags", (*world).restartRollout},
	{1, "", "/v2/tags/**", (*world).restartRollout},
	{1, http.MethodGet, "/v2/reserved_ips", (*world).moveReservedIP},
	{1, http.MethodGet, "/v2/reserved_ips/**", (*world).moveReservedIP},
	{2, http.MethodPost, "/v2/reserved_ips/**", (*world).moveReservedIP},
	{1, http.MethodGet, "/v2/reserved_ipv6", (*world).moveReservedIP},
	{1, "", "/v2/domains/**", nil},
	{1, "", "/v2/firewalls", nil},
	{1, http.MethodGet, "/v2/regions", (*world).createOne},
	{1, http.MethodGet, "/v2/sizes", (*world).createOne},
	{1, http.MethodGet, "/v2/images/*", (*world).createOne},
	{1, http.MethodGet, "/v2/vpcs", (*world).createOne},
	{3, "", "", (*world).createOne},
}

func (w *world) createOne()      { w.create(w.target, 1) }
func (w *world) createSeveral()  { w.create(w.target, 1+w.random.IntN(firstLimit)) }
func (w *world) restartRollout() { w.try("rollout", "restart", w.target.name, "--no-wait") }

func (w *world) moveReservedIP() {
	if holder := w.Holder(); holder != nil && holder.IsRunning() {
		w.crash(holder, time.Minute)
	}
}

// badDay models DigitalOcean's incidents, during which one kind of call fails for minutes.
type badDay struct {
	w *world
	// blocked is the node that Cloudflare blocks, or nil. w.mu guards it.
	blocked *agenttest.Node
}

func startBadDay(w *world, _ *rand.Rand) hooks {
	b := &badDay{w: w}
	kinds := []kind{{4, b.blockLeader}}
	for _, call := range callKinds {
		kinds = append(kinds, kind{call.weight, call.keepFailing})
	}
	return hooks{events: 3, kinds: kinds, check: b.noteHandover, repair: b.awaitCreates}
}

// drawFailure returns a server error of the API, or a page of Cloudflare. With dosim.After, the call has its effect all the same.
func drawFailure(random *rand.Rand) dosim.Fault {
	const page = "<html><title>Cloudflare</title></html>"
	failures := []dosim.Fault{
		{Kind: dosim.FaultError, When: dosim.Before, Status: http.StatusInternalServerError},
		{Kind: dosim.FaultError, When: dosim.Before, Status: http.StatusServiceUnavailable},
		{Kind: dosim.FaultError, When: dosim.After, Status: http.StatusInternalServerError},
		{Kind: dosim.FaultForeign, When: dosim.Before, Status: http.StatusForbidden, Answer: page},
		{Kind: dosim.FaultForeign, When: dosim.Before, Status: http.StatusBadGateway, Answer: page},
		{Kind: dosim.FaultForeign, When: dosim.After, Status: http.StatusGatewayTimeout, Answer: page},
	}
	return failures[random.IntN(len(failures))]
}

// drawLength returns how long the calls fail. Only creates need so long that their retries could use up limits.creates_hourly.
func (c callKind) drawLength(random *rand.Rand) time.Duration {
	spread := 6
	if c.method == http.MethodPost && c.path == "/v2/droplets" {
		spread = 24
	}
	return time.Duration(2+random.IntN(spread)) * time.Minute
}

func (c callKind) keepFailing(w *world) (string, func()) {
	f := drawFailure(w.random)
	d := c.drawLength(w.random)
	f.Method = c.method
	f.Path = c.path
	calls := fmt.Sprintf("calls %s %s", cmp.Or(c.method, "*"), cmp.Or(c.path, "*"))
	return fmt.Sprintf("%s fail for %s: %s %s %d", calls, d, f.Kind, f.When, f.Status), func() {
		id := w.set(f)
		w.locked(func() { w.allowCalls(callsForRetries, d+healLimit) })
		w.endAfter(d, calls+" work", func() { w.must(w.Cloud.ClearFault(w.Context(), id)) })
		if c.provoke != nil {
			c.provoke(w)
		}
		w.next = w.next.Add(d / 2) // the history would otherwise end the fault early
	}
}

// blockLeader has Cloudflare block the leader's address. The feature "networks" checks that it hands over in time.
func (b *badDay) blockLeader(w *world) (string, func()) {
	leader := w.Node(w.LeaderOnRecord())
	d := 2*time.Minute + w.span()
	if leader == nil || w.isAnyOff || w.isAnyWithoutAPI() {
		return "", nil
	}
	set := func(blocked *agenttest.Node) {
		leader.BlockAPI(blocked != nil)
		w.locked(func() { b.blocked = blocked })
	}
	return fmt.Sprintf("Cloudflare blocks %s for %s", leader.Name, d), func() {
		w.locked(func() { w.noAPI.begin(w, leader, d) })
		set(leader)
		w.endAfter(d, "Cloudflare admits "+leader.Name, func() { set(nil) })
		w.next = w.next.Add(handoverLimit)
	}
}

func (w *world) isAnyWithoutAPI() (found bool) {
	w.locked(func() {
		for _, p := range w.noAPI {
			found = found || p.faults > 0
		}
	})
	return found
}

// noteHandover records that a blocked leader has handed over. w.mu is held.
func (b *badDay) noteHandover(state *inventory.State) {
	if b.blocked == nil {
		return
	}
	if report := state.Nodes.Get(b.blocked.Name); report != nil && report.Uplink.HasHandedOver {
		b.w.reached[BlockedLeader] = true
	}
}

// awaitCreates: once the API has recovered, no failed create stays undone, unless other pools have filled limits.droplets meanwhile.
// This comes before the requests for the final sizes, which could cancel it or wake the pool.
func (b *badDay) awaitCreates() {
	recovered := b.w.State()
	b.w.awaitWithin(healLimit, "the creates from before the API's recovery are done", func() error {
		state := b.w.State()
		for _, d := range b.w.records(state) {
			hasFailed := !d.Asked.IsZero() && recovered.Droplets.Get(d.Name) != nil
			if d.Phase == inventory.Requested && hasFailed && !isAtDropletLimit(state, d.Pool) {
				return fmt.Errorf("%s is still requested", d.Name)
			}
		}
		return nil
	})
}

func isAtDropletLimit(state *inventory.State, pool string) bool {
	return state.Report != nil && slices.ContainsFunc(state.Report.Conditions, func(c inventory.Condition) bool {
		return c.Type == condition.LimitDroplets && c.Pool == pool
	})
}
