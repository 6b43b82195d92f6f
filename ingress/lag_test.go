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

func TestPlanFailback(t *testing.T) {
	// failBack assigns ip7 from lb-1 to lb-2 with some result, and back with success.
	failBack := func(s *scene, away error) {
		s.a.Verified = time.Time{}
		s.a.From = "lb-2"
		s.Facts.StartAssign(Assign{ip7, "lb-2", 12}, noon)
		s.Facts.EndAssign(Assign{ip7, "lb-2", 12}, answer(noon, noon, control.None{}, away))
		s.tried(nil, cloud.ReservedIP{Address: ip7, Droplet: 11})
	}
	read := func(s *scene, droplet int64) {
		s.Facts.EndGet(ip7, answer(s.Now, s.Now, cloud.ReservedIP{Address: ip7, Droplet: droplet}, nil))
	}
	for name, test := range map[string]struct {
		arrange func(*scene)
		want    bool
	}{
		"the first move was accepted": {func(s *scene) { failBack(s, nil) }, false},
		"its outcome is unknown":      {func(s *scene) { failBack(s, cloud.ErrAmbiguous) }, false},
		"it was rejected":             {func(s *scene) { failBack(s, &cloud.RefusedError{Status: 422}) }, true},
		"reads have shown both moves": {func(s *scene) { failBack(s, nil); read(s, 12); read(s, 11) }, true},
		"the lag is over":             {func(s *scene) { failBack(s, nil); s.Now = noon.Add(assignLag); read(s, 11) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			test.arrange(s)
			d := Plan(s.Input)
			got := len(d.Groups) > 0 && !d.Groups[0].Writes[0].Assignment.Verified.IsZero()
			if got != test.want {
				t.Errorf("got confirmed %t, want %t: %s", got, test.want, story(d))
			}
		})
	}
}

func TestPlanRepeatsFailedFailoverPromptly(t *testing.T) {
	fail := func(s *scene, failover time.Time) {
		s.a.Verified = time.Time{}
		s.a.Moves = []time.Time{failover}
		s.a.Error = cloud.ErrAmbiguous.Error()
		for range 8 {
			s.Facts.StartAssign(Assign{ip7, "lb-1", 11}, ago(promptRetry))
			s.Facts.EndAssign(Assign{ip7, "lb-1", 11}, answer(ago(promptRetry), ago(promptRetry), control.None{}, cloud.ErrAmbiguous))
		}
		s.Facts.EndGet(ip7, answer(noon, noon, cloud.ReservedIP{Address: ip7, Droplet: 12}, nil))
	}
	check(t, []test{
		{"at first", func(s *scene) { fail(s, ago(10*time.Second)) }, "assign 203.0.113.7 to 11; note ip 203.0.113.7 failing"},
		{"in a long outage", func(s *scene) { fail(s, ago(assignLag)) }, "note ip 203.0.113.7 failing"},
	})
}
