package release_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// TestSizingRollsBack: numbers roll back across several releases, except those that were set on their own since.
func TestSizingRollsBack(t *testing.T) {
	w := newRolloutWorld(nil)
	first := w.Pools.Get("web")
	first.Max, first.Autoscaling = 4, &inventory.Autoscaling{RequestsPerSecond: 100, Concurrency: 10}
	w.add()
	for i, image := range []string{"b", "c"} {
		next := *w.Pools.Get("web")
		next.Template.Image, next.Desired, next.Max = image, 6+i, 20
		next.Autoscaling = &inventory.Autoscaling{RequestsPerSecond: 50, Concurrency: 20}
		w.State = release.Begin(w.State, release.Intent{Pool: &next}, w.now).ApplyTo(w.State)
	}
	p := w.Pools.Get("web")
	if a := w.AutoscaledAs(p).Autoscaling; w.StableDesired(p) != 3 || a.RequestsPerSecond != 100 || a.Concurrency != 10 {
		t.Errorf("before a new droplet serves: %d droplets, %+v", w.StableDesired(p), a)
	}
	w.add()
	if a := w.AutoscaledAs(p).Autoscaling; a.RequestsPerSecond != 50 || a.Concurrency != 10 {
		t.Errorf("while both generations serve: %+v", a)
	}
	p.Desired, p.Autoscaling.Concurrency = 9, 30
	restored := *p
	restored.RestoreTemplate(w.Generation("web", 1))
	if a := restored.Autoscaling; restored.Desired != 9 || restored.Max != 9 || a.RequestsPerSecond != 100 || a.Concurrency != 30 {
		t.Errorf("restored: %+v, %+v", restored, a)
	}
	if p.Autoscaling.RequestsPerSecond != 50 {
		t.Error("the pool in the state was changed")
	}
}
