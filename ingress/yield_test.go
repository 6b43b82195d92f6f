package ingress

import (
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

func TestPlanYields(t *testing.T) {
	const yielded = "203.0.113.7 nowhere; note ip 203.0.113.7 foreign"
	// later is when the last sighting is too old for a failover.
	later := noon.Add(10 * time.Second)
	holderDies := func(s *scene) {
		s.Now = later
		s.vanishes("lb-1", later.Add(-time.Second))
	}
	check(t, []test{
		{"while the holder is dead", func(s *scene) { s.vanishes("lb-1", ago(time.Minute)); s.at(ip7, 99) }, yielded},
		{"while all is paused", func(s *scene) { s.at(ip7, 99); s.State.Pause = &inventory.Pause{} }, yielded},
		{"with a request that waits", func(s *scene) {
			s.a.Want = "lb-2"
			s.ails("lb-2", "failed", ago(time.Minute))
			s.at(ip7, 99)
		}, yielded + "; note ip 203.0.113.7 want"},
		{"not against a request", func(s *scene) { s.a.Want = "lb-2"; s.at(ip7, 99) }, "203.0.113.7 at lb-2"},
		{"not on the word of a list", func(s *scene) {
			s.vanishes("lb-1", ago(time.Minute))
			s.list(map[netip.Addr]int64{ip7: 99})
		}, "look 203.0.113.7"},
		{"not to a holder that was removed", func(s *scene) {
			s.State.Members.Delete("lb-1")
			s.vanishes("lb-1", ago(time.Minute))
		}, "203.0.113.7 at lb-2 moves 1"},
		{"not to a machine that has not joined", func(s *scene) {
			s.State.Machines = &inventory.Machines{ByName: map[string]inventory.Machine{"lb-4": {Droplet: 14}}}
			s.at(ip7, 14)
		}, "203.0.113.7 at lb-1 (it was on droplet 14)"},

		{"the list is requested before the holder fails", func(s *scene) { s.Now = later; s.vanishes("lb-1", later) }, "list"},
		{"a failover waits for it", holderDies, "list"},
		{"but not for a slow one", func(s *scene) {
			holderDies(s)
			s.Facts.StartList(later.Add(-sightingWait))
		}, "203.0.113.7 at lb-2 moves 1"},
		{"nor after one has failed", func(s *scene) {
			holderDies(s)
			s.Facts.StartList(later)
			s.Facts.EndList(answer(later, later, []cloud.ReservedIP(nil), cloud.ErrAmbiguous))
		}, "203.0.113.7 at lb-2 moves 1"},
	})
}
