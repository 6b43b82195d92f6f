package release

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestAwaitedTemplateIsNoFallback: after a rebuild, a pool without a rollout can await a release command that never succeeds.
func TestAwaitedTemplateIsNoFallback(t *testing.T) {
	w := newWorld()
	jobs := *w.pool("jobs")
	jobs.Awaits = inventory.AwaitedRelease{Pool: "web", Digest: jobs.Template.Container.Digest}
	w.commit(Writes{Pool: &jobs})

	w.deploy()
	w.commit(Follow(w.st, w.pool("jobs"), w.now))
	if got := Fallback(w.st, w.pool("jobs")); got != nil {
		t.Errorf("got generation %d as the fallback, want none", got.Number)
	}
}
