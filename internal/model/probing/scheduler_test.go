package probing

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

var (
	start     = time.Unix(1_800_000_000, 0)
	errStatus = errors.New("status 500")
)

// droplets returns a target with the droplets of some numbers, each at an address of its own.
func droplets(numbers ...int) (t Target) {
	for _, n := range numbers {
		address := netip.AddrFrom4([4]byte{10, 0, byte(n >> 8), byte(n)})
		t.Droplets = append(t.Droplets, &inventory.Droplet{Name: fmt.Sprint("web-", n), PrivateIPv4: address})
	}
	return t
}

// application returns how long a probe of a side takes, and its failure.
type application func(Side) (time.Duration, error)

// simulate meets some needs for a period, and returns all probes that were sent. It wakes only when the scheduler asks, or a probe ends.
func simulate(period time.Duration, respond application, needs ...Need) (sent []Result) {
	var s Scheduler
	ends := map[time.Time][]func(){}
	for now := start; now.Sub(start) < period; {
		for _, end := range ends[now] {
			end()
		}
		delete(ends, now)

		wakes := []time.Time{start.Add(period)}
		for _, need := range needs {
			probes, next := s.Start(need, now)
			if !next.IsZero() {
				wakes = append(wakes, next)
			}
			for _, p := range probes {
				took, failure := respond(p.side)
				r := Result{Side: p.side, Droplet: p.Droplet.Name, Sent: now, Ended: now.Add(took), IsKnown: true, Failure: failure}
				ends[r.Ended] = append(ends[r.Ended], func() { s.End(p, r) })
				sent = append(sent, r)
			}
		}
		for at := range ends {
			wakes = append(wakes, at)
		}
		now = slices.MinFunc(wakes, time.Time.Compare)
	}
	return sent
}

func always(took time.Duration, failure error) application {
	return func(Side) (time.Duration, error) { return took, failure }
}

func failsOn(sides ...Side) application {
	return func(side Side) (time.Duration, error) {
		if slices.Contains(sides, side) {
			return time.Millisecond, errStatus
		}
		return time.Millisecond, nil
	}
}

func countSide(sent []Result, side Side) int {
	return len(slices.DeleteFunc(slices.Clone(sent), func(r Result) bool { return r.Side != side }))
}

func TestDropletRestsBetweenTheProbesOfAllChanges(t *testing.T) {
	for name, tc := range map[string]struct {
		took, rest time.Duration
		failure    error
	}{
		"a slow page":    {2 * time.Second, 6 * time.Second, nil},
		"a slower page":  {20 * time.Second, time.Minute, nil},
		"a slow failure": {2 * time.Second, 6 * time.Second, errStatus},
		"a timeout":      {30 * time.Second, maxRestAfterFailure, errStatus},
	} {
		member := droplets(1)
		member.Droplets[0].Name = "the same server in another pool"
		sent := simulate(5*time.Minute, always(tc.took, tc.failure),
			Need{Series: new(Series), Baseline: droplets(1), New: droplets(1), Old: droplets(1)},
			Need{Series: new(Series), Starting: droplets(1)}, Need{Series: new(Series), New: member})
		if len(sent) < 3 {
			t.Errorf("%s: got %d probes, want at least 3", name, len(sent))
		}
		for i := 1; i < len(sent); i++ {
			if got := sent[i].Sent.Sub(sent[i-1].Ended); got < tc.rest {
				t.Errorf("%s: got a rest of %s before probe %d, want at least %s", name, got, i, tc.rest)
			}
		}
	}
}

func TestOldDropletsAreProbedAgainOnlyAfterAFailure(t *testing.T) {
	for name, tc := range map[string]struct {
		respond       application
		baseline, old int
	}{
		"both work":         {failsOn(), 1, 0},
		"the old ones fail": {failsOn(Baseline, Old), MaxBaseline, 0},
		"the old ones hang": {always(30*time.Second, nil), 1, 0},
		"the new ones fail": {failsOn(New), 1, quickOld + 3},
	} {
		sent := simulate(10*time.Second, tc.respond, Need{Series: new(Series), Baseline: droplets(1, 2), New: droplets(3, 4), Old: droplets(1, 2)})
		if got := countSide(sent, Baseline); got != tc.baseline {
			t.Errorf("%s: got %d probes for the baseline, want %d", name, got, tc.baseline)
		}
		if got := countSide(sent, Old); got != tc.old {
			t.Errorf("%s: got %d further probes of the old droplets, want %d", name, got, tc.old)
		}
	}
}

func TestChangeHasABudget(t *testing.T) {
	need := Need{Series: new(Series), Baseline: droplets(1), New: droplets(2, 3), Old: droplets(1)}
	if got := len(simulate(time.Hour, failsOn(New, Old), need)); got != Budget {
		t.Errorf("got %d probes, want %d", got, Budget)
	}

	need.Series = new(Series)
	need.IsWaiting = true
	sent := simulate(time.Hour, failsOn(New, Old), need)
	if got, limit := countSide(sent, New), Budget+int(time.Hour/SlowPace); got <= Budget || got > limit {
		t.Errorf("got %d probes of the new droplets while the change waits, want more than %d and at most %d", got, Budget, limit)
	}
}

func TestHangingProbesDelayNoOtherDroplet(t *testing.T) {
	var needs []Need
	for n := range 3 * MaxStartsPerSecond {
		needs = append(needs, Need{Series: new(Series), New: droplets(n)})
	}
	perSecond := map[int]int{}
	for _, r := range simulate(time.Minute, always(time.Hour, errStatus), needs...) {
		perSecond[int(r.Sent.Sub(start).Seconds())]++
	}
	for second := range 3 {
		if got := perSecond[second]; got != MaxStartsPerSecond {
			t.Errorf("got %d probes in second %d, want %d", got, second, MaxStartsPerSecond)
		}
	}
}

func TestDropletsTakeTurns(t *testing.T) {
	var got []string
	for _, r := range simulate(3*time.Second, failsOn(), Need{Series: new(Series), New: droplets(1, 2, 3)}) {
		got = append(got, r.Droplet)
	}
	if want := []string{"web-1", "web-2", "web-3", "web-1", "web-2"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
