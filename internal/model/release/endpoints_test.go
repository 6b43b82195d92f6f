package release_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// endpoints returns the port of each droplet, by name.
func (w *rolloutWorld) endpoints() string {
	var all []string
	for i := range w.made {
		if d := w.Droplets.Get(fmt.Sprintf("web-%d", i+1)); d != nil {
			all = append(all, fmt.Sprint(w.Pools.Get("web").BackendOf(d).Port))
		}
	}
	return strings.Join(all, " ")
}

// apply gives the pool an image and a port with one request.
func (w *rolloutWorld) apply(image string, port uint16) {
	next := *w.Pools.Get("web")
	next.Template.Image, next.Backend.Port = image, port
	w.State = release.Begin(w.State, release.Intent{Pool: &next}, w.now).ApplyTo(w.State)
}

// TestEndpointsOfTemplates: a port that changes with the template is that of the new droplets alone, and one that changes by itself is that
// of all.
func TestEndpointsOfTemplates(t *testing.T) {
	for name, test := range map[string]struct {
		steps func(w *rolloutWorld)
		want  string // ports of droplets, the oldest first
	}{
		"the port alone":    {func(w *rolloutWorld) { w.add(); w.apply("a", 81) }, "81"},
		"the template too":  {func(w *rolloutWorld) { w.add(); w.apply("b", 81); w.add() }, "80 81"},
		"and then the port": {func(w *rolloutWorld) { w.add(); w.apply("b", 81); w.add(); w.apply("b", 82) }, "80 82"},
		"twice":             {func(w *rolloutWorld) { w.add(); w.apply("b", 81); w.add(); w.apply("c", 82); w.add() }, "80 81 82"},
		"a template between": {func(w *rolloutWorld) {
			w.add()
			w.apply("b", 80)
			w.add()
			w.apply("c", 81)
			w.add()
		}, "80 80 81"},
		"back by hand":                    {func(w *rolloutWorld) { w.add(); w.apply("b", 81); w.add(); w.apply("a", 80); w.add() }, "80 81 80"},
		"back by hand, without the port":  {func(w *rolloutWorld) { w.add(); w.apply("b", 81); w.add(); w.apply("a", 81); w.add() }, "80 81 80"},
		"the former port was the problem": {func(w *rolloutWorld) { w.add().Phase = inventory.Booting; w.apply("b", 81) }, "81"},
		"undo": {func(w *rolloutWorld) {
			w.add()
			w.apply("b", 81)
			w.add()
			next := *w.Pools.Get("web")
			next.RestoreTemplate(w.Generation("web", 1))
			w.apply(next.Template.Image, next.Backend.Port)
			w.add()
		}, "80 81 80"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newRolloutWorld(nil)
			w.Pools.Get("web").Backend.Port = 80
			test.steps(w)
			if got := w.endpoints(); got != test.want {
				t.Errorf("the ports are %s, want %s: %+v", got, test.want, w.Pools.Get("web").FormerEndpoints)
			}
		})
	}
}
