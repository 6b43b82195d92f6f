package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

func TestCrashesFailRelease(t *testing.T) {
	long, fatal := inventory.Crash{Since: noon.Add(-time.Minute), Count: 1}, inventory.Crash{Count: 1, IsFatal: true}
	type crashes = map[string]inventory.Crash
	for name, test := range map[string]struct {
		crashes  crashes
		health   string // of web-1, the new droplet
		isShared bool
		want     bool
	}{
		"the first death":           {crashes{"web-1": long}, inventory.Down, false, false},
		"the second death":          {crashes{"web-1": long, "web-9": fatal}, inventory.Down, false, true},
		"it has just gone down":     {crashes{"web-9": fatal}, inventory.Down, false, false},
		"a crash loop":              {crashes{"web-1": {Count: 2}, "web-9": fatal}, inventory.Down, false, true},
		"it has recovered":          {crashes{"web-1": long, "web-9": fatal}, inventory.Up, false, false},
		"unchecked after a reload":  {crashes{"web-1": long, "web-9": fatal}, inventory.Unchecked, false, false},
		"old droplets are down too": {crashes{"web-1": long, "web-9": fatal}, inventory.Down, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := rolloutScene(t, 3)
			s.d.Generation, s.d.TemplateHash, s.d.Served = 2, s.pool.Template.Hash(), noon.Add(-5*time.Minute)
			s.State.Rollouts.Get("web").Crashes = test.crashes
			s.sees(3, inventory.ServerState{Health: test.health})
			for n := range s.State.Nodes.Values() {
				if test.isShared {
					n.Servers["web-0"], n.Servers["web-2"] = n.Servers["web-1"], n.Servers["web-1"]
				}
			}
			d := Plan(s.Input)
			checkMessages(t, s.State, d)
			if got := noteOf(d, "rollout failed web") != ""; got != test.want {
				t.Errorf("failed: %t, want %t: %s", got, test.want, story(d))
			}
		})
	}
}

// TestSurplusDoesNotReturnAsCanary: it would leave and return with every plan, and no canary would be created.
func TestSurplusDoesNotReturnAsCanary(t *testing.T) {
	s := canaryScene(t)
	s.pool.Desired = 2
	s.d.Phase, s.d.ReasonType, s.d.Reason = inventory.Draining, inventory.ReasonSurplus, "scaled in"
	s.sees(3, inventory.ServerState{Health: inventory.Up, Sessions: 1})
	if d := Plan(s.Input); images(d) != "web-3 from debian-13-x64" {
		t.Error(story(d))
	}
}

// TestUndeletableDropletCountsAgainstMax: it is billed, so a rollout without room stalls, and names it.
func TestUndeletableDropletCountsAgainstMax(t *testing.T) {
	s := rolloutScene(t, 2)
	s.pool.Max, s.State.Rollouts.Get("web").Since = 2, noon.Add(-time.Hour)
	s.d.Phase, s.d.ReasonType, s.d.Reason = inventory.Deleting, inventory.ReasonOutdated, "replaced"
	s.Facts.StartDelete(s.d.ID, noon)
	s.Facts.EndDelete(s.d.ID, answer(noon, noon, control.None{}, &cloud.RefusedError{Message: "it is locked"}))
	if d := Plan(s.Input); images(d) != "" || !strings.Contains(noteOf(d, "rollout web"), "web-1 (it is locked)") {
		t.Errorf("%s: %s", story(d), noteOf(d, "rollout web"))
	}
	s.State.Rollouts.Get("web").Since = noon // long before it counts as stalled
	if got := noteOf(Plan(s.Input), "limit.max web"); !strings.Contains(got, "web-1 is still billed because its deletion fails (it is locked)") {
		t.Errorf("the limit does not name its cause: %s", got)
	}
	s.pool.Max++
	if d := Plan(s.Input); images(d) != "web-3 from debian-13-x64" {
		t.Errorf("with room: %s", story(d))
	}
}

// TestReplacedDropletLeavesFirst: a second crash has suspended healing, so the replacement makes a surplus. Removing the later casualty would
// erase its crash, and the first would be replaced without end.
func TestReplacedDropletLeavesFirst(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.State.Droplets.Get("web-2").Replaces = 2, "web-0"
	loseDroplets(s.Input, 0, 1)
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-0 draining") || strings.Contains(got, "web-1 draining") {
		t.Error(got)
	}
}

// TestCompletionNamesAdoptedDroplets: a deploy leaves them alone, so they do not run its generation.
func TestCompletionNamesAdoptedDroplets(t *testing.T) {
	s := rolloutScene(t, 3)
	for d := range s.State.Droplets.Values() {
		d.Generation, d.TemplateHash, d.Since = 2, s.pool.Template.Hash(), noon.Add(-time.Hour)
	}
	s.d.Adopted, s.d.Generation, s.d.TemplateHash = true, 1, ""
	if got := dump(Plan(s.Input).Groups); !strings.Contains(got, " is rolled out except for web-1") {
		t.Error(got)
	}
}

// TestEmptyPoolChecksOutdatedDroplet: it may be the only one that could serve the clients.
func TestEmptyPoolChecksOutdatedDroplet(t *testing.T) {
	for health, leaves := range map[string]bool{inventory.Unchecked: false, inventory.Down: true} {
		s := rolloutScene(t, 1)
		s.State.Droplets.Delete("web-0")
		s.State.Droplets.Delete("web-2")
		s.list(noon, 1001)
		s.d.Phase, s.State.Rollouts.Get("web").Stable = inventory.Booting, 0
		s.sees(3, inventory.ServerState{Health: health})
		if got := story(Plan(s.Input)); strings.Contains(got, "web-1 d") != leaves {
			t.Errorf("while it is %s: %s", health, got)
		}
	}
}
