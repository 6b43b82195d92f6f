package ingress

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestPlanAdoptsRecordsOfDeadNodes: a rebuilt store knows the nodes, but not their DNS records.
func TestPlanAdoptsRecordsOfDeadNodes(t *testing.T) {
	rebuildWithout := func(s *scene, dead ...string) {
		s.dns()
		s.records(ago(time.Second), record(1, "192.0.2.1"), record(2, "192.0.2.2"), record(3, "192.0.2.3"))
		for _, name := range dead {
			s.State.Members.Get(name).PublicIPv4 = s.State.Nodes.Get(name).PublicIPv4
			s.vanishes(name, ago(time.Minute))
		}
	}
	check(t, []test{
		{"it is removed", func(s *scene) { rebuildWithout(s, "lb-3") }, "www.example.com [192.0.2.1#1, 192.0.2.2#2, 192.0.2.3#3 leaving]"},
		{"a live node has its address now", func(s *scene) {
			rebuildWithout(s)
			s.State.Members.Set("lb-0", &inventory.Member{Name: "lb-0", Silent: ago(time.Hour), PublicIPv4: s.State.Nodes.Get("lb-3").PublicIPv4})
		}, "www.example.com [192.0.2.1#1, 192.0.2.2#2, 192.0.2.3#3]"},
		{"the last records stay", func(s *scene) { rebuildWithout(s, "lb-1", "lb-2", "lb-3") },
			"www.example.com [192.0.2.1#1, 192.0.2.2#2, 192.0.2.3#3]; note dns www.example.com 192.0.2.1; " +
				"note dns www.example.com 192.0.2.2; note dns www.example.com 192.0.2.3"},
	})
}
