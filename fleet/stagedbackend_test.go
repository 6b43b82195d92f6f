package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// stagedScene is a pool of three whose backend lb-2 has had for so long, before the others.
func stagedScene(applied time.Duration) (*scene, *inventory.StagedBackend) {
	s := newScene(inventory.Serving)
	staged := &inventory.StagedBackend{
		Pool: "web", Former: inventory.Backend{Port: 8080}, Node: "lb-2", Since: noon.Add(-applied - time.Second), Applied: noon.Add(-applied), Mod: 5,
	}
	s.pool.Backend.Port = 81
	s.State.StagedBackends.Set("web", staged)
	return s, staged
}

// stagedOutcome says what a plan makes of the staged backend.
func stagedOutcome(d Decision) string {
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			switch staged := w.StagedBackend; {
			case staged == nil:
			case w.Delete && g.Writes[0].Pool != nil:
				return "confirmed"
			case staged.Reverted.IsZero():
				return "to " + staged.Node
			case g.Writes[0].Pool != nil && g.Writes[0].Pool.Backend.Port == 8080:
				return "taken back: " + staged.Reason
			}
		}
	}
	return ""
}

func TestStagedBackendOutcome(t *testing.T) {
	for name, test := range map[string]struct {
		applied time.Duration
		set     func(*scene, *inventory.StagedBackend)
		want    string
	}{
		"it runs well":               {applied: time.Minute, want: "confirmed"},
		"it runs well since a while": {applied: 10 * time.Second},
		"nothing serves": {applied: time.Second, want: "confirmed", set: func(s *scene, _ *inventory.StagedBackend) {
			for name, d := range s.State.Droplets.All() {
				booting := *d
				booting.Phase = inventory.Booting
				s.State.Droplets.Set(name, &booting)
			}
		}},
		"a droplet is down there alone": {applied: 20 * time.Second, want: "taken back: 1 droplet is down on lb-2", set: func(s *scene, _ *inventory.StagedBackend) {
			s.State.Nodes.Get("lb-2").Servers["web-1"] = inventory.ServerState{Health: inventory.Down}
			s.evidence.Observe(s.State, noon.Add(-15*time.Second))
		}},
		"a droplet is down there since a moment": {applied: time.Minute, set: func(s *scene, _ *inventory.StagedBackend) {
			s.State.Nodes.Get("lb-2").Servers["web-1"] = inventory.ServerState{Health: inventory.Down}
		}},
		"a droplet is down everywhere": {applied: time.Minute, want: "confirmed", set: func(s *scene, _ *inventory.StagedBackend) {
			s.sees(3, inventory.ServerState{Health: inventory.Down})
		}},
		"HAProxy failed": {applied: 5 * time.Second, want: "taken back: HAProxy on lb-2 has failed", set: func(s *scene, _ *inventory.StagedBackend) {
			s.State.Nodes.Get("lb-2").HAProxy = "failed"
		}},
		"the node is gone": {applied: 5 * time.Second, want: "to lb-1", set: func(s *scene, _ *inventory.StagedBackend) {
			s.State.Nodes.Delete("lb-2")
			s.State.Leader.Name = "lb-3"
		}},
		"no node is chosen": {applied: 5 * time.Second, want: "to lb-2", set: func(s *scene, staged *inventory.StagedBackend) {
			staged.Node = ""
			s.State.Leader.Name = "lb-1"
		}},
		"each node refuses its configuration": {applied: 5 * time.Second, want: "confirmed", set: func(s *scene, staged *inventory.StagedBackend) {
			staged.Node = ""
			for n := range s.State.Nodes.Values() {
				n.Error = "unknown keyword"
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s, staged := stagedScene(test.applied)
			if test.set != nil {
				test.set(s, staged)
			}
			s.evidence.Observe(s.State, noon)
			if got := stagedOutcome(Plan(s.Input)); !strings.HasPrefix(got, test.want) || test.want == "" && got != "" {
				t.Errorf("%q, want %q", got, test.want)
			}
		})
	}
}

// TestStagedBackendErrors: the first node answers a share of its requests with errors, and the others do not.
func TestStagedBackendErrors(t *testing.T) {
	for name, test := range map[string]struct{ first, others int64 }{
		"more errors": {20, 0}, "as many": {20, 20}, "none": {0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := stagedScene(0)
			got := ""
			for n := int64(0); n < 20 && got == ""; n++ {
				s.Now = noon.Add(time.Duration(n) * 2 * time.Second)
				for node, errors := range map[string]int64{"lb-1": test.others, "lb-2": test.first, "lb-3": test.others} {
					s.State.Samples.Set(node, &inventory.Samples{Node: node, Pools: map[string]inventory.PoolSample{
						"web": {Time: s.Now, Epoch: "1", Requests: 100 * n, ServerErrors: errors * n}}})
				}
				s.evidence.Observe(s.State, s.Now)
				got = stagedOutcome(Plan(s.Input))
			}
			want := "confirmed"
			if test.first > test.others {
				want = "taken back: lb-2 has a higher error rate"
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
		})
	}
}
