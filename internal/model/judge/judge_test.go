package judge

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

var began = time.Unix(1_800_000_000, 0)

// steady returns a window with the same counts every 2 s.
func steady(period time.Duration, requests, failures int64) (w verdict.Window) {
	for at := 2 * time.Second; at <= period; at += 2 * time.Second {
		w = w.Add(began.Add(at), verdict.Counts{Requests: requests, Failures: failures})
	}
	return w
}

func counts(requests, failures int64) verdict.Counts {
	return verdict.Counts{Requests: requests, Failures: failures}
}

// change is a row of the tests.
type change struct {
	Evidence

	rules func(*Rules)
	age   time.Duration // a minute by default
}

func (c change) judge() Result {
	rules := Rules{MaxErrorRate: 0.25, FirstClientTime: 70 * time.Second, HangTime: 90 * time.Second, Patience: 5 * time.Minute}
	if c.rules != nil {
		c.rules(&rules)
	}
	if c.age == 0 {
		c.age = time.Minute
	}
	c.Began = began
	return Change(c.Evidence, rules, began.Add(c.age))
}

func as(role Role) func(*Rules) { return func(r *Rules) { r.Role = role } }

func withChecks(r *Rules) { r.HasChecks = true }

var (
	works     = Side{Clients: steady(time.Minute, 10, 0)}
	fails     = Side{Clients: steady(time.Minute, 10, 10)}
	failsSome = Side{Clients: steady(time.Minute, 10, 4)}
	failsOne  = Side{Clients: steady(2*time.Second, 2, 1)}

	passing = probing.Evidence{Before: counts(1, 0), New: steady(6*time.Second, 3, 0)}
	failing = probing.Evidence{
		Before: counts(1, 0), New: steady(time.Minute, 1, 1), Old: steady(time.Minute, 1, 0), Failure: errors.New("GET /: status 500"),
	}
)

func TestVerdicts(t *testing.T) {
	halfBefore := Before{Clients: counts(100, 45)}
	alwaysFailing := probing.Evidence{Before: counts(5, 5), New: failing.New, Old: failing.New, Failure: failing.Failure}

	for name, tc := range map[string]struct {
		change
		want Verdict
	}{
		"both work":            {change{Evidence: Evidence{New: works, Old: works}}, Verified},
		"no evidence":          {change{age: time.Hour}, Unverified},
		"the new side fails":   {change{Evidence: Evidence{New: fails, Old: works, Probes: passing}}, Bad},
		"above the limit":      {change{Evidence: Evidence{New: failsSome, Old: works}}, Bad},
		"below the limit":      {change{Evidence: Evidence{New: failsSome, Old: works}, rules: func(r *Rules) { r.MaxErrorRate = 0.6 }}, Unverified},
		"both begin to fail":   {change{Evidence: Evidence{New: fails, Old: fails}}, Outage},
		"down before":          {change{Evidence: Evidence{New: fails, Old: fails, Before: Before{Clients: counts(100, 100)}}}, Unverified},
		"failures have moved":  {change{Evidence: Evidence{New: fails, Old: works, Before: halfBefore}}, Unverified},
		"one failure":          {change{Evidence: Evidence{New: failsOne, Old: works, Probes: passing}}, Pending},
		"one failure, in time": {change{Evidence: Evidence{New: failsOne, Old: works, Probes: passing}, age: time.Hour}, Verified},
		"a rollback":           {change{Evidence: Evidence{New: fails, Old: works}, rules: as(Reported)}, Unverified},

		"worse than before": {change{Evidence: Evidence{New: fails, Before: Before{Clients: counts(50, 0)}}, rules: as(Instead)}, Bad},
		"a first release":   {change{Evidence: Evidence{New: fails}, rules: as(Instead)}, Unverified},

		"open on the new side":      {change{Evidence: Evidence{New: Side{Open: 6}, Old: works, Probes: passing}}, Pending},
		"open on both sides":        {change{Evidence: Evidence{New: Side{Open: 6}, Old: Side{Open: 6}, Probes: passing}}, Verified},
		"as many open as ever":      {change{Evidence: Evidence{New: Side{Open: 4}, Before: Before{Open: 4}, Probes: passing}}, Verified},
		"open beyond the wait":      {change{Evidence: Evidence{New: Side{Open: 6}, Probes: passing}, age: time.Hour}, Unverified},
		"no client reaches it":      {change{Evidence: Evidence{Old: works, Probes: passing}}, Pending},
		"only probes fail":          {change{Evidence: Evidence{Probes: failing}}, Bad},
		"before any client":         {change{Evidence: Evidence{Old: works, Probes: failing}}, Bad},
		"clients disagree":          {change{Evidence: Evidence{New: works, Old: works, Probes: failing}}, Bad},
		"clients need no such page": {change{Evidence: Evidence{New: works, Old: works, Probes: alwaysFailing}}, Verified},
		"probes always failed":      {change{Evidence: Evidence{Probes: alwaysFailing}}, Unverified},
		"still starting":            {change{Evidence: Evidence{Probes: failing}, rules: func(r *Rules) { r.ReadyTime = time.Hour }}, Pending},
		"a check fails":             {change{Evidence: Evidence{New: works, Old: works, Probes: failing}, rules: withChecks}, Bad},
		"the old side is worse":     {change{Evidence: Evidence{New: works, Old: failsSome, Probes: failing}, rules: withChecks, age: 70 * time.Second}, Unverified},
	} {
		if got := tc.judge(); got.Verdict != tc.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Message, tc.want)
		}
	}
}

func TestResultNamesItsBasis(t *testing.T) {
	notFound := passing
	notFound.ClientError = verdict.ClientError(404)
	crawled := works
	crawled.Neutral = 300
	brokenAPI := fails
	brokenAPI.FailingPaths = []string{"/api/orders"}

	for name, tc := range map[string]struct {
		change
		basis inventory.Basis
		part  string
	}{
		"checks":        {change{Evidence: Evidence{Probes: passing}, rules: withChecks}, inventory.BasisChecks, "checks passed"},
		"clients":       {change{Evidence: Evidence{New: works, Probes: passing}}, inventory.BasisClients, "0 of 300"},
		"probes":        {change{Evidence: Evidence{Probes: passing}}, inventory.BasisProbes, "0 of 9"},
		"client errors": {change{Evidence: Evidence{Probes: notFound}}, inventory.BasisClientErrors, "rollout.checks"},
		"only 4xx":      {change{Evidence: Evidence{New: crawled, Probes: passing}}, inventory.BasisProbes, "0 of 9"},
		"failing paths": {change{Evidence: Evidence{New: brokenAPI, Old: works}}, inventory.BasisClients, "/api/orders"},
	} {
		got := tc.judge()
		if got.Basis != tc.basis {
			t.Errorf("%s: got the basis %q, want %q", name, got.Basis, tc.basis)
		}
		if !strings.Contains(got.Message, tc.part) {
			t.Errorf("%s: got %q, want %q in it", name, got.Message, tc.part)
		}
	}
}

// Both sides get the same probe, so an unlucky baseline cannot mean that its failures have moved to the new side.
func TestProbesAreComparedDespiteTheirBaseline(t *testing.T) {
	unlucky := failing
	unlucky.Before = counts(5, 3)
	unlucky.Old = steady(time.Minute, 1, 0).Add(began.Add(time.Minute), counts(3, 1))
	if got := (change{Evidence: Evidence{Probes: unlucky}}).judge(); got.Verdict != Bad {
		t.Errorf("got %s (%s), want bad", got.Verdict, got.Message)
	}
}

func TestUnluckyBaselineDoesNotEndTheWait(t *testing.T) {
	const age = 6 * time.Second
	unlucky := probing.Evidence{Before: counts(5, 4), New: steady(age, 1, 1), Old: steady(age, 1, 0), Failure: failing.Failure}
	if got := (change{Evidence: Evidence{Probes: unlucky}, rules: as(Ahead), age: age}).judge(); got.Verdict != Pending {
		t.Errorf("got %s (%s), want pending", got.Verdict, got.Message)
	}
}

func TestWaitHasAnEnd(t *testing.T) {
	got := change{Evidence: Evidence{New: failsOne, Old: works}}.judge()
	if want := began.Add(5 * time.Minute); !got.Until.Equal(want) {
		t.Errorf("got a wait until %s, want %s", got.Until, want)
	}
}

func TestLateBreakdownIsAwaited(t *testing.T) {
	const age = time.Hour
	late := Side{Clients: works.Clients.Add(began.Add(age), counts(4, 4))}
	if got := (change{Evidence: Evidence{New: late, Old: works}, age: age}).judge(); got.Verdict != Pending {
		t.Errorf("got %s (%s), want pending", got.Verdict, got.Message)
	}
}

func TestFailingIsNotUnverified(t *testing.T) {
	alwaysFailing := probing.Evidence{Before: counts(5, 5), New: failing.New, Old: failing.New, Failure: failing.Failure}
	alone := probing.Evidence{New: failing.New, Failure: failing.Failure}
	before := func(failures int64) Before { return Before{Clients: counts(100, failures)} }
	crawled := works
	crawled.Neutral = 300

	for name, tc := range map[string]struct {
		change
		want Failing
	}{
		"no evidence":             {change{age: time.Hour}, NotFailing},
		"under half, as before":   {change{Evidence: Evidence{New: failsSome, Old: failsSome, Before: before(40)}}, NotFailing},
		"most, as before":         {change{Evidence: Evidence{New: fails, Old: fails, Before: before(100)}}, StillDown},
		"below a written limit":   {change{Evidence: Evidence{New: failsSome, Old: works}, rules: func(r *Rules) { r.MaxErrorRate = 0.6 }}, Worse},
		"a first release":         {change{Evidence: Evidence{New: failsSome}, rules: as(Instead)}, Worse},
		"only failed probes":      {change{Evidence: Evidence{Probes: alwaysFailing}}, StillDown},
		"and a crawler":           {change{Evidence: Evidence{New: crawled, Probes: alwaysFailing}}, StillDown},
		"and served clients":      {change{Evidence: Evidence{New: works, Probes: alwaysFailing}}, NotFailing},
		"a first release's check": {change{Evidence: Evidence{New: works, Probes: alone}, rules: as(Instead)}, StillDown},
		"a rollback's check":      {change{Evidence: Evidence{New: works, Probes: failing}, rules: as(Reported)}, StillDown},
	} {
		if got := tc.judge(); got.Failing != tc.want {
			t.Errorf("%s: got the degree %d (%s), want %d", name, got.Failing, got.Message, tc.want)
		}
	}
}

func TestVerifiedNamesTheRequestsThatDecided(t *testing.T) {
	recovered := Side{Clients: append(steady(4*time.Second, 10, 6), steady(time.Minute, 1, 0)[2:]...)}
	got := change{Evidence: Evidence{New: recovered}, rules: as(Reported)}.judge()
	if want := "0 of the last 16 requests failed"; got.Verdict != Verified || got.Message != want {
		t.Errorf("got %s (%s), want verified (%s)", got.Verdict, got.Message, want)
	}
}
