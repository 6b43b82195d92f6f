package ingress

import (
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
)

// getsNotFound is a get of ip7 that responded with 404.
func (s *scene) getsNotFound(at time.Time) {
	s.Facts.StartGet(ip7, at)
	s.Facts.EndGet(ip7, answer(at, at, cloud.ReservedIP{}, cloud.ErrNotFound))
}

// inherits begins a term after the previous leader has moved ip7 from lb-2 to lb-1, and confirmed that some time ago.
func (s *scene) inherits(confirmed time.Duration) {
	s.a.From = "lb-2"
	s.a.Verified = ago(confirmed)
	s.Facts = NewFacts(ago(5 * time.Second))
	s.Facts.Observe(s.State, ago(5*time.Second))
}

func TestPlanNotFound(t *testing.T) {
	check(t, []test{
		{"a get alone", func(s *scene) { s.getsNotFound(noon) }, "list"},
		{"a list alone", func(s *scene) { s.list(nil) }, "look 203.0.113.7"},
		{"a list, then a get", func(s *scene) { s.list(nil); s.getsNotFound(noon) }, "note ip 203.0.113.7 missing"},
		{"a get, then a list", func(s *scene) {
			s.Facts.addresses[ip7] = address{}
			s.getsNotFound(ago(2 * time.Second))
			s.list(nil)
		}, "note ip 203.0.113.7 missing"},
		{"both, after the previous leader's move", func(s *scene) {
			s.inherits(time.Minute)
			s.getsNotFound(ago(2 * time.Second))
			s.list(nil)
		}, ""},
		{"both, long after it", func(s *scene) {
			s.inherits(2 * time.Minute)
			s.getsNotFound(ago(2 * time.Second))
			s.list(nil)
		}, "note ip 203.0.113.7 missing"},
		{"a list alone does not delay a move", func(s *scene) { s.a.Verified = time.Time{}; s.list(nil) }, "assign 203.0.113.7 to 11"},
	})
}

func TestPlanPreviousHolderIsShown(t *testing.T) {
	show := func(s *scene, confirmed time.Duration, droplet int64) {
		s.inherits(confirmed)
		s.at(ip7, droplet)
		s.list(map[netip.Addr]int64{ip7: droplet})
	}
	check(t, []test{
		{"after the previous leader's move", func(s *scene) { show(s, time.Minute, 12) }, "assign 203.0.113.7 to 11"},
		{"long after it", func(s *scene) { show(s, assignLag, 12) }, "203.0.113.7 at lb-2"},
		{"unassigned is no holder", func(s *scene) { show(s, time.Minute, 0) }, "203.0.113.7 at lb-1 (it was unassigned)"},
		{"the droplet that an operator took it from", func(s *scene) {
			show(s, time.Minute, 99)
			s.a.From = ""
			s.a.Reason = reasonNamedNode
		}, ""},
		{"the next move has been accepted", func(s *scene) {
			s.triedFor(21*time.Second, nil, cloud.ReservedIP{})
			s.a.Node = "lb-2"
			s.a.Droplet = 12
			next := Assign{ip7, "lb-2", 12}
			s.Facts.StartAssign(next, noon)
			s.Facts.EndAssign(next, answer(noon, noon, control.None{}, nil))
			s.Facts.EndGet(ip7, answer(noon, noon, cloud.ReservedIP{Droplet: 11}, nil))
		}, "look 203.0.113.7"},
	})
}

// TestFailingReadsDoNotDelayMove: the assign is repeated only after a read, which therefore does not back off far.
func TestFailingReadsDoNotDelayMove(t *testing.T) {
	check(t, []test{{"after many failures", func(s *scene) {
		s.a.Verified = time.Time{}
		call := Assign{ip7, "lb-1", 11}
		s.Facts.StartAssign(call, noon)
		s.Facts.EndAssign(call, answer(noon, noon, control.None{}, cloud.ErrAmbiguous))
		for range 10 {
			s.Facts.StartGet(ip7, noon)
			s.Facts.EndGet(ip7, answer(noon, noon, cloud.ReservedIP{}, cloud.ErrAmbiguous))
		}
		s.Now = noon.Add(longestReadPause)
	}, "look 203.0.113.7; note ip 203.0.113.7 unseen"}})
}
