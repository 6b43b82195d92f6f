package eligibility

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestRequestedRestart(t *testing.T) {
	for name, test := range map[string]struct {
		haproxy string // empty: the lease has expired
		probes  map[string]bool
		lasts   time.Duration
		want    State
	}{
		"one peer connects":         {"", map[string]bool{"lb-2": false, "lb-3": true}, 20 * time.Second, Suspect},
		"the new agent is slow":     {"starting", map[string]bool{"lb-2": true}, 20 * time.Second, Suspect},
		"no peer connects":          {"", map[string]bool{"lb-2": false}, time.Second, Failed},
		"no probe has arrived yet":  {"", nil, 2 * time.Second, Suspect},
		"the peers are older":       {"", nil, 4 * time.Second, Failed},
		"the agent finds it failed": {"failed", map[string]bool{"lb-2": true}, 2 * time.Second, Failed},
		"the machine shuts down":    {"stopping", map[string]bool{"lb-2": true}, 2 * time.Second, Failed},
	} {
		s := newScene()
		s.Members.Set("lb-1", &inventory.Member{Name: "lb-1", Restart: s.now, Restarting: s.now})
		s.Nodes.Delete("lb-1")
		if test.haproxy != "" {
			s.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: test.haproxy})
		}
		for peer, connects := range test.probes {
			s.Nodes.Get(peer).Uplink.Restarting = map[string]bool{"lb-1": connects}
		}

		s.wait(test.lasts)
		if got := s.tracker.Standings(s.now)["lb-1"].State; got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
