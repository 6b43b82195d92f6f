package pending

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestWaitsForHAProxyThatRejectsSettings(t *testing.T) {
	st := &inventory.State{Settings: &inventory.Settings{Mod: 20}}
	st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", Applied: 10, ServersApplied: 20, Error: "unknown keyword"})
	if got := ingressItems(st); len(got) != 1 {
		t.Errorf("got the items %+v, want one", got)
	}
}
