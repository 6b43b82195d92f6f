package balancers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
)

const (
	// maxObservationAge is the age beyond which an observation is repeated before anything is changed.
	maxObservationAge = 2 * busyPoll
)

// Store is a store whose members are the load balancers. *raft.Node and *Etcd implement it.
type Store interface {
	inventory.Sealer
	Members(ctx context.Context) (inventory.Membership, error)
	Remove(ctx context.Context, node string, force bool) error
	StepDown(ctx context.Context) error
}

// Account is what the controller needs from the cloud.
type Account interface {
	provision.Account
	cloud.Catalog
	cloud.Tags
	cloud.Reservations
}

// Options are what the controller needs.
type Options struct {
	Keys      inventory.Keys
	Account   Account
	Store     Store // nil with an etcd that launch did not install
	Installer Installer
	Dial      provision.Dialer
	// SaveAuditLog must succeed before a machine leaves the store. It may be nil.
	SaveAuditLog func(context.Context, *inventory.State, inventory.Machine) error
	// CheckAddition returns what keeps the store from taking another member while some machines are down. It may be nil.
	CheckAddition func(ctx context.Context, down []string) (Obstacle, error)
}

// Obstacle is what the operator must correct before a change. The zero value is none.
type Obstacle struct{ Why, Fix string }

// New returns the controller for one term of leadership.
func New(o Options) control.Controller {
	c := &controller{driver: driver{o}, memory: memory{last: map[string]outcome{}}}
	return control.Controller{
		Name: "balancers", Plan: c.plan, IsUnused: isUnused, CallTimeout: callTimeout, ConditionMemory: waitingPoll,
		MinInterval: 250 * time.Millisecond, RetryMin: 250 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

func isUnused(s *inventory.State) bool {
	isUnfinished := func(m inventory.Machine) bool { return m.Phase != inventory.MachineActive }
	return s.Settings == nil || !s.Settings.LoadBalancers.IsEnabled() && !slices.ContainsFunc(s.Machines.All(), isUnfinished)
}

// controller keeps the planner's input current, and turns its decisions into a control.Plan.
type controller struct {
	driver driver
	memory
	wasPaused bool
	acted     time.Time // when the last action ended
	// interrupt cancels the last action. It is nil before the first.
	interrupt context.CancelFunc

	isObserving bool
	observed    control.Answer[*observation]
	observedFor string // the trigger of that observation
	failures    int    // consecutive failed observations
}

func (c *controller) plan(v control.View) control.Plan {
	s := v.State
	switch {
	case s.Err != nil || !s.Listed:
		return control.Plan{}
	case isUnused(s):
		c.down, c.unrouted = nil, nil
		return reporting()
	case c.driver.Store == nil:
		return reporting(blocked("the inventory is in etcd", "migrate to the integrated store, or set load_balancers.disabled"))
	}
	c.remember(v)
	if c.observed.Err != nil {
		return c.observeAgain(v)
	}
	if c.observedFor != c.trigger(s) {
		return c.observeAt(v, v.Now, c.unchanged(s))
	}
	d := plan(input{memory: c.memory, now: v.Now, state: s, seen: c.observed.Value})
	if d.abandons && c.interrupt != nil {
		c.interrupt()
	}
	out := reporting(d.conditions...)
	switch {
	case d.record == nil && d.action == nil:
		out = c.observeAt(v, c.observed.Ended.Add(d.poll), out)
		if !d.wake.IsZero() && d.wake.Before(out.Next) {
			out.Next = d.wake
		}
		return out
	case v.Now.Sub(c.observed.Ended) > maxObservationAge:
		return c.observeAt(v, v.Now, c.unchanged(s))
	case d.record == nil:
		out.Calls, out.Next = []control.Call{c.call(v, *d.action)}, v.Now.Add(waitingPoll) // a long action may have to be abandoned
		return out
	}
	return control.Plan{Groups: []control.Group{c.group(v, d)}}
}

// observeAgain follows a failed observation.
func (c *controller) observeAgain(v control.View) control.Plan {
	err := c.observed.Err
	if errors.As(err, new(*etcd.MembersLockedError)) {
		return c.observeAt(v, c.observed.Ended.Add(settlingPoll), reporting(inventory.Condition{
			Key: string(condition.LoadBalancerChanging) + "/", Type: condition.LoadBalancerChanging, Message: err.Error(),
		}))
	}

	retry := c.observed.Ended.Add(control.Backoff(c.failures, time.Second, waitingPoll))
	if c.failures < 3 {
		return c.observeAt(v, retry, c.unchanged(v.State))
	}
	return c.observeAt(v, retry, reporting(blocked(err.Error(), "")))
}

func reporting(conditions ...inventory.Condition) control.Plan {
	return control.Plan{Report: &control.Report{Conditions: conditions}}
}

// unchanged keeps the last conditions. A new leader repeats the stored ones, so that its report need not wait for an observation.
func (c *controller) unchanged(s *inventory.State) control.Plan {
	if c.observedFor != "" {
		return control.Plan{}
	}
	return reporting(slices.DeleteFunc(slices.Clone(cmp.Or(s.Report, &inventory.Report{}).Conditions), func(c inventory.Condition) bool {
		return !c.Type.IsAmong([]string{"load_balancer"})
	})...)
}

// remember updates the times in the memory.
func (c *controller) remember(v control.View) {
	if c.resumed.IsZero() || c.wasPaused && v.State.Pause == nil {
		c.resumed = v.Now
	}
	c.wasPaused = v.State.Pause != nil
	down, unrouted := map[string]time.Time{}, map[string]time.Time{}
	for _, m := range v.State.Machines.All() {
		if !isServing(v.State, m.Name) {
			down[m.Name] = cmp.Or(c.down[m.Name], cmp.Or(v.State.Members.Get(m.Name), &inventory.Member{}).Silent, v.Now)
		}
		// A drain's timeout must not count from before the drain.
		if !isRouted(v.State, m.Name) {
			unrouted[m.Name] = slices.MaxFunc([]time.Time{cmp.Or(c.unrouted[m.Name], v.Now), m.Since}, time.Time.Compare)
		}
	}
	c.down, c.unrouted = down, unrouted
}

// trigger summarizes everything whose change invalidates an observation.
func (c *controller) trigger(s *inventory.State) string {
	return fmt.Sprint(s.Settings.Mod, cmp.Or(s.Machines, &inventory.Machines{}).Mod, c.acted,
		slices.Sorted(s.Members.Keys()), slices.Sorted(maps.Keys(c.down)))
}

// observeAt adds an observation to a plan, or the time at which it is due.
func (c *controller) observeAt(v control.View, due time.Time, out control.Plan) control.Plan {
	switch trigger := c.trigger(v.State); {
	case c.isObserving:
	case v.Now.Before(due):
		out.Next = due
	case v.Budget != nil && v.Budget[cloud.Create].N == 0:
		if name := v.State.Machines.Changing(); name != "" || len(c.down) > 0 {
			out = reporting(inventory.Condition{
				Key: string(condition.LoadBalancerChanging) + "/" + name, Type: condition.LoadBalancerChanging,
				Message: "changes to the load balancers are waiting for DigitalOcean's API rate limit",
			})
		}
		out.Next = v.Now.Add(busyPoll)
	default:
		last := c.observed.Value
		out.Calls = append(out.Calls, control.NewCall("observe load balancers",
			func(time.Time) { c.isObserving = true },
			func(ctx context.Context) (*observation, error) { return c.driver.observe(ctx, v.State, last) },
			func(a control.Answer[*observation]) {
				c.isObserving, c.observed, c.observedFor = false, a, trigger
				if c.failures++; a.Err == nil {
					c.failures = 0
				}
			}))
	}
	return out
}

// group returns the transaction of a decision. It fails if a pause, restart, drain or change of settings comes first.
func (c *controller) group(v control.View, d decision) control.Group {
	s, keys, g := v.State, c.driver.Keys, control.Group{Events: d.events}
	g.Writes.Add(inventory.Put(keys, d.record))
	g.Writes.Guards = append(g.Writes.Guards, s.RestartGuard(keys), inventory.Guard{Key: keys.Settings(), Mod: s.Settings.Mod},
		inventory.Guard{Key: keys.Pause(), Mod: cmp.Or(s.Pause, &inventory.Pause{}).Mod})
	if d.member != nil {
		g.Writes.Add(inventory.Put(keys, d.member))
		s.GuardOthers(&g.Writes, keys, d.member.Name)
	}
	if d.forget != nil {
		g.Writes.Add(inventory.Delete(keys, d.forget))
	}
	if d.action != nil {
		g.Calls = []control.Call{c.call(v, *d.action)}
	}
	return g
}

func (c *controller) call(v control.View, a action) control.Call {
	needed, interrupt := context.WithCancel(context.Background())
	call := control.NewCall(string(a.step),
		func(time.Time) { c.isActing, c.interrupt = true, interrupt },
		func(ctx context.Context) (result, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(needed, cancel)()
			return c.driver.do(ctx, v.State, a)
		},
		func(r control.Answer[result]) {
			maps.DeleteFunc(c.last, func(_ string, o outcome) bool { return r.Ended.Sub(o.ended) > time.Hour })
			c.last[a.machine.Name] = outcome{result: r.Value, step: a.step, ended: r.Ended, err: r.Err}
			c.isActing, c.acted = false, r.Ended
		}, "node", a.machine.Name)
	call.Asked = v.Now
	if a.step == stepInstall {
		call.Timeout = setupTimeout
	}
	return call
}
