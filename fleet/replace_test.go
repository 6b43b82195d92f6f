package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// notes returns the keys of a decision's conditions.
func notes(d Decision) string {
	var keys []string
	for _, n := range d.Conditions {
		keys = append(keys, n.Key)
	}
	return strings.Join(keys, ", ")
}

func TestHealing(t *testing.T) {
	const replaces = "web-1 is replaced"
	down, up := inventory.ServerState{Health: inventory.Down}, inventory.ServerState{Health: inventory.Up}
	ago := func(d time.Duration) time.Time { return noon.Add(-d) }
	for _, test := range []struct {
		name string
		set  func(*scene)
		want string // what becomes of web-1, and conditions
	}{
		{"down on one node", func(s *scene) { s.sees(1, down) }, ""},
		{"down on most", func(s *scene) { s.sees(2, down) }, "web-1 is unhealthy"},
		{"down for less than a minute", func(s *scene) { s.sees(2, down); s.d.UnhealthySince = ago(50 * time.Second) }, ""},
		{"down for long", func(s *scene) { s.sees(2, down); s.d.UnhealthySince = ago(time.Minute) }, replaces},
		{"down for long, said another leader", func(s *scene) {
			s.sees(2, down)
			s.d.UnhealthySince, s.Facts.Term = ago(time.Hour), ago(20*time.Second)
			s.list(ago(time.Second), 1000, 1001, 1002)
		}, ""},
		{"up again", func(s *scene) { s.sees(2, up); s.d.UnhealthySince = ago(time.Minute) }, "web-1 is healthy"},
		{"protected", func(s *scene) { s.sees(3, down); s.d.UnhealthySince, s.d.Protected = ago(time.Hour), true }, "; unhealthy web-1"},
		{"healing is off", func(s *scene) {
			s.sees(3, down)
			s.d.UnhealthySince, s.pool.Healing = ago(time.Hour), &inventory.Healing{IsOff: true}
		}, "web-1 is healthy"},
		{"up on one of two nodes again", func(s *scene) {
			s.State.Nodes.Delete("lb-3")
			s.sees(1, down)
			s.State.Nodes.Get("lb-2").Servers["web-1"] = up
			s.d.UnhealthySince = ago(time.Hour)
		}, "web-1 is healthy"},
		{"it may take longer", func(s *scene) {
			s.sees(3, down)
			s.d.UnhealthySince, s.pool.Healing = ago(time.Minute), &inventory.Healing{UnhealthyAfter: inventory.Duration(time.Hour)}
		}, ""},
		{"the third in an hour", func(s *scene) {
			s.sees(3, down)
			s.d.UnhealthySince, s.d.Replacements = ago(time.Minute), []time.Time{ago(2 * time.Hour), ago(50 * time.Minute), ago(9 * time.Minute)}
		}, replaces},
		{"the fourth in an hour", func(s *scene) {
			s.sees(3, down)
			s.d.UnhealthySince, s.d.Replacements = ago(time.Minute), []time.Time{ago(50 * time.Minute), ago(20 * time.Minute), ago(9 * time.Minute)}
		}, "; healing web-1"},
		{"most are down", func(s *scene) {
			s.sees(3, down)
			for n := range s.State.Nodes.Values() {
				n.Servers["web-2"] = down
			}
			s.d.UnhealthySince = ago(time.Minute)
		}, "web-1 is healthy; healing web"},
		{"a node that does not report may see it up", func(s *scene) {
			s.sees(2, down)
			for _, name := range []string{"lb-1", "lb-2", "lb-3", "lb-4", "lb-5"} {
				s.State.Members.Set(name, &inventory.Member{Name: name})
			}
			s.d.UnhealthySince = ago(time.Minute)
		}, "; healing web"},
		{"the store is an older copy", func(s *scene) {
			s.sees(3, down)
			s.d.UnhealthySince, s.pool.RestoredAt = ago(time.Hour), ago(time.Hour)
		}, ""},
		{"paused", func(s *scene) {
			s.sees(3, down)
			s.d.UnhealthySince, s.pool.Paused = ago(time.Hour), &inventory.Pause{Since: ago(time.Hour)}
		}, "; paused web"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.d.Since = ago(time.Hour)
			test.set(s)
			d := Plan(s.Input)
			got := ""
			for _, g := range d.Groups {
				for _, w := range g.Writes {
					switch {
					case w.Droplet == nil:
					case w.Droplet.Replaces != "":
						got += w.Droplet.Replaces + " is replaced"
						if n := len(w.Droplet.Replacements); n == 0 || n > 3 || !w.Droplet.Replacements[n-1].Equal(noon) {
							t.Errorf("the chain of replacements is %v", w.Droplet.Replacements)
						}
					case w.Droplet.UnhealthySince.IsZero():
						got += w.Droplet.Name + " is healthy"
					default:
						got += w.Droplet.Name + " is unhealthy"
					}
				}
			}
			if keys := notes(d); keys != "" && keys != "replaced web" {
				got += "; " + keys
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// TestPoweredOff: a droplet that somebody has powered off is powered on, once, and then replaced.
func TestPoweredOff(t *testing.T) {
	s := newScene(inventory.Serving)
	s.sees(3, inventory.ServerState{Health: inventory.Down})
	s.d.Status, s.d.UnhealthySince = "off", noon.Add(-time.Minute)
	if d := Plan(s.Input); !slices.Equal(d.PowerOns, []int64{1001}) || len(d.Groups) > 0 {
		t.Errorf("it is not powered on: %s", dump(d))
	}
	s.Facts.StartPowerOn(1001, noon)
	s.Facts.EndPowerOn(1001, answer(noon, noon, control.None{}, nil))
	s.Now = noon.Add(3*time.Minute - time.Second)
	if d := Plan(s.Input); len(d.PowerOns)+len(d.Groups) > 0 {
		t.Errorf("it has no time to boot: %s", dump(d))
	}
	s.Now = noon.Add(3 * time.Minute)
	if got := story(Plan(s.Input)); !strings.Contains(got, "create web-3") {
		t.Errorf("it is not replaced: %s", got)
	}
	s.pool.Healing = &inventory.Healing{PoweredOff: inventory.ActionNone}
	if d := Plan(s.Input); len(d.PowerOns)+len(d.Groups) > 0 {
		t.Errorf("it is not left alone: %s", dump(d))
	}
}

// TestWordsOfPoweredOff: the condition says what doproxy does about a droplet that is powered off, and asks a person only if it does
// nothing.
func TestWordsOfPoweredOff(t *testing.T) {
	for name, test := range map[string]struct {
		healing     *inventory.Healing
		isProtected bool
		want        string
	}{
		"by default": {nil, false, "web-1 is powered off at DigitalOcean: it will be powered on once, and replaced if it stays down"},
		"replace":    {&inventory.Healing{PoweredOff: inventory.ActionReplace}, false, "web-1 is powered off at DigitalOcean and will be replaced"},
		"none":       {&inventory.Healing{PoweredOff: inventory.ActionNone}, false, "web-1 is powered off at DigitalOcean; power it on, or replace it with"},
		"protected":  {nil, true, "web-1 is powered off at DigitalOcean; power it on, or replace it with"},
	} {
		s := newScene(inventory.Serving)
		s.pool.Healing, s.d.Protected, s.Facts.List.Find(1001).Status = test.healing, test.isProtected, "off"
		if got := noteOf(Plan(s.Input), "droplet.off web-1"); !strings.HasPrefix(got, test.want) || len(got) > len(test.want) && !strings.HasSuffix(test.want, "with") {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestWordsOfRepeatedFailures: the reason that is given is why the droplet fails now, not a check that it passed.
func TestWordsOfRepeatedFailures(t *testing.T) {
	for name, test := range map[string]struct {
		check, want string
	}{
		"the check fails":        {"L7STS/500", "web-1 is down (HTTP status 500), and 3 of its predecessors were replaced within an hour"},
		"the last one passed":    {"L7OK", "web-1 is down, and 3 of its predecessors were replaced within an hour"},
		"it answers with errors": {"", "web-1 is an outlier (31% of its requests fail), and 3 of its predecessors were"},
	} {
		s := newScene(inventory.Serving)
		at := noon.Add(-time.Minute)
		s.d.Replacements = []time.Time{at, at, at}
		if test.check != "" {
			s.sees(3, inventory.ServerState{Health: inventory.Down, Check: test.check})
			s.d.UnhealthySince = at
		} else {
			s.sees(3, inventory.ServerState{Health: inventory.Up, Check: "L7OK"})
			s.pool.Healing = &inventory.Healing{Outliers: inventory.ActionReplace}
			s.d.Ejection = &inventory.Ejection{Since: noon, Until: noon.Add(time.Minute), Count: 1, Reason: "31% of its requests fail"}
		}
		if got := noteOf(Plan(s.Input), "healing web-1"); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

// TestReplacedLeaveLast: an unhealthy droplet stays until another one has served in its place for a while.
func TestReplacedLeaveLast(t *testing.T) {
	in := resting(4)
	pool := in.State.Pools.Get("web")
	pool.Desired = 3
	for n := range in.State.Nodes.Values() {
		n.Servers = map[string]inventory.ServerState{"web-0": {Health: inventory.Down}}
	}
	in.State.Droplets.Get("web-0").UnhealthySince = in.Now.Add(-2 * time.Minute)
	next := in.State.Droplets.Get("web-3")
	next.Replaces, next.Served = "web-0", in.Now.Add(-20*time.Second)
	if got := story(Plan(in)); got != "note replaced web" {
		t.Errorf("20 s after the new droplet served: %s", got)
	}
	next.Served = in.Now.Add(-30 * time.Second)
	if got := story(Plan(in)); got != "web-0 draining id 1000; note replaced web" {
		t.Errorf("30 s after the new droplet served: %s", got)
	}
}

// changeTemplate is a request that gives the pool another template, as a server writes it.
func (w *world) changeTemplate(image string) {
	p := *w.State().Pools.Get("web")
	if p.Template.Image == image {
		return
	}
	r := inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: w.Now, Started: w.Now}
	if old := w.State().Rollouts.Get("web"); old != nil {
		r.Generation = old.Generation + 1
	}
	p.Template.Image = image
	w.Put(w.Keys.Pool("web"), p)
	w.Put(w.Keys.Rollout("web"), r)
}

// isRolledOut says whether no rollout is under way.
func (w *world) isRolledOut() bool {
	r := w.State().Rollouts.Get("web")
	return r == nil || r.Phase == inventory.RolloutComplete
}

// editRollout is a request that changes the pool's rollout, if there is one.
func (w *world) editRollout(edit func(*inventory.Rollout)) {
	if old := w.State().Rollouts.Get("web"); old != nil {
		r := *old
		edit(&r)
		w.Put(w.Keys.Rollout("web"), r)
	}
}

// breakApplication has the applications on some of the droplets that serve fail.
func (w *world) breakApplication(n int) {
	for _, id := range slices.Sorted(maps.Keys(w.droplets)) {
		d := w.droplets[id]
		if record := w.State().Droplets.Get(d.Name); n > 0 && d.lives(w.Now) && !d.sick && record != nil && record.Phase == inventory.Serving {
			d.sick = true
			n--
		}
	}
}

// checkReplacements checks that a decision replaces droplets only when others have taken their places.
func (w *world) checkReplacements(in Input, d Decision) {
	next := in.State.Droplets
	leaving := false
	for _, g := range d.Groups {
		for _, write := range g.Writes {
			if write.Droplet == nil {
				continue
			}
			was := next.Get(write.Droplet.Name)
			if was != nil && was.Phase == inventory.Serving && draft.IsReplacement(write.Droplet.ReasonType) {
				leaving = true
				if was.Protected {
					w.T.Fatalf("%s is protected and leaves", was.Name)
				}
			}
			next.Set(write.Droplet.Name, write.Droplet)
		}
	}
	replaced := map[string]string{}
	for _, n := range next.All() {
		if slices.Contains(in.State.Pools.Get(n.Pool).Remove, n.Name) { // it no longer counts as a replacement
			continue
		}
		if other := replaced[n.Replaces]; n.Replaces != "" && other != "" && !n.Phase.Leaving() && next.Get(n.Replaces) != nil {
			w.T.Fatalf("%s and %s both take the place of %s", n.Name, other, n.Replaces)
		}
		if !n.Phase.Leaving() {
			replaced[n.Replaces] = n.Name
		}
	}
	if !leaving {
		return
	}
	nodes := observe.NewNodes(in.State)
	healthy, unhealthy := 0, 0
	for n := range next.Values() {
		switch {
		case n.Pool != "web" || n.Phase != inventory.Serving:
		case nodes.HasQuorum(n, inventory.Down):
			unhealthy++
		default:
			healthy++
		}
	}
	if desired := in.State.Pools.Get("web").Desired; healthy+unhealthy < desired {
		w.T.Fatalf("droplets are replaced, and %d healthy and %d other ones are left of %d that are wanted", healthy, unhealthy, desired)
	}
}

// TestReplacementsKeepCapacity lets everything go wrong while templates change and applications fail.
//
//test:tier full (slow)
func TestReplacementsKeepCapacity(t *testing.T) {
	need.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.surge = 8
		w.watch = w.checkReplacements
		w.scale("web", w.Number("at first", 0, 25))
		for range 20 {
			w.step()
		}
		actions := w.actions()
		maps.Copy(actions, map[string]func(){
			"the template changes": func() { w.changeTemplate(controltest.Pick(w.World, "image", "debian-12", "debian-13")) },
			"applications fail":    func() { w.breakApplication(w.Number("of droplets", 1, 4)) },
			"a droplet is powered off": func() {
				for _, id := range slices.Sorted(maps.Keys(w.droplets)) {
					if d := w.droplets[id]; d.lives(w.Now) && !d.isOff && !w.Now.Before(d.healthyAt) {
						d.isOff = true
						return
					}
				}
			},
			"the rollout is paused": func() { w.editRollout(func(r *inventory.Rollout) { r.Paused = &inventory.RolloutPause{Since: w.Now} }) },
			"the rollout goes on":   func() { w.editRollout(func(r *inventory.Rollout) { r.Paused = nil }) },
			"time passes without changes": func() {
				for range w.Number("steps", 5, 40) {
					w.step()
				}
			},
			"all droplets are to be new": func() {
				w.editRollout(func(r *inventory.Rollout) {
					r.Generation++
					r.ReplaceBefore, r.Phase, r.Since = r.Generation, inventory.RolloutProgressing, w.Now
				})
			},
		})
		w.Repeat(w.step, actions)
		w.editRollout(func(r *inventory.Rollout) { r.Paused = nil })
		w.converge()
		for i := 0; i < 600 && !w.isRolledOut(); i++ { // new droplets must have served for a while to count
			w.Pass(2 * time.Second)
			w.step()
			if w.State().Rollouts.Get("web").Paused != nil { // applications failed on new droplets
				w.editRollout(func(r *inventory.Rollout) { r.Paused = nil })
			}
		}
		if r := w.State().Rollouts.Get("web"); r != nil && r.Phase != inventory.RolloutComplete {
			t.Fatalf("the rollout is %s", r.Phase)
		}
		want := w.State().Pools.Get("web").Template.Hash()
		for d := range w.State().Droplets.Values() {
			if d.TemplateHash != "" && d.TemplateHash != want {
				t.Fatalf("%s is of an older template", d.Name)
			}
		}
	})
}

// TestFailingApplicationBuysNothing: when an application fails everywhere, for however long, no droplet is created or deleted.
func TestFailingApplicationBuysNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		n := w.Number("droplets", 1, 25)
		w.scale("web", n)
		for range 40 {
			w.step()
		}
		before := w.nextID
		if difference := w.unlike(); difference != "" {
			t.Fatalf("the pool is not complete: %s", difference)
		}
		if w.Number("is at its limit", 0, 1) == 1 {
			w.limitDroplets(n)
		}
		for left := n; left > 0; { // within less than a minute
			some := w.Number("fail at once", max(1, n/3), n)
			w.breakApplication(some)
			w.step()
			left -= some
		}
		for range w.Number("minutes", 1, 60) {
			w.Pass(time.Minute)
			for _, node := range w.nodes {
				w.report(node)
			}
			w.Lead()
		}
		for _, d := range w.droplets {
			if d.sick = false; !d.lives(w.Now) {
				t.Fatalf("%s was deleted", d.Name)
			}
		}
		for range 40 {
			w.step()
		}
		if w.nextID != before {
			t.Fatal(fmt.Sprintf("%d droplets were created", w.nextID-before))
		}
	})
}

// TestRolloutWaitsForSurplus: a rollout is not complete while an outdated droplet drains as surplus, since it serves again if its
// pool wants more.
func TestRolloutWaitsForSurplus(t *testing.T) {
	in := resting(4)
	pool := in.State.Pools.Get("web")
	pool.Desired = 3
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: in.Now})
	surplus := in.State.Droplets.Get("web-3")
	surplus.Phase, surplus.Since, surplus.ReasonType, surplus.Reason = inventory.Draining, in.Now, inventory.ReasonSurplus, "scaled in"
	for n := range in.State.Nodes.Values() {
		n.Servers = map[string]inventory.ServerState{"web-3": {Health: inventory.Up, Sessions: 1}}
	}
	for hash, want := range map[string]string{"older": "", pool.Template.Hash(): "rollout 2 complete"} {
		surplus.TemplateHash = hash
		if got := story(Plan(in)); got != want {
			t.Errorf("with the template %s: %q, want %q", hash, got, want)
		}
	}
}

// TestRolloutKeepsWhatMayServe: two nodes are silent, and the third finds two outdated droplets down. Clients of the others may need them.
func TestRolloutKeepsWhatMayServe(t *testing.T) {
	in := resting(4)
	in.State.Pools.Get("web").Desired = 3
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: in.Now})
	for _, name := range []string{"web-0", "web-1", "web-2"} {
		in.State.Droplets.Get(name).TemplateHash = "older"
	}
	nodes := in.State.SortedNodes()
	for _, n := range nodes {
		in.State.Members.Set(n.Name, &inventory.Member{Name: n.Name})
		n.Servers = map[string]inventory.ServerState{"web-1": {Health: inventory.Down}, "web-2": {Health: inventory.Down}}
	}
	if got := story(Plan(in)); !strings.Contains(got, "draining") {
		t.Errorf("all nodes find them down, and none leaves: %s", got)
	}
	in.State.Nodes = inventory.MapOf(map[string]*inventory.Node{nodes[0].Name: nodes[0]})
	if got := story(Plan(in)); strings.Contains(got, "draining") {
		t.Errorf("one node of %d finds them down: %s", len(nodes), got)
	}
}

// TestRolloutCountsNotOnWhatMayBeDown: an outdated droplet has just begun to serve, and the one node that reports finds another one down.
// Without the first, two of three wanted droplets might answer.
func TestRolloutCountsNotOnWhatMayBeDown(t *testing.T) {
	in := resting(4)
	in.State.Pools.Get("web").Desired = 3
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: in.Now})
	for d := range in.State.Droplets.Values() {
		d.TemplateHash = "older"
	}
	fresh := in.State.Droplets.Get("web-3")
	fresh.Generation, fresh.Served = 1, in.Now
	nodes := in.State.SortedNodes()
	for _, n := range nodes {
		in.State.Members.Set(n.Name, &inventory.Member{Name: n.Name})
	}
	in.State.Nodes = inventory.MapOf(map[string]*inventory.Node{nodes[0].Name: nodes[0]})
	if got := story(Plan(in)); !strings.Contains(got, "web-3 draining") {
		t.Errorf("three others are up, and it stays: %s", got)
	}
	nodes[0].Servers = map[string]inventory.ServerState{"web-1": {Health: inventory.Down}}
	if got := story(Plan(in)); strings.Contains(got, "draining") {
		t.Errorf("two others are known to be up: %s", got)
	}
}

// TestStalledRolloutSaysWhy: the condition has the cause, and no word that leads back to itself.
func TestStalledRolloutSaysWhy(t *testing.T) {
	for _, test := range []struct {
		name string
		set  func(*scene)
		want string
	}{
		{"a new droplet is not healthy", func(s *scene) {
			s.sees(3, inventory.ServerState{Health: inventory.Down, Check: "L7STS/500"})
			s.d.Phase, s.d.Since = inventory.Booting, noon
		}, "web-1 is not healthy (HTTP status 500)"},
		{"a limit", func(s *scene) { s.State.Settings = &inventory.Settings{Limits: inventory.Limits{Droplets: new(3)}} }, "limits.droplets is 3"},
		{"creates are refused", func(s *scene) { s.pool.Reason, s.pool.Failures, s.pool.RetryAt = "no capacity", 1, noon.Add(time.Hour) }, "no capacity"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: noon.Add(-time.Hour)})
			for _, name := range []string{"web-0", "web-2"} {
				s.State.Droplets.Get(name).TemplateHash = "older"
				s.State.Droplets.Get(name).Served = noon.Add(-2 * time.Hour)
			}
			s.d.Served = noon.Add(-2 * time.Hour)
			test.set(s)
			for _, n := range Plan(s.Input).Conditions {
				if n.Type == condition.RolloutStalled {
					if !strings.Contains(n.Message, test.want) || strings.Contains(n.Fix, "rollout status") {
						t.Errorf("got %q, fix %q", n.Message, n.Fix)
					}
					return
				}
			}
			t.Error("it is not reported")
		})
	}
}

// TestHealingConditionsEnd: nothing is reported of a droplet that works again.
func TestHealingConditionsEnd(t *testing.T) {
	for _, isProtected := range []bool{false, true} {
		s := newScene(inventory.Serving)
		s.sees(3, inventory.ServerState{Health: inventory.Down, Check: "L4CON"})
		s.d.UnhealthySince, s.d.Protected = noon.Add(-time.Hour), isProtected
		s.d.Replacements = []time.Time{noon.Add(-30 * time.Minute), noon.Add(-20 * time.Minute), noon.Add(-10 * time.Minute)}
		d := Plan(s.Input)
		if len(d.Conditions) != 1 || !strings.Contains(d.Conditions[0].Message, "(connection refused)") || d.Conditions[0].Fix == "" {
			t.Errorf("protected %t: while it is down: %s", isProtected, dump(d.Conditions))
		}
		s.sees(3, inventory.ServerState{Health: inventory.Up})
		if d := Plan(s.Input); len(d.Conditions) > 0 {
			t.Errorf("protected %t: when it is up again: %s", isProtected, dump(d.Conditions))
		}
		s.sees(1, inventory.ServerState{Health: inventory.Down}) // on a minority
		if d := Plan(s.Input); len(d.Conditions) > 0 {
			t.Errorf("protected %t: when most find it up again: %s", isProtected, dump(d.Conditions))
		}
	}
}

// TestRolloutNamesProtectedDroplets: the end of a rollout says which droplets it left as they were.
func TestRolloutNamesProtectedDroplets(t *testing.T) {
	in := resting(3)
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: in.Now})
	for _, name := range []string{"web-0", "web-2"} {
		d := in.State.Droplets.Get(name)
		d.Protected, d.TemplateHash = true, "older"
	}
	var got []string
	for _, g := range Plan(in).Groups {
		for _, e := range g.Events {
			got = append(got, e.Message+"; "+e.Fix)
		}
	}
	want := " is rolled out except for web-0, web-2: they are protected and keep their previous template; to replace them too: " +
		"`doproxy droplet unprotect web-0 web-2`, then `doproxy rollout restart web`"
	if len(got) != 1 || !strings.HasSuffix(got[0], want) {
		t.Errorf("the events are %q, want one that ends with %s", got, want)
	}
}

// TestSurplusDuringRollout: a pool keeps enough proven droplets for its size, and the new ones that fit into its surge.
func TestSurplusDuringRollout(t *testing.T) {
	for _, test := range []struct {
		name           string
		phase          inventory.RolloutPhase
		isPaused       bool
		served         time.Duration // since the new ones began to serve
		desired        int
		wantOld, wantN int // that stay
	}{
		{"paused while the new ones are young", inventory.RolloutProgressing, true, time.Second, 4, 4, 0},
		{"paused later", inventory.RolloutProgressing, true, time.Hour, 4, 4, 0},
		{"scaled in while the new ones are young", inventory.RolloutProgressing, false, time.Second, 3, 3, 3},
		{"scaled in once they have proved themselves", inventory.RolloutProgressing, false, time.Hour, 3, 2, 4},
		{"scaled in beside canaries", inventory.RolloutCanary, false, time.Hour, 3, 3, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := resting(8)
			pool := in.State.Pools.Get("web")
			pool.Desired, pool.ScaleInAllowance = test.desired, 8
			pool.Rollout = &inventory.RolloutPolicy{MaxSurge: new(inventory.Percent(100)), Canary: &inventory.Canary{Droplets: inventory.Amount{N: 4}}}
			r := &inventory.Rollout{Pool: "web", Generation: 2, Stable: 1, Phase: test.phase, Since: in.Now.Add(-time.Second)}
			if test.isPaused {
				r.Paused = &inventory.RolloutPause{Since: in.Now, Reason: inventory.PausedByRequest}
			}
			in.State.Rollouts.Set("web", r)
			in.State.Generations.Set("web/1", &inventory.Generation{Pool: "web", Number: 1, Template: inventory.Template{Image: "older"}})
			for i := range 8 {
				d := in.State.Droplets.Get(fmt.Sprintf("web-%d", i))
				d.Served = in.Now.Add(-24 * time.Hour)
				d.TemplateHash = (&inventory.Template{Image: "older"}).Hash()
				if i >= 4 {
					d.Generation, d.TemplateHash, d.Served = 2, pool.Template.Hash(), in.Now.Add(-test.served)
				}
			}
			stay := map[bool]int{false: 4, true: 4} // by whether they are new
			for _, g := range Plan(in).Groups {
				for _, w := range g.Writes {
					if w.Droplet != nil && w.Droplet.Phase == inventory.Draining {
						stay[w.Droplet.Generation == 2]--
					}
				}
			}
			if stay[false] != test.wantOld || stay[true] != test.wantN {
				t.Errorf("%d old and %d new ones stay, want %d and %d", stay[false], stay[true], test.wantOld, test.wantN)
			}
		})
	}
}

// TestAdoptedStayDuringRollout: the records of droplets vanished while they were being replaced, and they were adopted again. They serve all
// the while, and leave no sooner than others have taken their places.
func TestAdoptedStayDuringRollout(t *testing.T) {
	in := resting(3)
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Phase: inventory.RolloutProgressing, Generation: 2, Stable: 1, ReplaceBefore: 2})
	for d := range in.State.Droplets.Values() {
		d.Phase, d.Adopted, d.Since = inventory.Booting, true, in.Now.Add(-time.Second)
	}
	for _, g := range Plan(in).Groups {
		for _, w := range g.Writes {
			if w.Droplet != nil && w.Droplet.Phase.Leaving() {
				t.Errorf("%s is %s: %s", w.Droplet.Name, w.Droplet.Phase, w.Droplet.Reason)
			}
		}
	}
}

// TestHeldServersAreNotDrained: a droplet that a node's scale-in guard holds gets requests, also between two sessions.
func TestHeldServersAreNotDrained(t *testing.T) {
	s := newScene(inventory.Draining)
	s.pool.Desired = 2
	s.sees(3, inventory.ServerState{})
	s.State.Nodes.Get("lb-2").Conditions = []inventory.Condition{{Key: "held web", Pool: "web", Names: []string{"web-1"}}}
	if got := story(Plan(s.Input)); got != "" {
		t.Errorf("while it is held: %s", got)
	}
}
