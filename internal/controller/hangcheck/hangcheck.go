// Package hangcheck probes the pools whose clients abandon requests, and warns of them. If a probe hangs too, the warning says so, and the
// nodes then count those requests as failures.
package hangcheck

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/controller/probes"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// interval is the time between the probes of a pool that responds. Its clients may renew long polls for ever.
	interval = time.Minute
	// patience is how long a probe may wait before it hangs. The pool's own timeout would delay a page by up to a minute.
	patience = 10 * time.Second
	// warningPercent is the share of abandoned requests that is worth a warning.
	warningPercent = 5
	// memory keeps a warning that comes and goes from making an event each time.
	memory = 10 * time.Minute
)

// New returns the controller for one term.
func New(scheduler *probes.Scheduler, probe probes.Prober) control.Controller {
	c := &controller{scheduler: scheduler, probe: probe}
	return control.Controller{
		Name: "hangcheck", Plan: c.plan, IsUnused: isUnused, ConditionMemory: memory,
		CallTimeout: verdict.MaxProbeTime, MinInterval: time.Second, RetryMin: time.Second, RetryMax: time.Second,
	}
}

type controller struct {
	scheduler *probes.Scheduler
	probe     probes.Prober
	checks    map[string]*check // by pool
}

type check struct {
	series probing.Series
	// overdue is when the open probe begins to count as hanging.
	overdue time.Time
}

func isUnused(st *inventory.State) bool {
	for n := range st.Nodes.Values() {
		for _, rate := range n.PoolErrors {
			if rate.AbandonedPercent > 0 {
				return false
			}
		}
	}
	return true
}

func (c *controller) plan(v control.View) control.Plan {
	plan := control.Plan{Report: &control.Report{}}
	known := c.checks
	c.checks = map[string]*check{}
	for _, p := range v.State.SortedPools() {
		abandoned := verdict.AbandonmentOf(v.State, p.Name)
		if abandoned.Percent == 0 {
			continue
		}
		k := known[p.Name]
		if k == nil {
			k = new(check)
		}
		c.checks[p.Name] = k

		c.planProbe(&plan, v, p.Name, k)
		if doesHang := k.doesHang(v, p.Name); doesHang || abandoned.Percent >= warningPercent {
			plan.Report.Conditions = append(plan.Report.Conditions, warning(p.Name, abandoned, doesHang))
		}
	}
	return plan
}

func (c *controller) planProbe(plan *control.Plan, v control.View, pool string, k *check) {
	if !k.series.IsOpen(probing.New) {
		c.scheduler.Plan(plan, probeNeed(v.State, pool, &k.series), c.probe, v.Now)
		k.overdue = v.Now.Add(patience)
	}
	if k.series.IsOpen(probing.New) && v.Now.Before(k.overdue) {
		plan.Next = timing.Sooner(plan.Next, k.overdue)
	}
}

// doesHang reports whether the open probe is overdue, or the last one has hung.
func (k *check) doesHang(v control.View, pool string) bool {
	if k.series.IsOpen(probing.New) && !v.Now.Before(k.overdue) {
		return true
	}
	if last, ok := lastResult(&k.series); ok {
		return hasHung(last)
	}
	return condition.DoesProbeHang(v.State, pool) // as an earlier leader has found
}

// probeNeed asks for the next probe. The droplets take turns until one hangs, which is then probed until it responds or leaves.
func probeNeed(st *inventory.State, pool string, series *probing.Series) probing.Need {
	need := probing.Need{Series: series, IsWaiting: true}
	droplets := slices.DeleteFunc(slices.Clone(st.PoolServers(pool)), func(d *inventory.Droplet) bool {
		return d.Phase != inventory.Serving || st.CountDown(d) > 0
	})
	last, _ := lastResult(series)
	i := slices.IndexFunc(droplets, func(d *inventory.Droplet) bool { return d.Name == last.Droplet })
	switch {
	case !hasHung(last):
		need.NotBefore = last.Sent.Add(interval)
	case i >= 0:
		droplets = droplets[i : i+1]
	}
	need.New = probing.Target{State: st, Droplets: droplets}
	return need
}

func lastResult(series *probing.Series) (probing.Result, bool) {
	results := series.Results()
	if len(results) == 0 {
		return probing.Result{}, false
	}
	return results[len(results)-1], true
}

// hasHung reports whether a probe failed after a wait. A quick failure says nothing about requests that get no response.
func hasHung(r probing.Result) bool {
	return r.HasFailed() && r.Ended.Sub(r.Sent) >= verdict.MinAbandonedWait
}

func warning(pool string, a verdict.Abandonment, doesHang bool) inventory.Condition {
	c := inventory.Condition{
		Key: string(condition.PoolRequestsAbandoned) + " " + pool, Type: condition.PoolRequestsAbandoned, Pool: pool,
		Message:    fmt.Sprintf("clients gave up waiting for %d%% of recent requests%s", a.Percent, verdict.DescribePaths(a.Paths)),
		Parameters: map[string]string{condition.ParameterProbeHangs: strconv.FormatBool(doesHang)},
		Fix: "if these are long polls, give their path its own timeout in backend.rules. Otherwise see `doproxy logs --pool " + pool +
			"`, and add the path to rollout.checks to be paged when it hangs",
	}
	if doesHang {
		c.Message += ", and a probe hangs too"
		c.Fix = "see `doproxy logs --pool " + pool + "`"
	}
	return c
}
