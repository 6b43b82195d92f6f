package release

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

type controller struct {
	keys  inventory.Keys
	units container.Client
	seen  map[string]observation // by droplet name
	// inherited has the result of inheritedDroplets for each pool, from this term's first state.
	inherited map[string][]*inventory.Droplet

	exits     map[string]*exitWatch // by droplet name
	lastLines map[string]*logRead   // by droplet name
}

// New returns the controller for one term of leadership.
func New(keys inventory.Keys, units container.Client) control.Controller {
	c := &controller{keys: keys, units: units, seen: map[string]observation{}}
	return control.Controller{
		Name: "release", Plan: c.plan, CallTimeout: 10 * time.Second,
		IsUnused:    func(st *inventory.State) bool { return len(containerPools(st)) == 0 },
		MinInterval: 200 * time.Millisecond, RetryMin: 50 * time.Millisecond, RetryMax: 5 * time.Second,
	}
}

// containerPools returns the pools that may have container droplets.
func containerPools(st *inventory.State) (pools []*inventory.Pool) {
	for p := range st.Pools.Values() {
		if p.Template.Container != nil || len(p.Releases) > 0 || stableContainer(st, p) != nil {
			pools = append(pools, p)
		}
	}
	return pools
}

func (c *controller) plan(v control.View) (out control.Plan) {
	st := v.State
	if st.Err != nil || !st.Listed || st.Meta == nil {
		return out
	}
	if c.inherited == nil {
		c.inherited = map[string][]*inventory.Droplet{}
		for _, p := range containerPools(st) {
			c.inherited[p.Name] = inheritedDroplets(st, p)
		}
	}
	maps.DeleteFunc(c.seen, func(name string, _ observation) bool { return st.Droplets.Get(name) == nil })
	out.Report = &control.Report{}
	for _, p := range containerPools(st) {
		if _, isQuarantined := st.Unreadable[c.keys.Pool(p.Name)]; isQuarantined {
			continue
		}
		if writes := release.Follow(st, p, v.Now); !writes.IsEmpty() {
			group := control.Group{Events: writes.Events}
			writes.AddTo(&group.Writes, c.keys)
			out.Groups = append(out.Groups, group)
			continue
		}
		if hold := release.HoldOf(st, p); hold.NeedsOperator() {
			out.Report.Conditions = append(out.Report.Conditions, inventory.Condition{
				Key: "blocked " + p.Name, Type: condition.ReleaseBlocked, Pool: p.Name, Message: hold.Message(), Fix: hold.Fix(),
			})
		}
		c.inherited[p.Name] = slices.DeleteFunc(c.inherited[p.Name], func(d *inventory.Droplet) bool {
			return !c.seen[d.Name].heard.IsZero() || p.CurrentRelease().State != inventory.ReleasePending
		})
		d := plan(input{began: v.Began, now: v.Now, state: st, pool: p, seen: c.seen, unheard: c.inherited[p.Name]})
		if d.pool != nil || len(d.droplets) > 0 || !d.exits.IsEmpty() {
			out.Groups = append(out.Groups, c.transaction(st, p, d))
		}
		for _, r := range d.requests {
			out.Calls = append(out.Calls, c.call(container.TargetOf(st, r.droplet), r))
		}
		if d.isWaiting {
			out.Next = v.Now.Add(pollInterval)
		}
		if r := p.CurrentRelease(); r.State.NeedsOperator() {
			fix := strings.TrimSuffix(api.ReleaseFix(p.Name, string(r.State))+", "+problem.RollbackAlternative(st, p), ", ")
			out.Report.Conditions = append(out.Report.Conditions, inventory.Condition{
				Key: string(condition.ForReleaseState(r.State)) + " " + p.Name, Type: condition.ForReleaseState(r.State), Pool: p.Name, Recorded: true,
				Fix: fix,
			}.WithDetail(r.Message))
		}
	}
	c.watchExits(v, &out)
	c.saveLastLines(v, &out)
	reportKills(v, &out)
	return out
}

// reportKills adds the warnings about containers that rollouts have killed.
func reportKills(v control.View, out *control.Plan) {
	for _, p := range containerPools(v.State) {
		warnings, end := release.KillWarning(v.State, p, v.Now)
		out.Report.Conditions = append(out.Report.Conditions, warnings...)
		if !end.IsZero() {
			out.Next = timing.Sooner(out.Next, end)
		}
	}
}

// transaction writes a decision unless the pool or a pause has changed since it was made.
func (c *controller) transaction(st *inventory.State, p *inventory.Pool, d decision) control.Group {
	g := control.Group{Events: d.events}
	if d.pool == nil {
		g.Writes.Guards = []inventory.Guard{{Key: c.keys.Pool(p.Name), Mod: p.Mod}}
	} else {
		g.Writes.Guards = []inventory.Guard{{Key: c.keys.Rollout(p.Name), Mod: release.CurrentRollout(st, p).Mod}}
		if st.Pause == nil {
			g.Writes.Guards = append(g.Writes.Guards, inventory.Guard{Key: c.keys.Pause()})
		}
		g.Writes.Add(inventory.Put(c.keys, d.pool))
	}
	for _, droplet := range d.droplets {
		g.Writes.Add(inventory.Put(c.keys, droplet))
	}
	d.exits.AddTo(&g.Writes, c.keys)
	return g
}

// call sends a request. Its error is part of the result, because a unit that does not respond yet is not worth a warning in the log.
func (c *controller) call(target container.Target, r request) control.Call {
	name := r.droplet.Name
	return control.NewCall("query status unit",
		func(now time.Time) {
			o := c.seen[name]
			if o.isBusy, o.sent = true, now; r.action == unit.RunRelease && o.runSent.IsZero() {
				o.runSent = now
			}
			c.seen[name] = o.withRejection(r.isRejected, now)
		},
		func(ctx context.Context) (response, error) { return c.query(ctx, target, r), nil },
		func(a control.Answer[response]) { c.seen[name] = c.seen[name].with(a.Value, a.Ended) })
}

func (c *controller) query(ctx context.Context, target container.Target, r request) (out response) {
	if r.action == "" {
		out.status, out.err = c.units.Status(ctx, target)
	} else {
		out.status, out.err = c.units.Do(ctx, target, r.action)
	}
	if source, isFailing := logSource(out.status); out.err == nil && (isFailing || r.needsLog) {
		page, err := c.units.Tail(ctx, target, source, unit.MaxLines)
		out.log, out.err = excerpt(page.Lines), err
	}
	return out
}
