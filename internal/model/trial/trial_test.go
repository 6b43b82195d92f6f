package trial

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// site feeds a trial the samples of one node.
type site struct {
	*Trial

	now         time.Time
	latest, old inventory.GenerationSample
}

func newSite() *site {
	s := &site{now: time.Unix(1_800_000_000, 0)}
	s.Trial = Open(nil, Shift, "", s.now)
	s.Rules = judge.Rules{MaxErrorRate: 0.05, Patience: time.Minute}
	s.Start(s.now, 0)
	return s
}

// serve gives both sides 20 requests in each of some intervals, of which some fail, and returns the last verdict.
func (s *site) serve(intervals int, newFailures, oldFailures int64) (last judge.Verdict) {
	for range intervals {
		s.now = s.now.Add(Interval)
		s.latest.Requests += 20
		s.latest.ServerErrors += newFailures
		s.old.Requests += 20
		s.old.ServerErrors += oldFailures

		var samples Samples
		samples.add("lb-1", s.now, "", s.latest, s.old)
		s.Observe(samples, s.now)
		last = s.Result(s.now).Verdict
	}
	return last
}

func TestTrialBeginsAgainAfterAnOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		newFailures int64
		want        judge.Verdict
	}{"both sides recover": {0, judge.Verified}, "only the old side recovers": {20, judge.Bad}} {
		s := newSite()
		s.serve(3, 0, 0)
		if got := s.serve(10, 20, 20); got != judge.Outage {
			t.Fatalf("%s: got %s while both sides fail, want an outage", name, got)
		}
		if got := s.serve(20, tc.newFailures, 0); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
		if got := verdict.Count(s.Clients().Stable).Failures; got != 0 {
			t.Errorf("%s: got %d failures of the outage, want none", name, got)
		}
	}
}

func TestStoredOutageHoldsUntilASideSucceeds(t *testing.T) {
	s := newSite()
	s.SetOutage(&judge.Result{Verdict: judge.Outage, Basis: inventory.BasisClients}, s.now)
	if got := s.serve(2, 20, 20); got != judge.Outage {
		t.Errorf("got %s from too few requests, want an outage", got)
	}
	if got := s.serve(5, 0, 0); got != judge.Verified {
		t.Errorf("got %s after the recovery, want a verified change", got)
	}
}
