package incident

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/webhook"
)

const (
	checkInterval = time.Second
	// rediscoveryTime is how long the controllers of a new leader may take to find a condition again.
	rediscoveryTime = 2 * time.Minute
)

// Sources tell what is wrong at the moment.
type Sources struct {
	// Problems returns the conditions behind the cluster's verdict.
	Problems func() []inventory.Condition
	// Conditions also returns those that Problems omits, because another one explains them.
	Conditions func() []inventory.Condition
	// StoreProblem returns why no leader can record an incident, or nil.
	StoreProblem func() *inventory.Condition
}

// NewTracker returns the controller that opens and resolves incidents for one term.
func NewTracker(keys inventory.Keys, sources Sources) control.Controller {
	t := &tracker{keys: keys, sources: sources, seen: map[string]*sighting{}}
	return control.Controller{
		Name: "incidents", Plan: t.plan, IsUnused: isUnused,
		CallTimeout: time.Second, MinInterval: checkInterval / 2, RetryMin: checkInterval, RetryMax: 2 * checkInterval,
	}
}

func isUnused(st *inventory.State) bool {
	return st.Incidents.Len() == 0 &&
		!slices.ContainsFunc(st.Settings.Webhooks(), func(w inventory.Webhook) bool { return w.Incidents != "" || w.NeedsAction })
}

type tracker struct {
	keys    inventory.Keys
	sources Sources
	seen    map[string]*sighting // by incident key
}

func (t *tracker) plan(v control.View) control.Plan {
	plan := control.Plan{Report: &control.Report{}}
	if isUnused(v.State) {
		clear(t.seen)
		return plan
	}
	plan.Next = v.Now.Add(checkInterval)
	if t.sources.StoreProblem() != nil { // the state is stale, and the Watchdog reports that
		clear(t.seen)
		return plan
	}
	active, keys := groupByKey(t.sources.Problems())
	open, conditions := map[string]bool{}, sync.OnceValue(t.sources.Conditions)
	var ongoing []*inventory.Incident
	for i := range v.State.Incidents.Values() {
		open[i.Condition.Key] = true
		plan.Groups = append(plan.Groups, t.follow(v, i, active, conditions)...)
		// An outage that only awaits traffic to resolve must not hide other problems.
		if !i.IsSilenced && t.seen[i.Condition.Key].absence(v.Now) < resolveDelay {
			ongoing = append(ongoing, i)
		}
	}
	for _, key := range keys {
		if open[key] {
			continue
		}
		if i, g := t.openIfDue(v, key, active[key], ongoing); i != nil {
			plan.Groups = append(plan.Groups, g)
			ongoing = append(ongoing, i)
		}
	}
	maps.DeleteFunc(t.seen, func(key string, s *sighting) bool { return !open[key] && s.absence(v.Now) > maxPoolDelay })
	return plan
}

// groupByKey returns the problems that may page by incident key, and the keys in the problems' order, in which receivers get them.
func groupByKey(problems []inventory.Condition) (byKey map[string][]inventory.Condition, keys []string) {
	byKey = map[string][]inventory.Condition{}
	for _, c := range problems {
		if condition.Of(c.Type).Paging.Never {
			continue
		}
		key := keyOf(c)
		if byKey[key] == nil {
			keys = append(keys, key)
		}
		byKey[key] = append(byKey[key], c)
	}
	return byKey, keys
}

// observe records that the condition with a key is active.
func (t *tracker) observe(key string, now time.Time) *sighting {
	if t.seen[key] == nil {
		t.seen[key] = &sighting{}
	}
	t.seen[key].observe(now)
	return t.seen[key]
}

// follow updates an open incident, or ends it if its pool's max_severity has changed. Receivers cannot change the severity of an alert,
// so a problem that persists becomes a new incident.
func (t *tracker) follow(
	v control.View, i *inventory.Incident, active map[string][]inventory.Condition, conditions func() []inventory.Condition,
) []control.Group {
	c := i.Condition
	obeysPool := condition.Of(c.Type).Has(condition.Cappable) && v.State.Pools.Get(c.Pool) != nil
	if !obeysPool || severityIn(v.State, c) == i.Severity {
		return t.update(v, i, active, conditions)
	}

	t.observe(c.Key, v.Now)
	e := resolvedEvent(i, ulid.Make().String(), v.Now.Add(v.WallAhead))
	e.Message = "closed, because the pool's max_severity is now " + severityIn(v.State, c) + ": " + c.Message
	g := t.record(e)
	g.Writes.Add(inventory.Delete(t.keys, i))
	return []control.Group{g}
}

// update follows an open incident, and resolves it when that is due.
func (t *tracker) update(
	v control.View, i *inventory.Incident, active map[string][]inventory.Condition, conditions func() []inventory.Condition,
) []control.Group {
	key := i.Condition.Key
	s := t.seen[key]
	if s == nil || active[key] != nil || mayPersist(v, i.Condition, active) || isUnresolved(i.Condition, conditions()) {
		s = t.observe(key, v.Now)
	}
	if latest := verdict.ReportOf(v.State, i.Condition.Pool).Latest(); latest != verdict.Unknown {
		s.requests = latest
	}
	var g control.Group
	if c := active[key]; c != nil && c[0].Type == inventory.EventPoolErrors && !hadErrors(i) {
		next := *i
		next.HadErrors = true
		g.Writes.Add(inventory.Put(t.keys, &next))
	} else if t.hasChangedForm(v, i, c) {
		g = t.announceForm(v, i, active)
	} else if e, isDue := resolution(v, i, s); isDue {
		s.reset()
		g = t.record(e)
		g.Writes.Add(inventory.Delete(t.keys, i))
	} else if isMuted := isSilenced(v, i.Condition); isMuted != i.IsSilenced && (isMuted || c != nil) {
		next := *i
		if next.IsSilenced = isMuted; !isMuted {
			current := newIncident(v.State, key, summarize(active[key]), i.Condition.Since).Condition
			next.Condition.Message, next.Condition.Fix = current.Message, current.Fix
			next.Condition.FixKey = current.FixKey
			g = t.record(startedEvent(&next, ulid.Make().String(), v.Now.Add(v.WallAhead)))
		}
		g.Writes.Add(inventory.Put(t.keys, &next))
	} else {
		return nil
	}
	return []control.Group{g}
}

// hasChangedForm reports whether an outage has had its other form for as long as a new incident would need.
func (t *tracker) hasChangedForm(v control.View, i *inventory.Incident, active []inventory.Condition) bool {
	if len(active) == 0 || active[0].Type == i.Condition.Type || i.Became != "" {
		return false
	}
	return t.observe(i.Condition.Key+" "+string(active[0].Type), v.Now).duration() >= criticalDelay && !i.IsSilenced
}

// announceForm records an outage's other form, for the webhooks whose filter selects only that.
func (t *tracker) announceForm(v control.View, i *inventory.Incident, active map[string][]inventory.Condition) control.Group {
	key := i.Condition.Key
	current := newIncident(v.State, key, summarize(active[key]), i.Condition.Since)
	current.Condition.Parameters = i.Condition.Parameters // pagers match the resolution by them
	e := startedEvent(current, ulid.Make().String(), v.Now.Add(v.WallAhead))
	e.Parameters[condition.ParameterBeganAs] = string(i.Condition.Type)

	next := *i
	next.Became = current.Condition.Type
	g := t.record(e)
	g.Writes.Add(inventory.Put(t.keys, &next))
	return g
}

func isSilenced(v control.View, c inventory.Condition) bool {
	// Whoever silences one of several nodes expects the others to take its traffic.
	if v.State.Members.Len() > 1 && condition.Of(c.Type).Has(condition.FailedFailover) {
		return false
	}
	p, m, now := v.State.Pools.Get(c.Pool), v.State.Members.Get(c.Node), v.Now.Add(v.WallAhead)
	return p != nil && p.Silence.IsActive(now) || m != nil && m.Silence.IsActive(now)
}

// mayPersist reports whether a condition's absence does not prove a recovery.
func mayPersist(v control.View, c inventory.Condition, active map[string][]inventory.Condition) bool {
	switch {
	case v.State.Members.Get(c.Node) != nil && v.State.Nodes.Get(c.Node) == nil:
		return true
	case outageOf(c) == "":
		return v.Now.Sub(v.Began) < rediscoveryTime
	}
	return active[keyOf(inventory.Condition{Type: inventory.EventPoolEmpty, Pool: c.Pool})] != nil
}

// openIfDue opens an incident for conditions that have lasted long enough, if any webhook would get it and has none for its cause.
// It returns the incident and its writes, or nil.
func (t *tracker) openIfDue(
	v control.View, key string, active []inventory.Condition, ongoing []*inventory.Incident,
) (*inventory.Incident, control.Group) {
	s, c := t.observe(key, v.Now), active[0]
	if s.duration() < startDelay(c) || isSilenced(v, c) {
		return nil, control.Group{}
	}
	i := newIncident(v.State, key, summarize(active), s.start().Add(v.WallAhead))
	e := startedEvent(i, ulid.Make().String(), v.Now.Add(v.WallAhead))
	if !slices.ContainsFunc(v.State.Settings.Webhooks(), func(w inventory.Webhook) bool {
		return webhook.Wants(&w, &e) && v.State.Webhooks.Get(w.Name) != nil // delivery has started
	}) {
		return nil, control.Group{}
	}
	if isCovered(v, i, ongoing) {
		return nil, control.Group{}
	}

	s.requests = verdict.Unknown
	g := t.record(e)
	g.Writes.Add(inventory.Put(t.keys, i))
	return i, g
}

// record returns a transaction that writes an event. The journal is best effort, so it only prunes these events.
func (t *tracker) record(e inventory.Event) control.Group {
	return control.Group{Writes: inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(t.keys, &e, 0)}}}
}
