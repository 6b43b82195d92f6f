package fleet

import (
	"testing"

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
