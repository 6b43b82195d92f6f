// Package hostcheck is the leader's controller that asks the droplets of a renamed site whether they accept its new name, and starts the
// redirects that wait for that. Package rename in internal/model has the rules.
package hostcheck

import (
	"context"
	"reflect"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// interval is the time between the probes of a template that rejects the name, which an operator may correct in place.
	interval = 10 * time.Second
	// patience bounds the two requests of a probe.
	patience = 10 * time.Second
	// A template is unresponsive after maxFailures probes in a row have got no response, with retryDelay between them.
	maxFailures = 3
	retryDelay  = time.Second
	// maxOpen bounds a pool's concurrent probes, since each existing server gets its own.
	maxOpen = 10
)

// Prober requests a page of a site from one droplet, under a host name.
type Prober func(ctx context.Context, st *inventory.State, d *inventory.Droplet, host string) (rename.Response, error)

// New returns the controller for one term.
func New(keys inventory.Keys, probe Prober) control.Controller {
	c := &controller{keys: keys, probe: probe}
	return control.Controller{
		Name: "hostcheck", Plan: c.plan, IsUnused: isUnused, CallTimeout: patience,
		MinInterval: 100 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

type controller struct {
	keys    inventory.Keys
	probe   Prober
	surveys map[subject]*survey
}

// subject identifies a rename, so that no result outlasts it.
type subject struct {
	pool, from, to string
	since          int64
}

// survey has the probes of one rename, by rename.KeyOf.
type survey struct {
	series  map[string]*series
	results map[string]inventory.HostResult
	open    int
}

// series is the state of one template's probes. Its droplets take turns.
type series struct {
	isOpen         bool
	due            time.Time
	sent, failures int
}

func isUnused(st *inventory.State) bool {
	for p := range st.Pools.Values() {
		if p.Rename != nil {
			return false
		}
	}
	return true
}

func (c *controller) plan(v control.View) (plan control.Plan) {
	st := v.State
	if st.Err != nil {
		return plan
	}
	plan.Report = &control.Report{}

	known := c.surveys
	c.surveys = map[subject]*survey{}
	for p := range st.Pools.Values() {
		if _, isQuarantined := st.Unreadable[c.keys.Pool(p.Name)]; isQuarantined || p.Rename == nil {
			continue
		}
		id := subject{p.Name, p.Rename.From, p.Rename.To, p.Rename.Since.UnixNano()}
		s := known[id]
		if s == nil {
			s = &survey{series: map[string]*series{}, results: map[string]inventory.HostResult{}}
		}
		c.surveys[id] = s
		c.planPool(&plan, v, p, s)
	}
	return plan
}

func (c *controller) planPool(plan *control.Plan, v control.View, p *inventory.Pool, s *survey) {
	next := *p
	next.Rename = rename.Advance(v.State, p, s.results)
	if !reflect.DeepEqual(next.Rename, p.Rename) {
		var group control.Group
		group.Writes.Add(inventory.Put(c.keys, &next))
		plan.Groups = append(plan.Groups, group)
	}
	if next.Rename == nil {
		return
	}

	room := maxOpen - s.open
	for key, droplets := range lists.ByKey(rename.InDoubt(v.State, &next)) {
		if s.series[key] == nil {
			s.series[key] = &series{}
		}
		switch probes := s.series[key]; {
		case probes.isOpen:
		case v.Now.Before(probes.due):
			plan.Next = timing.Sooner(plan.Next, probes.due)
		case room > 0:
			room--
			plan.Calls = append(plan.Calls, c.call(v.State, next.Rename, droplets[probes.sent%len(droplets)], s))
		}
	}
}

func (c *controller) call(st *inventory.State, r *inventory.Rename, d *inventory.Droplet, s *survey) control.Call {
	key := rename.KeyOf(d)
	begin := func(time.Time) {
		s.open++
		s.series[key].isOpen = true
		s.series[key].sent++
	}
	send := func(ctx context.Context) (inventory.HostResult, error) { return c.compare(ctx, st, r, d), nil }
	end := func(a control.Answer[inventory.HostResult]) { s.record(key, a) }
	return control.NewCall("probe a host name", begin, send, end, "droplet", d.Name)
}

// compare requests the new name from a droplet, and the old one only if that is needed to tell.
func (c *controller) compare(ctx context.Context, st *inventory.State, r *inventory.Rename, d *inventory.Droplet) inventory.HostResult {
	toNew, err := c.probe(ctx, st, d, r.To)
	if err != nil {
		return inventory.HostUnresponsive
	}
	if !rename.MayReject(r, toNew) {
		return inventory.HostAccepted
	}

	toOld, err := c.probe(ctx, st, d, r.From)
	if err != nil {
		return inventory.HostUnresponsive
	}
	if rename.Rejects(r, toNew, toOld) {
		return inventory.HostRejected
	}
	return inventory.HostAccepted
}

func (s *survey) record(key string, a control.Answer[inventory.HostResult]) {
	probes := s.series[key]
	s.open--
	probes.isOpen = false
	probes.due = a.Ended.Add(interval)
	if a.Err == nil && a.Value != inventory.HostUnresponsive {
		probes.failures = 0
		s.results[key] = a.Value
		return
	}

	probes.failures++
	if probes.failures < maxFailures {
		probes.due = a.Ended.Add(retryDelay)
		return
	}
	s.results[key] = inventory.HostUnresponsive
}
