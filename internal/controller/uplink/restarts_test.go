package uplink

import (
	"net/netip"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestRestartAddress: behind a firewall that admits only a CDN, peers use the private network.
func TestRestartAddress(t *testing.T) {
	n := &inventory.Node{
		Name: "lb-1", HTTP: []string{"http://*:8080"},
		PublicIPv4: netip.MustParseAddr("203.0.113.1"), PrivateIPv4: netip.MustParseAddr("10.0.0.1"),
	}
	for isOpen, want := range map[bool]string{true: "203.0.113.1:8080", false: "10.0.0.1:8080"} {
		peer := &inventory.Node{Name: "lb-2", Uplink: inventory.Uplink{Peers: map[string]bool{"lb-1": isOpen}}}
		s := &inventory.State{Nodes: inventory.MapOf(map[string]*inventory.Node{"lb-2": peer})}
		if got := restartAddress(s, n); got != want {
			t.Errorf("with a public address that is open (%t): got %q, want %q", isOpen, got, want)
		}
	}
}
