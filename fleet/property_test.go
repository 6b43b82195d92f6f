package fleet

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// TestStrangersComeHome lets everything go wrong for a while, and then nothing: in the end the pool must be as wanted, with no droplet
// unknown or left over. Somebody puts droplets at the cloud that no record has, some by names that are taken, takes records away, and
// imports.
//
//test:tier full (slow)
func TestStrangersComeHome(t *testing.T) {
	need.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.doubles = true
		w.scale("web", w.Number("at first", 0, 25))
		actions := w.actions()
		maps.Copy(actions, map[string]func(){
			"somebody makes a droplet of the pool's names": func() {
				w.create(
					"web", []string{fmt.Sprintf("web-%d", w.Number("ordinal", 0, 60))}, 0)
			},
			"somebody makes a droplet of another name": func() { w.create("web", []string{fmt.Sprintf("made-by-hand-%d", w.nextID)}, 0) },
			"a droplet's record is deleted": func() {
				s := w.State()
				if names := slices.Sorted(s.Droplets.Keys()); len(names) > 0 {
					d := s.Droplets.Get(controltest.Pick(w.World, "of", names...))
					w.World.Delete(w.Keys.Droplet(d.Pool, d.Name))
				}
			},
			"a droplet is imported": w.importDroplet,
		})
		w.Repeat(w.step, actions)
		w.converge()
	})
}

// cure makes all droplets healthy, also those that come.
func (w *world) cure() {
	w.sick = 0
	for _, d := range w.droplets {
		d.sick, d.isOff = false, false
	}
}

// converge lets nothing go wrong any more, and wants the end to be right.
func (w *world) converge() {
	w.Calm()
	w.settings.VanishGuard = -1
	w.cure()
	clear(w.lags)
	clear(w.reloaded)
	if p := *w.State().Pools.Get("web"); !p.Stopped.IsZero() {
		p.Stopped, p.Failures, p.RetryAt, p.Reason = time.Time{}, 0, time.Time{}, ""
		w.Put(w.Keys.Pool("web"), p)
	}
	for i := range 1200 {
		w.Pass(2 * time.Second)
		for _, n := range w.nodes {
			w.report(n)
		}
		w.Lead()
		w.check()
		if i%20 == 19 && w.held != nil { // an operator confirms what the scale-in guard holds
			w.Put(w.Keys.Confirm("web"), inventory.Confirm{Pool: "web", Names: w.held, Since: w.Now})
		}
		if w.Quiet() && w.unlike() == "" {
			return
		}
	}
	w.T.Fatalf("not converged: %s\n%s", w.unlike(), dump(w.State()))
}

// importDroplet is a request to take in a droplet made elsewhere, or one that does not
// exist.
func (w *world) importDroplet() {
	p := *w.State().Pools.Get("web")
	if p.Desired >= 25 {
		return
	}
	id := int64(7)
	if controltest.Pick(w.World, "it exists", true, false) {
		id = w.create("", []string{fmt.Sprintf("elsewhere-%d", w.nextID)}, 0)[0].ID
	}
	if slices.Contains(p.Import, id) {
		return
	}
	p.Import = slices.Sorted(slices.Values(append(slices.Clone(p.Import), id)))
	if controltest.Pick(w.World, "it may lack the pool's tag", true, false) {
		p.ImportUntagged = slices.Sorted(slices.Values(append(slices.Clone(p.ImportUntagged), id)))
	}
	p.Desired++
	w.Put(w.Keys.Pool("web"), p)
}

// unlike says what is not as it is to be; empty is that all is.
func (w *world) unlike() string {
	s := w.State()
	serving := 0
	for d := range s.Droplets.Values() {
		if d.Phase != inventory.Serving {
			return d.Name + " is " + string(d.Phase)
		}
		if c := w.droplets[d.ID]; c == nil || !c.lives(w.Now) {
			return d.Name + " is not at the cloud"
		}
		serving++
	}
	switch p := s.Pools.Get("web"); {
	case serving != p.Desired:
		return "the count is not what is wanted"
	case len(p.Import) > 0:
		return "imports are left"
	case p.Rebalance != nil:
		return "the rebalance is not over"
	case len(p.Remove) > 0:
		return "names are left to be removed"
	}
	for _, c := range w.droplets {
		if c.lives(w.Now) && c.Pool != "" && (s.Droplets.Get(c.Name) == nil || s.Droplets.Get(c.Name).ID != c.ID) {
			return c.Name + " is at the cloud and on no record"
		}
	}
	return ""
}
