package fleet

import (
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestPendingRoutesMoveWhenThePoolServes(t *testing.T) {
	inPhase := func(s *scene, phase inventory.Phase, names ...string) {
		for _, name := range names {
			s.State.Droplets.Get(name).Phase = phase
		}
	}
	downOn := func(s *scene, node string) *inventory.Node {
		n := s.State.Nodes.Get(node)
		for _, name := range []string{"web-0", "web-1", "web-2"} {
			n.Servers[name] = inventory.ServerState{Health: inventory.Down}
		}
		return n
	}
	const moves = ""
	for name, test := range map[string]struct {
		set   func(*scene)
		waits string
	}{
		"all serve":         {func(*scene) {}, moves},
		"most serve":        {func(s *scene) { inPhase(s, inventory.Booting, "web-0") }, moves},
		"only the first":    {func(s *scene) { inPhase(s, inventory.Booting, "web-0", "web-1") }, "not ready"},
		"none serves":       {func(s *scene) { inPhase(s, inventory.Booting, "web-0", "web-1", "web-2") }, "not ready"},
		"none is desired":   {func(s *scene) { s.pool.Desired = 0 }, "is scaled to 0"},
		"down on one node":  {func(s *scene) { downOn(s, "lb-2") }, "lb-2 reports none of its droplets as healthy"},
		"that node is late": {func(s *scene) { downOn(s, "lb-2").Error = "rejected" }, moves},
		"the old pool is empty": {func(s *scene) {
			inPhase(s, inventory.Booting, "web-0", "web-1")
			inPhase(s, inventory.Draining, "old-0")
		}, moves},
		"the old pool is gone": {func(s *scene) { s.pool.Desired = 0; s.State.Pools.Delete("old") }, moves},
		"maintenance": {func(s *scene) {
			inPhase(s, inventory.Booting, "web-0", "web-1", "web-2")
			s.pool.Backend.Maintenance = &inventory.Maintenance{Enabled: true}
		}, moves},
	} {
		s := newScene(inventory.Serving)
		s.pool.PendingRoutes = []inventory.PendingRoute{{Host: "a.test", From: "old"}}
		s.State.Pools.Set("old", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "old", HostnamePrefix: "old", Max: 1}, Desired: 1, NextOrdinal: 1})
		s.State.Droplets.Set("old-0", &inventory.Droplet{Name: "old-0", Pool: "old", ID: 7, Phase: inventory.Serving, Since: noon})
		test.set(s)
		s.State = s.State.With(s.State.Pools, s.State.Droplets)
		d := Plan(s.Input)
		hasMoved := slices.ContainsFunc(d.Groups, func(g Group) bool {
			return slices.ContainsFunc(g.Writes, func(w Write) bool { return w.Pool != nil && w.Pool.Name == "web" && w.Pool.PendingRoutes == nil })
		})
		waits := ""
		for _, c := range d.Conditions {
			if c.Type == condition.RoutePending {
				waits = c.Message
			}
		}
		if hasMoved != (test.waits == moves) || hasMoved != (waits == "") || !strings.Contains(waits, test.waits) {
			t.Errorf("%s: moved %v, condition %q; want %q", name, hasMoved, waits, test.waits)
		}
	}
}
