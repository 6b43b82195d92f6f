package judge

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
)

func TestAbandonedRequestsAreCompared(t *testing.T) {
	began := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	// side returns a minute in which every 4 s some requests succeed, and others are abandoned.
	side := func(successes, abandoned int64) (s Side) {
		for at := began; at.Before(began.Add(time.Minute)); at = at.Add(4 * time.Second) {
			s.Clients = s.Clients.Add(at, verdict.Counts{Requests: successes})
			s.Departures = s.Departures.Add(at, verdict.Counts{Requests: successes + abandoned, Failures: abandoned})
		}
		return s
	}
	guard := Rules{MaxErrorRate: 0.25}
	shift := Rules{MaxErrorRate: 0.05, Role: Instead, IsLimitBinding: true}

	for name, test := range map[string]struct {
		evidence Evidence
		rules    Rules
		want     Verdict
	}{
		"only on the new side":     {Evidence{New: side(0, 2), Old: side(2, 0)}, guard, Bad},
		"clearly more":             {Evidence{New: side(1, 9), Old: side(9, 1)}, guard, Bad},
		"all on both sides":        {Evidence{New: side(0, 2), Old: side(0, 2)}, guard, Unverified},
		"a few more":               {Evidence{New: side(4, 6), Old: side(5, 5)}, guard, Verified},
		"below the limit":          {Evidence{New: side(17, 3), Old: side(20, 0)}, guard, Unverified},
		"above a canary's limit":   {Evidence{New: side(17, 3), Old: side(20, 0)}, Rules{MaxErrorRate: 0.25, MaxAbandonRate: 0.05}, Bad},
		"after a time without any": {Evidence{New: side(0, 2)}, shift, Bad},
		"as many before": {
			Evidence{New: side(5, 5), Before: Before{Clients: verdict.Counts{Requests: 100}, Abandoned: 45}}, shift, Verified,
		},
	} {
		test.evidence.Began = began
		if got := Change(test.evidence, test.rules, began.Add(time.Minute)); got.Verdict != test.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Message, test.want)
		}
	}
}

func TestAbandonedRequestsAreComparedWithTheTimeBefore(t *testing.T) {
	// Clients leave in a cluster, after some successes. Altogether they are 9 of 29.
	latest := Side{Clients: steady(20*time.Second, 2, 0), Departures: steady(20*time.Second, 2, 0)}
	for i, abandoned := range []int64{2, 2, 3, 2} {
		latest.Departures = latest.Departures.Add(began.Add(time.Duration(22+2*i)*time.Second), counts(abandoned, abandoned))
	}
	asShift := func(r *Rules) { r.MaxErrorRate, r.Role, r.IsLimitBinding = 0.05, Instead, true }

	for name, test := range map[string]struct {
		abandonedBefore, open int64
		want                  Verdict
	}{
		"none before":           {0, 0, Bad},
		"some before":           {4, 0, Pending},
		"most may yet complete": {0, 50, Pending},
	} {
		latest.Open = test.open
		evidence := Evidence{New: latest, Before: Before{Clients: counts(41, 0), Abandoned: test.abandonedBefore}}
		if got := (change{Evidence: evidence, rules: asShift, age: 28 * time.Second}).judge(); got.Verdict != test.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Message, test.want)
		}
	}
}
