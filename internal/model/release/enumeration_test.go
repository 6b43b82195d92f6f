package release

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// These tests run every sequence of actions up to a depth, and check the rules of docs/designs/0014-releases.md by their numbers.

var (
	depth      = flag.Int("depth", 3, "how many actions the sequences of TestLongSequences have")
	violations = flag.Int("violations", 1, "how many violations end the search")
)

// actionTime passes after each action. A deploy takes two to three of them, so later actions meet it in each of its states.
const actionTime = 8 * time.Second

// action is an intent or a piece of evidence. It reports false if it does not apply in this world.
type action struct {
	name string
	do   func(w *world) bool
}

var actions = []action{
	{"deploy a release that works", func(w *world) bool { return w.deploy(works) }},
	{"deploy one that fails requests", func(w *world) bool { return w.deploy(failsRequests) }},
	{"deploy one that crashes in web", func(w *world) bool { return w.deploy(crashesInWeb) }},
	{"deploy one that crashes in jobs", func(w *world) bool { return w.deploy(crashesInJobs) }},
	{"deploy one whose migration fails", func(w *world) bool { return w.deploy(failsMigration) }},
	{"set a secret", (*world).setSecret},
	{"roll back", (*world).undo},
	{"restart", (*world).restart},
	{"pause or resume", (*world).pauseOrResume},
	{"the database fails or recovers", func(w *world) bool { w.isDatabaseDown = !w.isDatabaseDown; return true }},
	{"the queue fails or recovers", func(w *world) bool { w.isQueueDown = !w.isQueueDown; return true }},
	{"the new droplets flap", (*world).flap},
	{"max_age passes, and the image is broken", (*world).age},
	{"time passes", func(w *world) bool { return !w.isAtRest() }},
}

func (w *world) begin(in Intent) bool {
	w.commit(Begin(w.st, in, w.now))
	return true
}

func (w *world) changeContainer(kind Kind, change func(*inventory.Container)) bool {
	next := *w.pool("web")
	next.Template.Container = new(*next.Template.Container)
	change(next.Template.Container)
	next.ClearFailures()
	return w.begin(Intent{Kind: kind, Pool: &next})
}

func (w *world) deploy(behavior string) bool {
	w.serial++
	image := fmt.Sprintf("%s:%d", behavior, w.serial)
	return w.changeContainer(Deploy, func(c *inventory.Container) { c.Image, c.Digest = image, image })
}

// setSecret applies to the image that serves if the latest one has failed, as the API does.
func (w *world) setSecret() bool {
	w.serial++
	serving := Survivor(w.st, w.pool("web"))
	return w.changeContainer(SetSecrets, func(c *inventory.Container) {
		if serving != nil {
			*c = *serving.Template.Container
		}
		c.Secrets = map[string]string{"KEY": fmt.Sprint(w.serial)}
	})
}

func (w *world) undo() bool {
	web, r := w.pool("web"), w.rollout("web")
	target := LastGood(w.st, r)
	if target == nil || IsRollback(w.st, r) || target.Template.Equals(&web.Template) {
		return false
	}
	if image := target.Template.Container.Image; !w.servedImages[image] {
		w.violatef(4, "%s is the target of a rollback, and never served", image)
	}
	return w.begin(Intent{Kind: Undo, Pool: web, Target: target})
}

func (w *world) restart() bool {
	return !w.state("web").NeedsOperator() && w.begin(Intent{Kind: Restart, Pool: w.pool("web")})
}

func (w *world) pauseOrResume() bool {
	for _, name := range []string{"web", "jobs"} {
		if w.state(name).NeedsOperator() || AreReplacementsStopped(w.st.Rollouts.Get(name)) {
			w.resume(name)
			return true
		}
	}
	paused := Pause(w.rollout("web"), "", w.now)
	w.commit(Writes{Rollout: paused})
	return paused != nil
}

// resume also skips a release command that has failed.
func (w *world) resume(name string) {
	p := *w.pool(name)
	p.ClearFailures()
	if run := p.CurrentRelease(); run.State.NeedsOperator() {
		p.SetRelease(inventory.Release{ID: run.ID, State: inventory.ReleaseSkipped, Since: w.now})
	}
	delete(w.rejected, releaseOf(&p))
	if name == "web" {
		w.workedAtBegin = w.failsSince.IsZero()
	}
	w.commit(Writes{Pool: &p, Rollout: Resume(w.st, w.pool(name), w.now)})
}

func (w *world) flap() bool {
	w.flapsUntil = w.now.Add(3 * tick)
	w.flaps++
	return w.state("web") == Progressing
}

func (w *world) age() bool {
	wasAged := w.isAged
	w.isAged, w.isBuildBroken = true, true
	return !wasAged
}

// isAtRest reports whether nothing changes until the next command or fault.
func (w *world) isAtRest() bool {
	for _, name := range []string{"web", "jobs"} {
		p, state := w.pool(name), w.state(name)
		says := state.NeedsOperator() || state == PriorOutage || HoldOf(w.st, p).NeedsOperator()
		awaitsOperator := AwaitsSource(w.st, p) && w.state("web").NeedsOperator()
		if isOver := state == Complete && !HasTrial(w.st, p); !isOver && !says && !awaitsOperator {
			return false
		}
		if !Follow(w.st, p, w.now).IsEmpty() {
			return false
		}
	}
	return true
}

// checkReplacement checks rules 1 and 3 as a droplet leaves for others.
func (w *world) checkReplacement(d *inventory.Droplet, successors []*inventory.Droplet) {
	if !w.isWorking(d) || IsRollback(w.st, w.rollout(d.Pool)) && w.state(d.Pool) != Complete {
		return
	}
	oldWereBroken := w.watch != nil && w.watch.clients.Baseline.Since(w.now.Add(-actionTime)).Failures > 0
	for _, next := range successors {
		t := w.truths[next.Name]
		if !w.isWorking(next) || (w.now.Sub(t.upSince) < minHealthyTime && !oldWereBroken) {
			w.violatef(1, "%s works, and leaves for %s (%s), which has been up for %s", d.Name, next.Name, t.image, w.now.Sub(t.upSince))
		}
		if d.Pool == "jobs" && !w.servedImages[t.image] {
			w.violatef(3, "%s stops for %s, which web has not served", d.Name, t.image)
		}
		if d.Pool == "jobs" && w.has(next, failsRequests) && !w.has(d, failsRequests) && w.workedAtBegin && !w.isDatabaseDown {
			w.violatef(3, "%s stops for %s, which fails in web", d.Name, t.image)
		}
	}
}

// checkRemoval checks rule 5.
func (w *world) checkRemoval(d *inventory.Droplet) {
	if !w.isWorking(d) || w.rejected[w.truths[d.Name].release] {
		return
	}
	for _, other := range w.droplets(d.Pool) {
		if release := w.truths[other.Name].release; w.rejected[release] {
			w.violatef(5, "%s works and is removed, and %s stays with the rejected %s", d.Name, other.Name, release)
		}
	}
}

// checkPurchase checks rules 2 and 6.
func (w *world) checkPurchase(name string) {
	if state := w.state(name); state == SharedOutage || state == PriorOutage {
		w.violatef(2, "%s buys a droplet in state %s", name, state)
	}
	broken := 0
	for _, t := range w.truths {
		if t.isBroken {
			broken++
		}
	}
	// Each action may allow one more attempt. During an outage that began before, the judge cannot tell.
	if broken > len(w.trace)+w.pool("web").Desired {
		w.violatef(6, "%d broken replacements were bought", broken)
	}
}

// noteBegin checks rule 2 for an automatic rollback, and notes which images the new rollout rejects or accepts.
func (w *world) noteBegin(before *world, name string) {
	if name != "web" {
		return
	}
	previous, current := releaseOf(before.pool("web")), releaseOf(w.pool("web"))
	g := w.st.Generation("web", w.rollout("web").Generation)
	isOnlyWorker := w.isQueueDown && len(before.droplets("jobs")) == 1 // its crash has nothing to be compared with
	if g.Trigger == inventory.TriggerRevert && strings.HasPrefix(previous, works) && w.flaps == 0 && !isOnlyWorker {
		w.violatef(2, "%s was rolled back: %s", previous, w.st.Generation("web", g.Number-1).Failure)
	}
	w.rejected[previous] = w.rejected[previous] || isRollback(g)
	delete(w.rejected, current)
	w.workedAtBegin = w.failsSince.IsZero() && !w.isDatabaseDown
}

// checkTransition checks rules 4 and 8 as a rollout completes.
func (w *world) checkTransition(name string, to State) {
	image := w.pool(name).Template.Container.Image
	if to == Failed && w.rollout(name).Outage == nil && !strings.HasPrefix(image, works) {
		w.rejected[releaseOf(w.pool(name))] = true
	}
	if to != Complete || name != "web" {
		return
	}
	if !w.servedImages[image] {
		w.violatef(4, "%s is complete, and never served", image)
	}
	isDown := !w.failsSince.IsZero() && w.now.Sub(w.failsSince) >= actionTime
	isWatched := w.st.Generation("web", w.rollout("web").Generation).Trigger != inventory.TriggerRevert
	if isDown && isWatched && w.workedAtBegin && !EndedInOutage(w.rollout("web")) {
		w.violatef(8, "%s completes with %+v, and the site has been down for %s", image, w.rollout("web").Guard, w.now.Sub(w.failsSince))
	}
}

// settle checks rule 7: without further actions, each rollout ends or says what it waits for.
func (w *world) settle() {
	for start := w.now; !w.isAtRest() && w.violation == nil; w.pass(tick) {
		if w.now.Sub(start) > maxSuspicion+2*deadline {
			w.violatef(7, "web is still %s, and jobs %s", w.state("web"), w.state("jobs"))
		}
	}
}

// repair checks that no sequence leads to a dead end: once the faults end, a release that works reaches both pools.
func (w *world) repair() {
	w.trace = append(w.trace, "the faults end, and a release that works is deployed")
	w.isDatabaseDown, w.isQueueDown, w.isAged = false, false, false
	w.pass(tick)
	w.deploy(works)
	if w.state("web") == Paused {
		w.resume("web")
	}
	w.settle()
	for _, name := range []string{"web", "jobs"} {
		if state := w.state(name); state != Complete {
			w.violatef(7, "%s ends as %s", name, state)
		}
	}
}

// explore runs all continuations of a world, and returns their number.
func explore(t *testing.T, w *world, depth int) (sequences int) {
	end := w.clone()
	end.settle()
	if end.violation == nil {
		end.repair()
	}
	if end.violation != nil {
		t.Errorf("%v, after:\n  %s", end.violation, strings.Join(end.trace, "\n  "))
		if *violations--; *violations == 0 {
			t.FailNow()
		}
		return 1
	}
	if depth == 0 {
		return 1
	}

	for _, a := range actions {
		next := w.clone()
		next.trace = append(next.trace, a.name)
		if a.do(next) {
			next.pass(actionTime)
			sequences += explore(t, next, depth-1)
		}
	}
	return sequences + 1
}

// transitions are the edges of the design record's diagram that the enumerated world can reach. Begin leads from any state to a new
// rollout, and so is not listed.
var transitions = map[State][]State{
	Held:         {Progressing},
	Migrating:    {Progressing, Paused, Failed, RollingBack},
	Progressing:  {Complete, Held, SharedOutage, PriorOutage, Paused, Failed},
	RollingBack:  {Complete, SharedOutage, PriorOutage, Paused, Failed},
	SharedOutage: {Progressing, RollingBack, Complete, Held, Paused, Failed},
	PriorOutage:  {Progressing, RollingBack, Complete, Held},
	Paused:       {Migrating, Progressing, RollingBack},
	Failed:       {Held, Progressing, RollingBack},
}

func enumerate(t *testing.T, depth int) {
	w := newWorld()
	t.Logf("%d sequences of up to %d actions", explore(t, w, depth), depth)
	for edge := range w.transitions {
		if !slices.Contains(transitions[edge[0]], edge[1]) {
			t.Errorf("got a transition from %s to %s, want one to %v", edge[0], edge[1], transitions[edge[0]])
		}
	}
}

func TestShortSequences(t *testing.T) { enumerate(t, 2) }

//test:tier full (slow)
func TestLongSequences(t *testing.T) { enumerate(t, *depth) }

// TestSequencesThatDidHarm starts with sequences that a greater -depth has found, and continues each with every action.
func TestSequencesThatDidHarm(t *testing.T) {
	for _, names := range [][]string{
		{"deploy one that fails requests", "deploy a release that works", "the new droplets flap"},
		{"deploy one that fails requests", "deploy one that crashes in web", "the queue fails or recovers"},
		{"the database fails or recovers", "deploy one that fails requests", "time passes"},
	} {
		w := newWorld()
		for _, name := range names {
			actions[slices.IndexFunc(actions, func(a action) bool { return a.name == name })].do(w)
			w.trace = append(w.trace, name)
			w.pass(actionTime)
		}
		explore(t, w, 1)
	}
}
