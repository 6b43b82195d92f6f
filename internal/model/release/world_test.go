package release

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// A world has a web pool of two droplets and a linked worker, with the simplest fleet that obeys a Permit. It knows the truth about
// every droplet, and shows the machine only what a leader could observe.

const (
	tick           = AnalysisInterval
	bootTime       = 4 * time.Second
	minHealthyTime = 10 * time.Second
	deadline       = 40 * time.Second
)

// An image's name says how it behaves.
const (
	works          = "works"
	failsRequests  = "fails-requests"
	crashesInWeb   = "crashes-in-web"
	crashesInJobs  = "crashes-in-jobs"
	failsMigration = "fails-migration"
)

type world struct {
	st     *inventory.State
	now    time.Time
	watch  *Watch
	serial int

	// The faults. isBuildBroken makes replacements for max_age fail their requests.
	isDatabaseDown, isQueueDown, isBuildBroken, isAged bool
	flapsUntil                                         time.Time

	// truths has what only the world knows, by droplet.
	truths map[string]truth
	// servedImages have worked on a web droplet, and rejected has the releases that were not deployed again since.
	servedImages, rejected map[string]bool
	// flaps counts the times that new droplets have flapped, and workedAtBegin is how the site was when the rollout began or resumed.
	flaps         int
	workedAtBegin bool
	// failsSince is since when every web droplet in service fails its requests, or zero.
	failsSince time.Time

	trace       []string
	transitions map[[2]State]bool // shared by all worlds
	violation   error
}

type truth struct {
	image    string
	release  string
	isBroken bool      // its build fails requests
	upSince  time.Time // zero while it fails its health check
}

func releaseOf(p *inventory.Pool) string {
	return fmt.Sprint(p.Template.Container.Image, p.Template.Container.Secrets)
}

type exactClock struct{}

func (exactClock) RecordedTime(t time.Time) time.Time                       { return t }
func (exactClock) Deadline(since time.Time, within time.Duration) time.Time { return since.Add(within) }

func newWorld() *world {
	w := &world{
		st: inventory.NewState(), now: time.Unix(1_800_000_000, 0), workedAtBegin: true, truths: map[string]truth{},
		servedImages: map[string]bool{works + ":0": true}, rejected: map[string]bool{}, transitions: map[[2]State]bool{},
	}
	w.st.Leader.Name = "lb"
	policy := &inventory.RolloutPolicy{MinHealthyTime: inventory.Duration(minHealthyTime), HealthyDeadline: inventory.Duration(deadline)}
	healing := &inventory.Healing{UnhealthyAfter: inventory.Duration(2 * minHealthyTime)}

	web := &inventory.Pool{Desired: 2, Created: w.now}
	web.PoolSpec = inventory.PoolSpec{Name: "web", Rollout: policy, Healing: healing}
	web.Policy.MaxAge = inventory.Duration(time.Hour)
	web.Template.Container = &inventory.Container{Image: works + ":0", Digest: works + ":0", ReleaseCommand: []string{"migrate"}}
	web.SetRelease(inventory.Release{ID: web.Template.Container.ReleaseID(), State: inventory.ReleaseSucceeded})

	jobs := &inventory.Pool{Desired: 1, Created: w.now}
	jobs.PoolSpec = inventory.PoolSpec{Name: "jobs", Worker: true, Rollout: policy, Healing: healing}
	jobs.Template.Container = &inventory.Container{From: "web"}
	jobs.PoolSpec = Inherit(jobs.PoolSpec, web.Template.Container)

	for _, p := range []*inventory.Pool{web, jobs} {
		w.st.Pools.Set(p.Name, p)
		for range p.Desired {
			w.create(p, false)
		}
	}
	w.pass(bootTime + minHealthyTime + tick)
	return w
}

func (w *world) clone() *world {
	c := *w
	c.st = new(*w.st)
	c.truths, c.servedImages, c.rejected = maps.Clone(w.truths), maps.Clone(w.servedImages), maps.Clone(w.rejected)
	c.trace = slices.Clip(w.trace)
	if w.watch != nil {
		c.watch = new(*w.watch)
	}
	return &c
}

func (w *world) pool(name string) *inventory.Pool { return w.st.Pools.Get(name) }

func (w *world) rollout(name string) *inventory.Rollout {
	return inventory.CurrentRollout(w.st, w.pool(name))
}

func (w *world) state(name string) State { return StateOf(w.st, w.pool(name)) }

func (w *world) violatef(rule int, format string, args ...any) {
	if w.violation == nil {
		w.violation = fmt.Errorf("rule %d: %s", rule, fmt.Sprintf(format, args...))
	}
}

// droplets returns a pool's droplets, except the kept ones.
func (w *world) droplets(pool string) []*inventory.Droplet {
	return slices.DeleteFunc(slices.Clone(w.st.PoolDroplets(pool)), (*inventory.Droplet).IsKept)
}

func (w *world) edit(d *inventory.Droplet, change func(*inventory.Droplet)) {
	next := *d
	change(&next)
	w.st = w.st.With(w.st.Pools, withDroplet(w.st.Droplets, &next))
}

func withDroplet(all inventory.Droplets, d *inventory.Droplet) inventory.Droplets {
	all.Set(d.Name, d)
	return all
}

func (w *world) create(p *inventory.Pool, isForAge bool) {
	w.serial++
	d := &inventory.Droplet{
		Name: fmt.Sprintf("%s-%03d", p.Name, w.serial), Pool: p.Name, ID: int64(w.serial), Phase: inventory.Booting, Since: w.now,
		Created: w.now, TemplateHash: p.Template.Hash(), IsOnTrial: isForAge,
	}
	if r := w.st.Rollouts.Get(p.Name); r != nil {
		d.Generation = r.Generation
	}
	if isForAge {
		d.Replaces = "an old droplet"
	}
	w.truths[d.Name] = truth{image: p.Template.Container.Image, release: releaseOf(p), isBroken: isForAge && w.isBuildBroken}
	w.edit(d, func(*inventory.Droplet) {})
}

func (w *world) delete(d *inventory.Droplet) {
	all := w.st.Droplets
	all.Delete(d.Name)
	w.st = w.st.With(w.st.Pools, all)
}

func (w *world) has(d *inventory.Droplet, behavior string) bool {
	return strings.HasPrefix(w.truths[d.Name].image, behavior)
}

// isHealthy reports whether a droplet's application would pass its health check.
func (w *world) isHealthy(d *inventory.Droplet) bool {
	if d.Pool == "jobs" {
		return !w.has(d, crashesInJobs) && !w.isQueueDown
	}
	flaps := w.now.Before(w.flapsUntil) && d.Generation == w.rollout("web").Generation && w.state("web") == Progressing
	return !w.has(d, crashesInWeb) && !flaps
}

func (w *world) failsRequests(d *inventory.Droplet) bool {
	return d.Pool == "web" && (w.isDatabaseDown || w.has(d, failsRequests) || w.truths[d.Name].isBroken)
}

func (w *world) isWorking(d *inventory.Droplet) bool {
	return d.Phase == inventory.Serving && w.isHealthy(d) && !w.failsRequests(d)
}

// commit stores writes, and notes the transitions that they make.
func (w *world) commit(writes Writes) {
	if writes.IsEmpty() {
		return
	}
	before := *w
	w.st = writes.ApplyTo(w.st)
	for _, name := range []string{"web", "jobs"} {
		from, to := before.state(name), w.state(name)
		if isSameRollout := before.rollout(name).Generation == w.rollout(name).Generation; !isSameRollout {
			w.noteBegin(&before, name)
		} else if from != to {
			w.transitions[[2]State{from, to}] = true
			w.checkTransition(name, to)
		}
	}
}

func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end) && w.violation == nil; {
		w.now = w.now.Add(tick)
		w.boot()
		w.report()
		w.observe()
		for _, name := range []string{"web", "jobs"} {
			w.commit(Follow(w.st, w.pool(name), w.now))
			w.plan(name)
		}
	}
}

// boot does the work of the droplets, the release controller and the droplet lifecycle.
func (w *world) boot() {
	for _, d := range w.st.SortedDroplets() {
		p, t := w.pool(d.Pool), w.truths[d.Name]
		switch c := w.st.ContainerOf(p, d); {
		case d.Phase != inventory.Booting || w.now.Sub(d.Since) < bootTime:
		case d.Generation > 0 && !p.IsReleased(c):
			w.migrate(p, d)
		case w.isHealthy(d):
			w.edit(d, func(d *inventory.Droplet) {
				d.Phase, d.Since, d.Boot, d.Served = inventory.Serving, w.now, nil, timing.Later(d.Served, w.now)
			})
		case w.now.Sub(d.Since) < bootTime+ComparisonDelay || IsInOutage(w.st.Rollouts.Get(d.Pool)):
			w.edit(d, func(d *inventory.Droplet) {
				d.Boot = &inventory.Boot{State: inventory.BootProgressing, HasExited: true}
			})
		default:
			failed := *p
			failed.Failures, failed.FailedGeneration = p.Failures+1, d.Generation
			failed.BootFailure = &inventory.BootFailure{Generation: d.Generation, Message: t.image + " does not start"}
			w.delete(d)
			w.commit(Writes{Pool: &failed})
		}
	}
}

func (w *world) migrate(p *inventory.Pool, d *inventory.Droplet) {
	run := p.CurrentRelease()
	if d.TemplateHash != p.Template.Hash() || run.State != inventory.ReleasePending {
		w.delete(d)
		return
	}
	next := *p
	run.State, run.Since = inventory.ReleaseSucceeded, w.now
	if w.has(d, failsMigration) {
		run.State, run.Message = inventory.ReleaseFailed, "the release command failed"
	}
	next.SetRelease(run)
	w.commit(Writes{Pool: &next})
}

// report is the node's report, with the health checks and the requests of clients.
func (w *world) report() {
	node := &inventory.Node{Name: "lb", HAProxy: "running", Servers: map[string]inventory.ServerState{}}
	isAnyWorking := false
	for _, d := range w.st.SortedDroplets() {
		t, health := w.truths[d.Name], inventory.Up
		if d.Phase != inventory.Serving || !w.isHealthy(d) {
			t.upSince, health = time.Time{}, inventory.Down
		} else if t.upSince.IsZero() {
			t.upSince = w.now
		}
		w.truths[d.Name], node.Servers[d.Name] = t, inventory.ServerState{Health: health}
		if d.Pool == "web" && health == inventory.Up {
			w.servedImages[t.image] = true
			isAnyWorking = isAnyWorking || w.isWorking(d)
		}
	}
	if isAnyWorking {
		w.failsSince = time.Time{}
	} else if w.failsSince.IsZero() {
		w.failsSince = w.now
	}
	next := *w.st
	next.Samples.Set("lb", w.serveClients(node))
	next.Nodes.Set("lb", node)
	w.st = &next
}

// serveClients sends a few requests to each web droplet that is up, adds their errors to a report, and returns the node's samples.
func (w *world) serveClients(node *inventory.Node) *inventory.Samples {
	const each = 5
	totals := map[int64]inventory.GenerationSample{}
	if last := w.st.Samples.Get("lb"); last != nil {
		totals = maps.Clone(last.Pools["web"].Generations)
	}
	var rate inventory.ErrorRate
	for _, d := range w.droplets("web") {
		if node.Servers[d.Name].Health != inventory.Up {
			continue
		}
		generation := d.Generation
		if d.IsOnTrial {
			generation = TrialGeneration
		}
		total := totals[generation]
		total.Requests += each
		rate.Requests += each
		if w.failsRequests(d) {
			total.ServerErrors += each
			rate.AppErrors += each
		}
		totals[generation] = total
	}
	node.PoolErrors = map[string]inventory.ErrorRate{"web": rate}
	return &inventory.Samples{Node: "lb", Pools: map[string]inventory.PoolSample{"web": {Time: w.now, Generations: totals}}}
}

// observe sends the probes that are due.
func (w *world) observe() {
	web := w.pool("web")
	if !IsWatched(w.st, web) {
		w.watch = nil
		return
	}
	w.watch = w.watch.Observe(w.st, web, w.now)
	for range 2 { // the first round of a rollout takes no time
		round := w.watch.DueProbes(w.st, web, w.now)
		if round.IsEmpty() {
			return
		}
		for _, probes := range [][]Probe{round.New, round.Old} {
			for i := range probes {
				if probes[i].IsKnown = true; w.failsRequests(probes[i].Droplet) {
					probes[i].Failure = errors.New("status 500")
				}
			}
		}
		w.watch.StartProbes(round, w.now)
		w.watch.EndProbes(round, w.now)
	}
}

// plan advances a pool's rollout, and then creates and removes what the result allows.
func (w *world) plan(name string) {
	p, r := w.pool(name), w.rollout(name)
	o := Observation{Now: w.now, Clock: exactClock{}, State: w.st, Pool: p, Rollout: r, Fallback: w.st.StableGeneration(p)}
	if name == "web" {
		o.Watch = w.watch
	}
	hashes := p.Template.Hashes()
	for _, d := range w.droplets(name) {
		health := w.st.Nodes.Get("lb").Health(d).Health
		o.Droplets = append(o.Droplets, Droplet{Droplet: d, IsOutdated: r.IsOutdated(d, hashes), Health: health, WasDown: health == inventory.Down})
	}
	step := Advance(o)
	w.commit(step.Writes)
	for _, accepted := range step.Accepted {
		w.edit(w.st.Droplets.Get(accepted), func(d *inventory.Droplet) { d.IsOnTrial = false })
	}

	switch state := w.state(name); {
	case w.rollout(name).Generation != r.Generation: // it was rolled back
	case state == Complete:
		w.replaceAged(name, step.Permit)
	case state == Held, state.NeedsOperator():
		w.removeSurplus(name)
	default:
		w.heal(name)
		w.replaceOutdated(name, step.Permit)
	}
}

// heal removes the droplets that are down and that an earlier rollout created from the same template, so that they are replaced.
func (w *world) heal(name string) {
	r, hashes := w.rollout(name), w.pool(name).Template.Hashes()
	for _, d := range w.droplets(name) {
		isDown := d.Phase == inventory.Serving && !w.isHealthy(d)
		if isDown && !r.IsOutdated(d, hashes) && !IsNew(w.st, r, d) && r.Outage == nil {
			w.delete(d)
		}
	}
}

// isAvailable is what package fleet asks before a droplet may leave for another.
func (w *world) isAvailable(d *inventory.Droplet, permit Permit) bool {
	since, isHealthy := HealthySince(w.rollout(d.Pool), d)
	hasProof := isHealthy && !d.IsOnTrial && w.now.Sub(since) >= minHealthyTime
	return IsUp(d, w.st.Nodes.Get("lb").Health(d).Health) && (hasProof || permit.Removal == WhenHealthy)
}

func (w *world) replaceOutdated(name string, permit Permit) {
	p, r := w.pool(name), w.rollout(name)
	hashes := p.Template.Hashes()
	isOutdated := func(d *inventory.Droplet) bool { return r.IsOutdated(d, hashes) }
	latest := slices.DeleteFunc(w.droplets(name), isOutdated)

	for i := len(latest); i < p.Desired && !permit.StopsSurge; i++ {
		w.checkPurchase(name)
		w.restoreOrCreate(p, r)
	}
	available := slices.DeleteFunc(latest, func(d *inventory.Droplet) bool { return !w.isAvailable(d, permit) })
	for _, d := range w.removalOrder(name) {
		isSpared := permit.Removal == NotYet && w.isHealthy(d)
		switch {
		case !isOutdated(d):
		case d.Phase == inventory.Booting:
			w.delete(d)
		case len(available) >= p.Desired && !isSpared:
			w.checkReplacement(d, available)
			w.retire(d, r)
		}
	}
	if !slices.ContainsFunc(w.droplets(name), isOutdated) {
		w.removeSurplus(name)
	}
}

func (w *world) restoreOrCreate(p *inventory.Pool, r *inventory.Rollout) {
	for _, d := range w.st.PoolKept(p.Name) {
		if !r.IsOutdated(d, p.Template.Hashes()) {
			w.edit(d, func(d *inventory.Droplet) {
				d.Phase, d.Since, d.KeptBy, d.Served = inventory.Booting, w.now.Add(tick-bootTime), 0, time.Time{}
				if !IsRollback(w.st, r) {
					d.Generation = r.Generation
				}
			})
			return
		}
	}
	w.create(p, false)
}

func (w *world) retire(d *inventory.Droplet, r *inventory.Rollout) {
	w.checkRemoval(d)
	if !IsWorthKeeping(w.st, r) {
		w.delete(d)
		return
	}
	w.edit(d, func(d *inventory.Droplet) { d.Phase, d.KeptBy, d.IsOnTrial = inventory.Deleting, r.Generation, false })
}

// removalOrder returns a pool's droplets: rejected ones, then unproven ones, and then the oldest.
func (w *world) removalOrder(name string) []*inventory.Droplet {
	rejections, r := RejectionsOf(w.st, w.pool(name), w.st.Rollouts.Get(name)), w.rollout(name)
	isWaiting := w.state(name) == Held || w.state(name).NeedsOperator()
	rank := func(d *inventory.Droplet) int {
		switch {
		case rejections.Has(d):
			return 0
		case d.Phase == inventory.Booting, d.IsOnTrial, isWaiting && d.Generation == r.Generation:
			return 1
		}
		return 2
	}
	all := w.droplets(name)
	slices.SortStableFunc(all, func(a, b *inventory.Droplet) int { return rank(a) - rank(b) })
	return all
}

func (w *world) removeSurplus(name string) {
	all := w.removalOrder(name)
	for _, d := range all[:max(0, len(all)-w.pool(name).Desired)] {
		w.checkRemoval(d)
		w.delete(d)
	}
}

// replaceAged replaces the web droplets one at a time, once they have reached max_age.
func (w *world) replaceAged(name string, permit Permit) {
	p, all := w.pool(name), w.droplets(name)
	isOnTrial := func(d *inventory.Droplet) bool { return d.IsOnTrial }
	switch i := slices.IndexFunc(all, func(d *inventory.Droplet) bool { return d.Replaces == "" }); {
	case AreReplacementsStopped(w.st.Rollouts.Get(name)), !w.isAged, name != "web", i < 0:
		w.removeSurplus(name)
	case slices.ContainsFunc(all, isOnTrial):
	case len(all) > p.Desired:
		w.checkReplacement(all[i], all[len(all)-1:])
		w.delete(all[i])
	case MayStartReplacement(w.st, p) && !permit.StopsSurge:
		w.checkPurchase(name)
		w.create(p, true)
	}
}
