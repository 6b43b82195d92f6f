package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	// requestEvery is the time between two requests of a client, and lookEvery as many requests between two looks at DigitalOcean.
	requestEvery = 250 * time.Millisecond
	lookEvery    = 4
	// steady is for how long a droplet must have answered before clients can count on it: it is checked, and on a majority of the nodes.
	steady = 30 * time.Second
	// checkTime is how long HAProxy may need to find out that a droplet has died, or answers again.
	checkTime = 10 * time.Second
)

// watch sends requests as clients do, and checks all the time what must hold at any time, until stop is called.
func (w *world) watch() (stop func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		var waiting sync.WaitGroup
		defer close(ended)
		defer waiting.Wait()
		type route struct {
			entry *agenttest.Node
			pool  *poolModel
		}
		isReported := map[route]bool{} // that its clients get no answer, since one last did
		for tick, n := time.Tick(requestEvery), 0; ; n++ {
			select {
			case <-end:
				return
			case <-tick:
			}
			entry := w.Entry(n)
			w.checkHolder(entry)
			if n%lookEvery == 0 {
				w.lookAtCloud()
				w.checkFailover(entry)
			}
			for _, p := range w.pools {
				if p.name == pool && n%(w.quietFor+1) != 0 {
					w.noteForeignDeletes()
					continue
				}
				if n%longEvery == 0 && entry != nil {
					waiting.Go(func() { w.requestLong(entry, p, n) })
				}
				err := w.Request(entry, p.name)
				w.noteForeignDeletes()
				for _, f := range w.features {
					if f.onResponse != nil {
						w.locked(func() { f.onResponse(p.name, err) })
					}
				}
				if err == nil || isReleaseError(err) {
					isReported[route{entry, p}] = false
				} else if could := w.canServe(entry, p); could != 0 && !isReported[route{entry, p}] {
					w.failf("a client got no answer, and droplet %d could have given one: %v", could, err)
					isReported[route{entry, p}] = true
				}
			}
		}
	}()
	return func() { close(end); <-ended }
}

// lookAtCloud checks the droplets that really exist: never more than the limit, and never two for one request.
func (w *world) lookAtCloud() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, serving := time.Now(), map[int]time.Time{}
	w.existing = w.existing[:0]
	for _, d := range w.ExistingDroplets() {
		p := w.findPool(&d)
		if p == nil || w.isUnavoidableDuplicate(&d) {
			continue
		}
		w.existing = append(w.existing, d)
		if id, isKnown := w.names[d.Name]; isKnown && id != d.ID && !w.isForgotten(id) {
			w.failf("%s was created twice, as %d and %d", d.Name, id, d.ID)
		}
		if w.names[d.Name] != d.ID {
			w.created[d.ID] = now
			delete(w.addressed, d.Name)
		}
		w.names[d.Name], w.existed[d.ID] = d.ID, now
		if d.App == "serving" && !d.Behaviour.Unhealthy {
			serving[d.ID], w.answered[d.ID] = now, now
			if since, was := w.serving[d.ID]; was {
				serving[d.ID] = since
			}
			if p.mayBeEmpty() {
				w.dismissed[d.ID] = now
			}
		}
	}
	w.serving = serving
	state := w.LastState()
	for _, d := range w.records(state) {
		if _, isKnown := w.addressed[d.Name]; d.PrivateIPv4.IsValid() && (!isKnown || d.Phase == inventory.Booting && w.lacksQuorum(d.Name)) {
			w.addressed[d.Name] = now
		}
		since, answers := serving[int(d.ID)]
		w.served[d.Name] = answers && (w.served[d.Name] || d.Phase == inventory.Serving && now.Sub(since) >= checkTime)
	}
	// One whose record vanished while it did not serve is adopted only when DigitalOcean says whose it is.
	maps.DeleteFunc(w.addressed, func(name string, _ time.Time) bool { return !w.served[name] && state.Droplets.Get(name) == nil })
	w.noteLeader(state.Leader.Name)
	w.spreadLoads()
	w.noteSituations(state)
	w.noteRotation(state)
	for _, p := range w.pools {
		w.dismiss(state, p)
		w.checkLeaving(state, p)
		w.checkReportedDown(state, p)
	}
	w.checkLimit(w.countLimited(state))
	w.displays.check(state)
	for _, f := range w.features {
		if f.check != nil {
			f.check(state)
		}
	}
}

// lacksQuorum says whether half of the nodes that report may be unable to check a droplet. w.mu is held.
func (w *world) lacksQuorum(droplet string) bool {
	reporting, checking := 0, 0
	for _, n := range w.CurrentNodes() {
		_, isRefusing := w.refusing[n]
		canCheck := !isRefusing && n != w.outage.node && time.Now().After(w.cuts.end(link{n, droplet}))
		switch {
		case !n.IsRunning():
		case !canCheck: // even if it is away, some of its reports may arrive
			reporting++
		case time.Now().After(w.away.end(n)):
			reporting++
			checking++
		}
	}
	return 2*checking <= reporting
}

// canServe returns a droplet that clients of a load balancer can expect an answer from, as it has been well for some time; 0 if there is
// none, or the load balancer itself has failed. Names lead to no load balancer that is out of touch.
func (w *world) canServe(entry *agenttest.Node, p *poolModel) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if p.mayBeEmpty() || now.Before(w.excusedUntil.Add(2*w.slowest[entry])) || entry == nil || entry == w.outage.node ||
		!w.ReservedIP.IsValid() && now.Before(w.away.end(entry).Add(steady)) {
		return 0
	}
	if since, isRefusing := w.refusing[entry]; isRefusing {
		now = since // it knows none that came later
	}
	if since := w.away[entry].since; time.Now().Before(w.away.end(entry).Add(steady)) && since.Before(now) {
		now = since
		if f := w.frozen[entry]; f.until.After(since) && f.since.Before(now) { // only its agent can apply what it rejected
			now = f.since
		}
	}
	for name, id := range w.names {
		if w.poolOf[id] != p {
			continue
		}
		since, answers := w.serving[id]
		addressed, isAddressed := w.addressed[name]
		if answers && isAddressed && min(now.Sub(since), now.Sub(addressed)) >= steady && w.dismissed[id].IsZero() && w.reaches(entry, name) &&
			(now.Sub(w.left[name]) > steady || w.canReturn(entry)) {
			return id
		}
	}
	return 0
}

// canReturn says whether nothing has lately stood in the way of a droplet that drains and is needed again by a load balancer. w.mu is held.
func (w *world) canReturn(entry *agenttest.Node) bool {
	lately := time.Now().Add(-checkTime)
	_, isRefusing := w.refusing[entry]
	isAway := func(n *agenttest.Node) bool {
		return (n == entry || n.Name == w.leader.name) && w.away.end(n).After(lately)
	}
	return !isRefusing && w.leader.name != "" && w.leader.since.Before(lately) && w.restored.Before(lately) &&
		!slices.ContainsFunc(w.CurrentNodes(), isAway)
}

// standing returns the conditions that stand, each on a line, except those of some types.
func (w *world) standing(except ...inventory.EventType) string {
	var lines []string
	for _, c := range w.Conditions() {
		if !slices.Contains(except, c.Type) {
			lines = append(lines, fmt.Sprintf("%s: %s", c.Type, c.Message))
		}
	}
	return strings.Join(lines, "\n")
}
