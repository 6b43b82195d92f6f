package ingress

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// finds lets a node report the health of web-0 and web-1, which serve, since a moment.
func (s *scene) finds(node string, since time.Time, health ...string) {
	servers := map[string]inventory.ServerState{}
	for i, name := range []string{"web-0", "web-1"} {
		s.State.Droplets.Set(name, &inventory.Droplet{Name: name, Pool: "web", Phase: inventory.Serving, Mod: 50})
		if health[i] != inventory.Up {
			servers[name] = inventory.ServerState{Health: health[i]}
		}
	}
	s.State.Nodes.Get(node).Servers = servers
	s.Facts.Observe(s.State, since)
	s.Facts.Observe(s.State, ago(time.Second))
}

func TestNodeThatReachesNoDroplet(t *testing.T) {
	const up, down, unchecked = inventory.Up, inventory.Down, inventory.Unchecked
	const moved = "203.0.113.7 at lb-2; note cut off lb-1" // it does not count towards the hold-down
	check(t, []test{
		{"loses its address", func(s *scene) { s.finds("lb-1", ago(20*time.Second), down, down) }, moved},
		{"not before all nodes have checked", func(s *scene) { s.finds("lb-1", ago(16*time.Second), down, down) }, ""},
		{"which takes longer where checks are rare", func(s *scene) {
			s.State.Pools.Get("web").Backend.CheckInterval = inventory.Duration(time.Minute)
			s.finds("lb-1", ago(time.Minute), down, down)
		}, ""},
		{"not while it reaches one", func(s *scene) { s.finds("lb-1", ago(time.Minute), down, up) }, ""},
		{"not while it has yet to check one", func(s *scene) { s.finds("lb-1", ago(time.Minute), down, unchecked) }, ""},
		{"though a reload has it check again", func(s *scene) {
			s.finds("lb-1", ago(time.Minute), down, down)
			s.finds("lb-1", ago(time.Second), unchecked, unchecked)
		}, moved},
		{"not if no node reaches one", func(s *scene) {
			down := map[string]inventory.ServerState{"web-0": {Health: down}, "web-1": {Health: down}}
			s.State.Nodes.Get("lb-2").Servers, s.State.Nodes.Get("lb-3").Servers = down, down
			s.finds("lb-1", ago(time.Minute), inventory.Down, inventory.Down)
		}, ""},
		{"though the records vanish for a moment", func(s *scene) {
			s.finds("lb-1", ago(time.Minute), down, down)
			s.State.Droplets = inventory.Droplets{}
			s.Facts.Observe(s.State, ago(time.Second))
			s.finds("lb-1", ago(time.Second), down, down)
		}, moved},
		{"or for good, while another node holds their servers", func(s *scene) {
			s.State.Nodes.Get("lb-2").Conditions = []inventory.Condition{{Pool: "web", Names: []string{"web-0"}}}
			s.Facts.Observe(s.State, ago(time.Minute))
			s.Facts.Observe(s.State, ago(time.Second))
		}, "203.0.113.7 at lb-2; note cut off lb-1; note cut off lb-3"},
		{"not when the pool has had no droplets for a while", func(s *scene) {
			s.finds("lb-1", ago(time.Minute), down, down)
			s.State.Droplets = inventory.Droplets{}
			s.Facts.Observe(s.State, ago(50*time.Second))
			s.Facts.Observe(s.State, ago(40*time.Second))
		}, ""},
		{"gets none from the first moment on", func(s *scene) {
			s.finds("lb-2", ago(time.Second), down, down)
			s.vanishes("lb-1", noon)
		}, "203.0.113.7 at lb-3 moves 1"},
	})

	s := newScene()
	s.finds("lb-2", ago(time.Second), down, down)
	if _, err := Target(s.State, ip7, "lb-2"); err == nil || !strings.Contains(err.Error(), "lb-2 cannot reach any droplet") {
		t.Errorf("a failover by hand to such a node: %v", err)
	}
}
