package fleet

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestCutOffNodeHasNoVote: with two nodes of which one reaches no droplet, new droplets serve all the same.
func TestCutOffNodeHasNoVote(t *testing.T) {
	down := inventory.ServerState{Health: inventory.Down}
	s := newScene(inventory.Booting)
	s.State.Nodes.Delete("lb-3")
	s.sees(1, inventory.ServerState{Health: inventory.Up})
	other := s.State.Nodes.Get("lb-2").Servers
	other["web-0"], other["web-1"] = down, down
	if got := story(Plan(s.Input)); got != "" {
		t.Errorf("while the other node reaches one: %s", got)
	}
	other["web-2"] = down
	if got := story(Plan(s.Input)); got != "web-1 serving id 1001" {
		t.Errorf("when it reaches none: %s", got)
	}
}

// TestNamedDropletRecovers: a droplet that waits to be deleted is not on record as down once it is up again.
func TestNamedDropletRecovers(t *testing.T) {
	s := newScene(inventory.Serving)
	s.State.Pause = &inventory.Pause{}
	s.State.Pools.Get("web").Remove = []string{"web-1"}
	s.State.Droplets.Get("web-1").UnhealthySince = s.Now.Add(-time.Minute)
	for _, g := range Plan(s.Input).Groups {
		for _, w := range g.Writes {
			if d := w.Droplet; d != nil && d.Name == "web-1" && d.Phase == inventory.Serving && d.UnhealthySince.IsZero() {
				return
			}
		}
	}
	t.Error("web-1 stays on record as down")
}
