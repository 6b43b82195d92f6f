package simulation

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// pagerAddress is on the simulated network.
const pagerAddress = "10.9.9.9:80"

// pager receives the cluster's incidents. w.mu guards its fields.
type pager struct {
	w      *world
	isDown bool
	// open has the start of each unresolved incident, by key.
	open map[string]page
}

type page struct {
	event    inventory.Event
	received time.Time
	// witnesses are the nodes that had the store at that time.
	witnesses []*agenttest.Node
}

// problem is an active condition in the output of `doproxy status`.
type problem struct {
	Type inventory.EventType
	Pool string
}

// isCausedBy reports whether a problem keeps the incident open. A pool's outage continues while clients find it empty.
func (p page) isCausedBy(c problem) bool {
	name := path.Base(c.Pool)
	return name == path.Base(p.event.Pool) && (string(c.Type) == p.event.Parameters[condition.ParameterCondition] ||
		c.Type == inventory.EventPoolEmpty && p.event.Parameters[condition.ParameterKey] == "outage/pool/"+name)
}

func startIncidents(w *world, _ *rand.Rand) hooks {
	p := &pager{w: w, open: map[string]page{}}
	r := &resolutions{w: w, failingSince: map[string]time.Time{}, doubted: map[string]string{}, seen: map[string]bool{}}
	return hooks{
		configure: func(_ string, f *config.File) {
			f.Notifications = &inventory.Notifications{Webhooks: []inventory.Webhook{
				{Name: "pager", URL: "http://" + pagerAddress, Incidents: "warning", Secret: "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE="},
			}}
		},
		setup:  func() { w.Serve(pagerAddress, p) },
		events: 2, kinds: []kind{{1, p.fail}, {1, (*world).loseStoreEverywhere}},
		onResponse: r.observe, check: r.check, verify: p.verify,
	}
}

func (p *pager) ServeHTTP(response http.ResponseWriter, r *http.Request) {
	var body struct{ Data inventory.Event }
	err := json.NewDecoder(r.Body).Decode(&body)
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.isDown || err != nil {
		response.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	key := body.Data.Parameters[condition.ParameterKey]
	p.w.t.Logf("%9s  … the pager gets %s %s", p.w.Elapsed(), body.Data.Type, key)
	if delete(p.open, key); body.Data.Type == condition.IncidentStarted {
		p.open[key] = page{body.Data, time.Now(), slices.DeleteFunc(slices.Clone(p.w.CurrentNodes()), func(n *agenttest.Node) bool {
			return time.Now().Before(p.w.away.end(n)) && key != "outage/store" && n.Name != p.w.leader.name
		})}
	}
}

func (p *pager) fail(w *world) (string, func()) {
	d := w.span() / 4
	return fmt.Sprintf("the pager is down for %s", d), func() {
		w.locked(func() { p.isDown = true })
		w.endAfter(d, "the pager works", func() { w.locked(func() { p.isDown = false }) })
	}
}

// loseStoreEverywhere causes the one incident that nodes report without a leader.
func (w *world) loseStoreEverywhere() (string, func()) {
	d := time.Duration(10+w.random.IntN(80)) * time.Second
	return fmt.Sprintf("all nodes lose the store for %s", d), func() {
		for _, n := range w.CurrentNodes() {
			n.Store.Partition()
			w.isAway(n, d)
			w.endAfter(d, n.Name+" has the store", n.Store.Heal)
		}
	}
}

// isUntraceable reports whether both the store's record of an incident and all nodes that saw it are lost. The operator then resolves it:
// see docs/disaster-recovery.md. w.mu is held.
func (p *pager) isUntraceable(i page) bool {
	return i.received.Before(p.w.restored) && !slices.ContainsFunc(i.witnesses, func(n *agenttest.Node) bool { return !n.IsExpelled() })
}

// verify checks that the pager was told the end of every incident whose problem `doproxy status` no longer has.
func (p *pager) verify() {
	w := p.w
	var unresolved []string
	for deadline := time.Now().Add(15 * time.Minute); time.Now().Before(deadline); time.Sleep(retryPause) {
		var status struct {
			Health struct{ Problems []problem }
		}
		out, _, _ := w.Try("status", "-o", "json")
		w.must(json.Unmarshal([]byte(out), &status))
		w.locked(func() {
			unresolved = slices.DeleteFunc(slices.Sorted(maps.Keys(p.open)), func(key string) bool {
				return slices.ContainsFunc(status.Health.Problems, p.open[key].isCausedBy) || p.isUntraceable(p.open[key])
			})
		})
		if len(unresolved) == 0 {
			return
		}
	}
	w.failf("the causes of these incidents have ended, but they were never resolved: %q", unresolved)
}
