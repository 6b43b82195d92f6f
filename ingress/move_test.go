package ingress

import (
	"errors"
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

func TestPlanCancelsObsoleteMove(t *testing.T) {
	// evacuate records the planner's move from the drained lb-3 to lb-1.
	evacuate := func(s *scene) {
		s.a = s.assign(ip7, "lb-3")
		s.list(map[netip.Addr]int64{ip7: 13})
		s.drain("lb-3")
		*s.a = *Plan(s.Input).Groups[0].Writes[0].Assignment
	}
	undrain := func(s *scene) {
		s.State.Members.Set("lb-3", &inventory.Member{Name: "lb-3", Joined: ago(time.Hour)})
		s.Facts.Observe(s.State, noon)
	}
	busy := &cloud.BusyError{Droplet: true, Message: "busy"}
	unmoved := cloud.ReservedIP{Address: ip7, Droplet: 13}
	check(t, []test{
		{"rejected", func(s *scene) { evacuate(s); s.tried(busy, unmoved); undrain(s) }, "203.0.113.7 at lb-3"},
		{"failed", func(s *scene) { evacuate(s); s.tried(errors.New("500"), unmoved); undrain(s) }, "203.0.113.7 at lb-3"},
		{"still drained", func(s *scene) { evacuate(s); s.tried(busy, unmoved) }, "203.0.113.7 at lb-2 (busy)"},
		{"it may still arrive", func(s *scene) { evacuate(s); s.tried(nil, unmoved); undrain(s) }, "look 203.0.113.7"},
	})
}

func TestPlanDuringStoreMigration(t *testing.T) {
	migrate := func(s *scene, serving ...string) {
		s.vanishes("lb-1", ago(time.Minute))
		s.migrating = serving
	}
	check(t, []test{
		{"the holder serves from the previous store", func(s *scene) { migrate(s, "lb-1") }, ""},
		{"it does not", func(s *scene) { migrate(s, "lb-3") }, "203.0.113.7 at lb-2 moves 1"},
		{"it is drained", func(s *scene) { migrate(s, "lb-1"); s.drain("lb-1") }, "203.0.113.7 at lb-2"},
	})
}
