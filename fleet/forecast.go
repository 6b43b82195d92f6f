package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Prediction is the expected effect of a change, based on the inventory alone.
type Prediction struct {
	// Creates, Drains and Deletes are sorted by age, and Deletes includes Drains. They omit droplets that were never created, are already
	// being removed, or are exchanged by a rollout.
	Creates, Drains, Deletes []*inventory.Droplet
	// CostBefore and CostAfter are the hourly cost of all droplets.
	CostBefore, CostAfter inventory.MicroDollars
	// PoolCosts is the change in each pool's hourly cost.
	PoolCosts map[string]inventory.MicroDollars
	Unpriced  []string // sizes whose price is not known
	// Conditions are what would delay or prevent the change.
	Conditions []inventory.Condition
}

// forecastRounds bounds a forecast that does not converge. A rollout gets only rolloutRounds, since its first steps are representative.
const forecastRounds, rolloutRounds = 1000, 30

// Predict returns the effect of changing the inventory from before to after, and modifies neither. It runs Plan repeatedly against a
// cloud and nodes that respond instantly. Mere delays, such as a pause, a backoff or a rate limit, are reported in Conditions and then
// skipped. A rollout runs only far enough to show how its pool's size changes.
func Predict(now time.Time, before, after *inventory.State) Prediction {
	f, rounds := newForecast(now, after), forecastRounds
	if len(f.rolling) > 0 {
		rounds = rolloutRounds
		for _, pool := range f.rolling {
			rounds += pool.Desired / 50
		}
	}
	return f.run(rounds).result(before)
}

// PredictRollout returns what would delay or prevent a rollout, assuming that it has started without a canary. after must have the pool's
// new template.
func PredictRollout(now time.Time, after *inventory.State, rollout *inventory.Rollout) []inventory.Condition {
	s := *after
	s.Rollouts.Set(rollout.Pool, release.Unobstructed(rollout))
	return newForecast(now, &s).run(rolloutRounds).result(after).Conditions
}

// forecast runs the planner on an in-memory inventory.
type forecast struct {
	in      Input
	state   *inventory.State // a private copy that shares the records
	sizes   inventory.Sizes
	nextID  int64
	created map[string]*inventory.Droplet
	drained map[string]*inventory.Droplet
	deleted map[string]*inventory.Droplet
	left    []*inventory.Droplet // removed droplets, in order
	rolling []*inventory.Pool    // whose rollout is not complete

	conditions []inventory.Condition
	full       []inventory.Condition // exhausted limits, which removals may free
	reported   map[string]bool       // keys in conditions
}

func newForecast(now time.Time, after *inventory.State) *forecast {
	s := *after
	s.Listed, s.ListedAt, s.Err, s.Verify, s.Members = true, 0, nil, nil, inventory.Map[string, *inventory.Member]{}
	s.StagedBackends = inventory.Map[string, *inventory.StagedBackend]{} // they do not affect droplets
	if s.Settings == nil {
		s.Settings = new(inventory.Settings)
	}
	f := &forecast{
		state: &s, nextID: math.MaxInt64 / 2, reported: map[string]bool{},
		created: map[string]*inventory.Droplet{}, drained: map[string]*inventory.Droplet{}, deleted: map[string]*inventory.Droplet{},
	}
	if after.Report != nil {
		f.sizes = after.Report.Sizes
	}
	f.in = Input{Now: now, State: &s, Facts: NewFacts(now.Add(-time.Hour)), Floor: after.Floor}
	f.in.Settings = Settings{
		CreateParallel: math.MaxInt32, CallParallel: math.MaxInt32, GetParallel: math.MaxInt32, MinBatch: -1,
	}.WithDefaults()
	f.in.Facts.Sizes = f.sizes
	if s.Meta != nil {
		f.in.UID = s.Meta.UID
	}
	for p := range after.Pools.Values() {
		if p.IsAwaiting() {
			s.Pools.Set(p.Name, release.WithoutHold(p))
		}
	}
	for r := range s.Rollouts.Values() {
		if pool := s.Pools.Get(r.Pool); pool != nil && !release.IsRolledOut(r) {
			f.rolling = append(f.rolling, pool)
			final := *pool
			final.SizingChanges = nil // the forecast shows the size at the rollout's end
			s.Pools.Set(r.Pool, &final)
		}
	}
	f.observeNodes()
	for name, d := range s.Droplets.All() {
		if d.Phase == inventory.Serving && d.Served.After(f.steady()) {
			old := *d
			old.Served = f.steady()
			s.Droplets.Set(name, &old)
		}
	}
	f.list()
	return f
}

// observeNodes makes the nodes report everything as healthy that is not down now.
func (f *forecast) observeNodes() {
	isRunning := false
	for name, n := range f.state.Nodes.All() {
		next := *n
		next.Applied, next.Servers = math.MaxInt64, map[string]inventory.ServerState{}
		for server, state := range n.Servers {
			if d := f.state.Droplets.Get(server); d != nil && d.Phase == inventory.Serving && state.Health == inventory.Down {
				next.Servers[server] = state
			}
		}
		f.state.Nodes.Set(name, &next)
		isRunning = isRunning || n.HAProxy == observe.HAProxyRunning
	}
	if !isRunning {
		f.state.Nodes.Set("", &inventory.Node{HAProxy: observe.HAProxyRunning, Applied: math.MaxInt64})
	}
}

// run executes decisions until none is left, for at most the given rounds.
func (f *forecast) run(rounds int) *forecast {
	for range rounds {
		if !f.round() {
			return f
		}
	}
	f.full = nil // the limits did not stop it
	return f
}

// steady returns a Served time that is old enough for a droplet to be available.
func (f *forecast) steady() time.Time { return f.in.Now.Add(-time.Hour) }

// list derives the cloud's list from the records.
func (f *forecast) list() {
	all := make([]cloud.Droplet, 0, f.state.Droplets.Len())
	for d := range f.state.Droplets.Values() {
		if d.ID != 0 {
			all = append(all, cloud.Droplet{Droplet: *d})
		}
	}
	f.in.Facts.List = observe.NewList(f.in.Now, all)
}

// round executes one decision, and reports whether anything changed.
func (f *forecast) round() bool {
	f.in.Facts.Prune(f.state)
	d := Plan(f.in)
	changed := false
	f.full = nil
	for i := range d.Conditions {
		switch c := &d.Conditions[i]; {
		case condition.Of(c.Type).Has(condition.SizeLimit):
			f.full = append(f.full, *c)
		case isHoldup(c):
			f.report(*c)
		}
	}
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			f.write(w)
			changed = true
		}
		for _, c := range g.Creates {
			for _, name := range c.Names {
				f.created[name] = f.state.Droplets.Get(name)
			}
		}
	}
	return f.advance() || changed
}

// isHoldup reports whether a condition is worth showing before a change.
func isHoldup(c *inventory.Condition) bool {
	return condition.Of(c.Type).Has(condition.InForecast) || len(c.Names) > 0
}

func (f *forecast) report(c inventory.Condition) {
	if !f.reported[c.Key] {
		f.reported[c.Key] = true
		f.conditions = append(f.conditions, c)
	}
}

func (f *forecast) isReported(kind inventory.EventType) bool {
	return slices.ContainsFunc(f.conditions, func(c inventory.Condition) bool { return c.Type == kind })
}

func (f *forecast) write(w Write) {
	switch d := w.Droplet; {
	case w.Pool != nil:
		pool := *w.Pool
		pool.Mod++
		f.state.Pools.Set(pool.Name, &pool)
	case w.Rollout != nil:
		f.state.Rollouts.Set(w.Rollout.Pool, w.Rollout)
	case w.Generation != nil:
	case d == nil:
	case w.Delete:
		f.forget(d)
	default:
		if was := f.state.Droplets.Get(d.Name); d.Phase.Leaving() && was != nil && !was.Phase.Leaving() {
			f.left = append(f.left, d)
		}
		d := *d
		d.Mod++
		f.state.Droplets.Set(d.Name, &d)
		if d.Phase == inventory.Draining {
			f.drained[d.Name] = &d
		}
	}
}

// forget removes a record, and counts a deletion if the droplet existed.
func (f *forecast) forget(d *inventory.Droplet) {
	if d.ID != 0 {
		f.deleted[d.Name] = d
	}
	f.state.Droplets.Delete(d.Name)
}

// advance simulates the cloud and the nodes, and skips delays.
func (f *forecast) advance() bool {
	changed := false
	for d := range f.state.Droplets.Values() {
		switch {
		case d.Phase.Leaving():
			f.forget(d)
		case d.Phase == inventory.Booting && d.Adopted, d.Phase == inventory.Serving, d.ID == 0 && d.Asked.IsZero():
			continue
		default:
			next := *d
			if next.ID == 0 {
				f.nextID++
				next.ID, next.Asked = f.nextID, time.Time{}
			}
			next.Phase, next.Since, next.Status = inventory.Serving, f.in.Now, "active"
			next.Served = f.steady()
			f.state.Droplets.Set(next.Name, &next)
		}
		changed = true
	}
	if changed {
		f.list()
	}
	return f.clearDelays() || changed
}

func (f *forecast) clearDelays() bool {
	changed := f.state.Pause != nil
	f.state.Pause = nil
	l := f.state.Settings.Limits
	if l.CreatesHourly != nil && f.isReported(condition.LimitCreatesHourly) {
		l.CreatesHourly, changed = nil, true
	}
	if l.LeavePercent > 0 && f.isReported(condition.LimitLeavePercent) {
		l.LeavePercent, changed = 0, true
	}
	settings := *f.state.Settings
	settings.Limits = l
	f.state.Settings = &settings
	for name, pool := range f.state.Pools.All() {
		if pool.Paused != nil {
			next := *pool
			next.Paused = nil
			f.state.Pools.Set(name, &next)
			pool, changed = &next, true
		}
		if !pool.Stopped.IsZero() || pool.Failures == 0 && pool.RetryAt.IsZero() {
			continue
		}
		if f.in.Now.Before(pool.RetryAt) {
			f.report(inventory.Condition{Key: "retry " + name, Type: inventory.EventPoolBackoff, Pool: name,
				Message: fmt.Sprintf("creates in pool %s are in backoff until %s: %s", name, pool.RetryAt.UTC().Format(time.RFC3339), pool.Reason),
				Fix:     pool.BackoffFix()})
		}
		next := *pool
		next.Failures, next.RetryAt = 0, time.Time{}
		f.state.Pools.Set(name, &next)
		changed = true
	}
	return changed
}

func (f *forecast) result(before *inventory.State) Prediction {
	for _, c := range f.full {
		f.report(c)
	}
	f.forgetPassing(before)
	for _, pool := range f.rolling {
		f.forgetReplaced(before, pool)
	}
	unpriced, costs := map[string]bool{}, map[string]inventory.MicroDollars{}
	p := Prediction{
		CostBefore: f.cost(before.Droplets, unpriced, func(pool string, cost inventory.MicroDollars) { costs[pool] -= cost }),
		CostAfter:  f.cost(f.state.Droplets, unpriced, func(pool string, cost inventory.MicroDollars) { costs[pool] += cost }),
		PoolCosts:  costs,
		Creates:    byAge(f.created, inventory.Droplets{}),
		Drains:     byAge(f.drained, before.Droplets),
		Deletes:    byAge(f.deleted, before.Droplets),
		Conditions: f.conditions,
	}
	p.Unpriced = slices.Sorted(maps.Keys(unpriced))
	return p
}

// forgetPassing omits droplets that would be both created and deleted.
func (f *forecast) forgetPassing(before *inventory.State) {
	for name := range f.created {
		if was := before.Droplets.Get(name); f.deleted[name] != nil && (was == nil || was.ID == 0) {
			delete(f.created, name)
			delete(f.drained, name)
			delete(f.deleted, name)
		}
	}
}

// forgetReplaced omits the droplets that a rollout exchanges, leaving the pool's net growth or shrinkage.
func (f *forecast) forgetReplaced(before *inventory.State, pool *inventory.Pool) {
	missing := pool.Desired
	isStaying := func(d *inventory.Droplet) bool {
		return d != nil && d.Pool == pool.Name && !d.Phase.Leaving() && !slices.Contains(pool.Remove, d.Name)
	}
	for d := range before.Droplets.Values() {
		if isStaying(d) {
			missing--
		}
	}
	var outdated, made []*inventory.Droplet
	for _, d := range f.left {
		switch {
		case !isStaying(before.Droplets.Get(d.Name)):
		case d.ReasonType == inventory.ReasonOutdated:
			outdated = append(outdated, d)
		default:
			missing++
		}
	}
	for name, d := range f.created {
		if d.Pool == pool.Name && before.Droplets.Get(name) == nil {
			made = append(made, d)
		}
	}
	slices.SortFunc(made, draft.CompareNames)
	for _, d := range made[min(len(made), max(0, missing)):] {
		delete(f.created, d.Name)
		f.state.Droplets.Delete(d.Name)
	}
	for _, d := range outdated[min(len(outdated), max(0, -missing)):] {
		delete(f.drained, d.Name)
		delete(f.deleted, d.Name)
		f.state.Droplets.Set(d.Name, before.Droplets.Get(d.Name))
	}
}

// cost sums the prices of the droplets that may exist, and passes each to add.
func (f *forecast) cost(droplets inventory.Droplets, unpriced map[string]bool, add func(pool string, cost inventory.MicroDollars),
) (sum inventory.MicroDollars) {
	for d := range droplets.Values() {
		if d.ID == 0 && d.Asked.IsZero() {
			continue
		}
		price, known := f.sizes.Prices[d.Size]
		if d.PriceHourly > 0 {
			price, known = d.PriceHourly, true
		}
		if !known {
			unpriced[cmp.Or(d.Size, "unknown")] = true
		}
		sum += price
		add(d.Pool, price)
	}
	return sum
}

// byAge sorts droplets by age, omitting those that were already being removed.
func byAge(droplets map[string]*inventory.Droplet, before inventory.Droplets) []*inventory.Droplet {
	var all []*inventory.Droplet
	for name, d := range droplets {
		if was := before.Get(name); was == nil || !was.Phase.Leaving() {
			all = append(all, d)
		}
	}
	slices.SortFunc(all, func(a, b *inventory.Droplet) int { return draft.NewestFirst(b, a) })
	return all
}
