package ingress

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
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
		{"reads may still lag", func(s *scene) {
			request(s, "lb-1")
			s.triedFor(time.Minute, nil, unmoved)
		}, "look 203.0.113.7"},
		{"accepted without effect", func(s *scene) {
			request(s, "lb-1")
			s.triedFor(assignLag, nil, unmoved)
		}, "203.0.113.7 at lb-3 (" + notShown + ")"},
		{"it may still arrive", func(s *scene) {
			request(s, "lb-1")
			s.triedFor(assignLag, nil, cloud.ReservedIP{Address: ip7, Droplet: 13, Locked: true})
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
		s.Facts.excused = serving
	}
	check(t, []test{
		{"the holder serves from the previous store", func(s *scene) { migrate(s, "lb-1") }, ""},
		{"it does not", func(s *scene) { migrate(s, "lb-3") }, "203.0.113.7 at lb-2 moves 1"},
		{"it is drained", func(s *scene) { migrate(s, "lb-1"); s.drain("lb-1") }, "203.0.113.7 at lb-2"},
	})
}

func TestPlanAfterEarlierRejection(t *testing.T) {
	// reject lets DigitalOcean reject a move to lb-1, after which lb-3 keeps the address. No third node is free.
	reject := func(s *scene, at time.Time) {
		s.a = s.assign(ip7, "lb-3")
		call := Assign{ip7, "lb-1", 11}
		s.Facts.StartAssign(call, at)
		s.Facts.EndAssign(call, answer(at, at, control.None{}, &cloud.RefusedError{Status: 422, Message: "no"}))
		s.Facts.EndGet(ip7, answer(at, at, cloud.ReservedIP{Address: ip7, Droplet: 13}, nil))
		s.list(map[netip.Addr]int64{ip7: 13})
		s.drain("lb-2")
	}
	request := func(s *scene, to string) {
		s.a.Want = to
		s.Facts.Observe(s.State, noon)
		*s.a = *Plan(s.Input).Groups[0].Writes[0].Assignment
	}
	arrive := func(s *scene) {
		s.list(map[netip.Addr]int64{ip7: 11})
		s.Facts.EndGet(ip7, answer(noon, noon, cloud.ReservedIP{Address: ip7, Droplet: 11}, nil))
	}
	check(t, []test{
		{"the holder is healthy", func(s *scene) { reject(s, ago(time.Minute)) }, ""},
		{"the holder dies", func(s *scene) {
			reject(s, ago(time.Minute))
			s.vanishes("lb-3", ago(30*time.Second))
		}, "203.0.113.7 at lb-1 moves 1"},
		{"the rejection is recent", func(s *scene) {
			reject(s, ago(2*time.Second))
			s.vanishes("lb-3", ago(30*time.Second))
		}, "note ip 203.0.113.7 stays"},
		{"the request is repeated", func(s *scene) { reject(s, ago(time.Minute)); request(s, "lb-1") }, "assign 203.0.113.7 to 11"},
		{"it arrives after all", func(s *scene) { reject(s, ago(time.Minute)); arrive(s) }, "203.0.113.7 at lb-1"},
		{"the rejected node has held it since", func(s *scene) {
			reject(s, ago(time.Minute))
			arrive(s)
			s.a = s.assign(ip7, "lb-1")
			request(s, "lb-3")
		}, "assign 203.0.113.7 to 13"},
	})
}

// unswitchedNode reports to the previous store.
type unswitchedNode struct{ report *inventory.Node }

func (n unswitchedNode) ServingNodes(*inventory.State) []string { return []string{n.report.Name} }

func (n unswitchedNode) WithReports(st *inventory.State) *inventory.State {
	st.Nodes.Set(n.report.Name, n.report)
	return st
}

func TestFailoverToNodeInPreviousStore(t *testing.T) {
	s := newScene()
	unswitched := unswitchedNode{s.State.Nodes.Get("lb-3")}
	s.vanishes("lb-2", ago(time.Minute))
	s.vanishes("lb-3", ago(time.Minute))
	s.ails("lb-1", "failed", ago(time.Minute))

	var decision Decision
	c := &controller{Options: Options{UID: s.UID, Unreported: unswitched}, facts: s.Facts, decide: func(in Input) Decision {
		decision = Plan(in)
		return Decision{}
	}}
	c.plan(control.View{Now: noon, State: s.State})

	if got, want := story(decision), "203.0.113.7 at lb-3 moves 1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := decision.Next, noon.Add(2*sightingWait); got.IsZero() || got.After(want) {
		t.Errorf("got the next plan at %v, want it by %v", got, want)
	}
}
