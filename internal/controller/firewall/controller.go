package firewall

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// readInterval is how soon a change by someone else is noticed.
	readInterval = 5 * time.Minute
	// retryInterval applies while a problem holds up `doproxy apply`.
	retryInterval = 30 * time.Second
	// recheckInterval applies after a change that no command waits for.
	recheckInterval = time.Minute
	// deniedInterval applies if the token may not read firewalls and does not need to.
	deniedInterval = time.Hour
	// lingerTime is how long a port stays open after its last use. HAProxy's old workers may still connect to it.
	lingerTime = 5 * time.Minute
	// reportAfter is how many failures in a row are reported. New tags and firewalls are not found at first.
	reportAfter = 4
	// maxChanges bounds the changes between two reads.
	maxChanges = 10
)

// New returns the controller for one term of leadership.
func New(keys inventory.Keys, account Account) control.Controller {
	c := &controller{keys: keys, account: account, failures: map[string]failure{}}
	return control.Controller{
		Name: "firewall", Plan: c.plan, CallTimeout: time.Minute, ConditionMemory: readInterval,
		MinInterval: 500 * time.Millisecond, RetryMin: 100 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

type failure struct {
	count int
	err   error
}

type controller struct {
	keys    inventory.Keys
	account Account

	desired *desired
	changed time.Time // when desired last changed

	calls    int       // in flight
	observed *observed // nil before the first read
	read     time.Time // when the last read ended
	readAll  time.Time // when the last periodic read of all droplets began
	// isFresh says that nothing was changed since the last read. Only then is anything decided.
	isFresh bool
	// rounds counts the reads since the firewalls were last in sync, for the backoff.
	rounds      int
	readFailure failure
	failures    map[string]failure // by firewall name
	events      []inventory.Event

	result *result // of the last read; nil until it is planned
}

func (c *controller) plan(v control.View) (out control.Plan) {
	s := v.State
	if !s.Listed || s.Err != nil || s.Meta == nil || c.calls > 0 {
		return out
	}
	if d := desiredOf(s); !reflect.DeepEqual(d, c.desired) {
		c.desired, c.changed, c.isFresh, c.rounds, c.result = d, v.Now, false, 0, nil
	}
	var recorded inventory.FirewallStatus
	if s.Firewalls != nil {
		recorded = *s.Firewalls
	}
	if c.result == nil {
		c.result = c.decide(v, recorded)
	}
	group := control.Group{Events: c.events}
	c.events = nil
	if r := c.result; r != nil {
		out.Report = &control.Report{Conditions: r.conditions}
		if !slices.Equal(r.rules, recorded.Rules) || !slices.Equal(r.checks, recorded.Checks) {
			recorded.Rules, recorded.Checks = r.rules, r.checks
			group.Writes.Add(inventory.Put(c.keys, &recorded))
		}
		if c.isFresh {
			group.Calls = c.changeCalls(r.changes, allowance(v, cloud.Create).N)
		}
	}
	if len(group.Events)+len(group.Calls)+len(group.Writes.Ops) > 0 {
		out.Groups = []control.Group{group}
		return out
	}
	if out.Next = c.nextRead(v); !v.Now.Before(out.Next) {
		out.Calls, out.Next = []control.Call{c.readCall(v.Now)}, time.Time{}
	}
	return out
}

// decide plans on the last read. It returns nil if there is nothing to go by yet.
func (c *controller) decide(v control.View, recorded inventory.FirewallStatus) *result {
	if c.isDenied() || c.readFailure.count >= reportAfter {
		return new(planUnreadable(c.desired, recorded, c.readFailure.err))
	}
	if !c.isFresh {
		return nil
	}
	in := &input{desired: c.desired, observed: c.observed, recorded: recorded, failures: map[string]string{}}
	in.isQuiet = v.Now.Sub(c.changed) >= lingerTime && isApplied(v.State)
	for name, f := range c.failures {
		if f.count >= reportAfter {
			in.failures[name] = f.err.Error()
		}
	}
	r := plan(in)
	if len(r.changes) == 0 && !r.isWaiting {
		c.rounds = 0
		clear(c.failures)
	}
	return &r
}

// planUnreadable decides without the firewalls. Unmanaged ones are given the benefit of the doubt.
func planUnreadable(d *desired, recorded inventory.FirewallStatus, err error) result {
	out := result{rules: recorded.Rules}
	if d.isManaged {
		out.conditions = []inventory.Condition{newCondition(condition.FirewallFailed, "read", "", err.Error(), failureFix)}
	}
	for _, p := range d.pools {
		check := inventory.FirewallCheck{Pool: p.name, Digest: p.digest}
		if d.isManaged && !slices.Contains(recorded.Checks, check) {
			check.Problem, check.Fix = err.Error(), failureFix
		}
		if p.digest != "" {
			out.checks = append(out.checks, check)
		}
	}
	return out
}

// isApplied reports whether every node runs the pools as they are stored. An unresponsive node may still serve a previous version.
func isApplied(s *inventory.State) bool {
	var last inventory.Revision
	for p := range s.Pools.Values() {
		last = max(last, p.Mod)
	}
	for m := range s.Members.Values() {
		if n := s.Nodes.Get(m.Name); n == nil || n.Applied < last {
			return false
		}
	}
	return true
}

func (c *controller) isDenied() bool {
	return cloud.IsRefused(c.readFailure.err, http.StatusForbidden)
}

func allowance(v control.View, class cloud.Class) cloud.Allowance {
	if v.Budget == nil {
		return cloud.Allowance{N: cloud.MinuteLimit}
	}
	return v.Budget[class]
}

// nextRead returns when the account is due to be read.
func (c *controller) nextRead(v control.View) time.Time {
	isAwaited := c.desired.isManaged || slices.ContainsFunc(c.desired.pools, func(p pool) bool { return p.digest != "" })
	due := c.read.Add(readInterval)
	switch {
	case c.isDenied() && !c.desired.isManaged:
		due = c.read.Add(deniedInterval)
	case c.read.IsZero() && !isAwaited: // a new leader has more urgent calls
		due = v.Began.Add(recheckInterval)
	case !c.isFresh && !isAwaited:
		due = c.read.Add(recheckInterval)
	case !c.isFresh || c.rounds > 0:
		due = c.read.Add(control.Backoff(c.rounds-2, time.Second, retryInterval))
	case slices.ContainsFunc(c.result.checks, func(check inventory.FirewallCheck) bool { return check.Problem != "" }):
		due = c.read.Add(recheckInterval / 4) // an apply that follows the fix waits only so long
	case c.hasUnseenDroplet(v.State):
		due = c.read.Add(recheckInterval)
	}
	if budget := allowance(v, cloud.Poll); budget.N < 2+len(c.desired.nodes) {
		return slices.MaxFunc([]time.Time{due, budget.Until, v.Now.Add(5 * time.Second)}, time.Time.Compare)
	}
	return due
}

// hasUnseenDroplet reports whether the last read lacked a droplet, or its address.
func (c *controller) hasUnseenDroplet(s *inventory.State) bool {
	seen := make(map[int64]bool, len(c.observed.droplets))
	for i := range c.observed.droplets {
		seen[c.observed.droplets[i].ID] = c.observed.droplets[i].PrivateIPv4.IsValid()
	}
	for d := range s.Droplets.Values() {
		if d.PrivateIPv4.IsValid() && !d.Phase.Leaving() && !seen[d.ID] {
			return true
		}
	}
	return false
}

func (c *controller) readCall(now time.Time) control.Call {
	d := c.desired
	var known observed // frequent reads leave out what is unlikely to have changed
	switch {
	case c.observed == nil || now.Sub(c.readAll) >= recheckInterval:
		c.readAll = now
	case c.isFresh:
		known.balancers, known.droplets = c.observed.balancers, c.observed.droplets
	case c.rounds > 0:
		known.balancers = c.observed.balancers
	}
	var denied error
	return control.NewCall("read firewalls", func(time.Time) { c.calls++ },
		func(ctx context.Context) (*observed, error) {
			o, err := observe(ctx, c.account, d, known)
			if cloud.IsRefused(err, http.StatusForbidden) { // the scope is optional, so this is not logged
				denied, err = err, nil
			}
			return o, err
		},
		func(a control.Answer[*observed]) {
			c.calls--
			c.rounds++
			c.read, c.isFresh, c.result = a.Ended, a.Value != nil, nil
			if c.isFresh {
				c.observed, c.readFailure = a.Value, failure{}
			} else {
				c.readFailure = failure{c.readFailure.count + 1, cmp.Or(a.Err, denied)}
			}
		})
}

// changeCalls returns the calls for as many changes as the budget allows, those that have failed least first.
func (c *controller) changeCalls(changes []change, budget int) (calls []control.Call) {
	changes = slices.SortedStableFunc(slices.Values(changes), func(a, b change) int {
		return c.failures[a.firewall].count - c.failures[b.firewall].count
	})
	for _, next := range changes[:min(len(changes), maxChanges)] {
		budget -= 2 + len(next.requiredTags()) + len(next.droplets)/cloud.BatchPage
		if budget < 0 || len(calls) > 0 && c.failures[next.firewall].count >= reportAfter {
			break
		}
		calls = append(calls, control.NewCallFor("change firewall", next,
			func(change, time.Time) { c.calls, c.isFresh = c.calls+1, false },
			func(ctx context.Context, next change) (control.None, error) {
				return control.None{}, apply(ctx, c.account, next)
			},
			c.endChange, "firewall", next.firewall))
	}
	return calls
}

func (c *controller) endChange(done change, a control.Answer[control.None]) {
	c.calls--
	if a.Err != nil {
		c.failures[done.firewall] = failure{c.failures[done.firewall].count + 1, a.Err}
		return
	}
	if done.action == createFirewall || c.failures[done.firewall].count > 0 { // progress ends the backoff
		c.rounds = 1
	}
	delete(c.failures, done.firewall)
	c.events = append(c.events, inventory.Event{Type: condition.FirewallChanged, Message: done.String()})
}
