package uplink

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestServesClients(t *testing.T) {
	const reserved, public, private = "203.0.113.10:80", "203.0.113.1:80", "10.0.0.1:80"
	for name, test := range map[string]struct {
		open      []string
		isRunning bool // the previous holder's agent
		want      bool
	}{
		"the address has left a dead machine":        {open: []string{reserved}, want: true},
		"the address is stuck on a dead machine":     {},
		"only the previous holder's agent is down":   {open: []string{reserved, public, private}, want: true},
		"the previous holder has no private network": {open: []string{reserved, public}},
		"the previous holder reports a failure":      {open: []string{reserved, public, private}, isRunning: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := inventory.NewState()
			s.Members.Set("old", &inventory.Member{
				Name: "old", PublicIPv4: netip.MustParseAddrPort(public).Addr(), PrivateIPv4: netip.MustParseAddrPort(private).Addr(),
			})
			s.Nodes.Set("new", &inventory.Node{Name: "new", HTTP: []string{"http://203.0.113.2:80"}})
			if test.isRunning {
				s.Nodes.Set("old", &inventory.Node{Name: "old"})
			}
			m := NewMonitor(Options{Dial: func(_ context.Context, _, address string) (net.Conn, error) {
				if !slices.Contains(test.open, address) {
					return nil, syscall.ECONNREFUSED
				}
				conn, _ := net.Pipe()
				return conn, nil
			}})

			if got := m.ServesClients(t.Context(), s, netip.MustParseAddrPort(reserved).Addr(), "old", "new"); got != test.want {
				t.Errorf("got %t, want %t", got, test.want)
			}
		})
	}
}
