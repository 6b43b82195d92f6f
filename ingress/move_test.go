package ingress

import (
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

func TestPlanRejectedManualFailover(t *testing.T) {
	// request records the planner's move from lb-3 to lb-1.
	request := func(s *scene, to string) {
		s.a = s.assign(ip7, "lb-3")
		s.a.Want = to
		s.list(map[netip.Addr]int64{ip7: 13})
		*s.a = *Plan(s.Input).Groups[0].Writes[0].Assignment
	}
	busy := &cloud.BusyError{Droplet: true, Message: "busy"}
	unmoved := cloud.ReservedIP{Address: ip7, Droplet: 13}
	check(t, []test{
		{"the holder keeps it", func(s *scene) { request(s, "lb-1"); s.tried(busy, unmoved) }, "203.0.113.7 at lb-3 (busy)"},
		{"accepted without effect", func(s *scene) {
			request(s, "lb-1")
			s.triedFor(time.Minute, nil, unmoved)
		}, "203.0.113.7 at lb-3 (" + notShown + ")"},
		{"it may still arrive", func(s *scene) {
			request(s, "lb-1")
			s.triedFor(time.Minute, nil, cloud.ReservedIP{Address: ip7, Droplet: 13, Locked: true})
		}, "203.0.113.7 at lb-1 (" + notShown + "); look 203.0.113.7; note ip 203.0.113.7 failing"},
		{"any node will do", func(s *scene) { request(s, inventory.AnyNode); s.tried(busy, unmoved) }, "203.0.113.7 at lb-2 (busy)"},
		{"the holder has died", func(s *scene) {
			request(s, "lb-1")
			s.vanishes("lb-3", ago(time.Minute))
			s.tried(busy, unmoved)
		}, "203.0.113.7 at lb-2 (busy)"},
		{"the holder is drained", func(s *scene) {
			request(s, "lb-1")
			s.drain("lb-3")
			s.tried(busy, unmoved)
		}, "203.0.113.7 at lb-2 (busy)"},
	})
}
