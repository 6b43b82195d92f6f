package release

import (
	"slices"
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

func TestRolloutRecordsNewChecks(t *testing.T) {
	w := newWorld()
	for _, step := range []struct {
		image       string
		paths, want []string
	}{
		{"app:1", []string{"/old"}, nil}, // it begins no rollout
		{"app:2", []string{"/old", "/a", "/b"}, []string{"/a", "/b"}},
		{"app:3", []string{"/old", "/b", "/c"}, []string{"/b", "/c"}}, // it replaces an unfinished one
	} {
		var checks []inventory.RolloutCheck
		for _, path := range step.paths {
			checks = append(checks, inventory.RolloutCheck{Path: path})
		}
		next := *w.pool("web")
		next.Rollout = &inventory.RolloutPolicy{Checks: &checks}
		next.Template.Container = &inventory.Container{Image: step.image, Digest: step.image}

		w.commit(Begin(w.st, Intent{Pool: &next}, w.now))
		if got := w.rollout("web").NewChecks; !slices.Equal(got, step.want) {
			t.Errorf("%s: got %q, want %q", step.image, got, step.want)
		}
	}
}
