package release

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// modelStep is the model's resolution, and modelRollout how long both generations serve by default, with the last sample's delay.
	modelStep    = 100 * time.Millisecond
	modelRollout = 32 * time.Second
)

// errorModel describes how droplets fail 0.5% of their requests, independently of each other.
type errorModel struct {
	name     string
	droplets int           // of each generation
	burst    int           // consecutive requests that fail together
	outage   time.Duration // or else the mean length of a period in which all fail
}

var errorModels = []errorModel{
	{"independent", 2, 1, 0}, {"bursts of 5", 2, 5, 0}, {"bursts of 20", 2, 20, 0}, {"outages of 10s", 2, 0, 10 * time.Second},
	{"one droplet, bursts of 5", 1, 5, 0},
}

// modelDroplet reports whether a request fails, at a time since the start.
type modelDroplet func(at time.Duration) bool

func (m errorModel) newDroplet(random *rand.Rand) modelDroplet {
	const ratio = 0.005
	isFailing := random.Float64() < ratio
	if m.burst > 0 {
		left := 0
		if isFailing {
			left = random.IntN(m.burst)
		}
		return func(time.Duration) bool {
			if left <= 0 && random.Float64() < ratio/float64(m.burst) {
				left = m.burst
			}
			left--
			return left >= 0
		}
	}
	period := func() time.Duration {
		if isFailing {
			return time.Duration(random.ExpFloat64() * float64(m.outage))
		}
		return time.Duration(random.ExpFloat64() * float64(m.outage) * (1 - ratio) / ratio)
	}
	until := period()
	return func(at time.Duration) bool {
		for ; at >= until; until += period() {
			isFailing = !isFailing
		}
		return isFailing
	}
}

// modelProber sends the probes that a watch needs. Odd droplets are new.
type modelProber struct {
	scheduler   probing.Scheduler
	old, latest probing.Target
	open        []openProbe
	next        time.Time
}

type openProbe struct {
	probe  probing.Probe
	result probing.Result
}

func newModelProber(droplets int) *modelProber {
	p := &modelProber{}
	for i := range droplets {
		side := []*probing.Target{&p.old, &p.latest}[i%2]
		d := &inventory.Droplet{ID: int64(i), Name: string(rune('a' + i)), PrivateIPv4: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}
		side.Droplets = append(side.Droplets, d)
	}
	return p
}

// step starts the probes that are due, and ends those whose time is over.
func (p *modelProber) step(w *Watch, now time.Time, respond func(droplet int) (took time.Duration, failure error)) {
	w.New, w.Old = p.latest, p.old
	due, next := p.scheduler.Start(w.Need(now), now)
	p.next = next
	for _, probe := range due {
		took, failure := respond(int(probe.Droplet.ID))
		p.open = append(p.open, openProbe{probe, probing.Result{Sent: now, Ended: now.Add(took), IsKnown: true, Failure: failure}})
	}

	p.open = slices.DeleteFunc(p.open, func(o openProbe) bool {
		if o.result.Ended.After(now) {
			return false
		}
		p.scheduler.End(o.probe, o.result)
		return true
	})
}

// isRejected runs one rollout through the guard, with Poisson arrivals and round robin. Odd droplets are new.
func isRejected(random *rand.Rand, perSecond float64, droplets []modelDroplet) bool {
	start, phase := time.Unix(1_800_000_000, 0), time.Duration(random.IntN(20))*modelStep
	w := newWatch(start)
	prober := newModelProber(len(droplets))
	var counts [2]verdict.Counts
	arrival, turn, isSuspect := random.ExpFloat64()/perSecond, random.IntN(len(droplets)), false
	for at := time.Duration(0); at < modelRollout || isSuspect; at += modelStep {
		now := start.Add(at)
		for ; arrival < at.Seconds(); arrival, turn = arrival+random.ExpFloat64()/perSecond, (turn+1)%len(droplets) {
			if counts[turn%2].Requests++; droplets[turn](at) {
				counts[turn%2].Failures++
			}
		}
		hasSample := at%trial.Interval == phase
		if hasSample {
			observe(w, now, counts)
		}
		isProbeDue := !prober.next.IsZero() && !now.Before(prober.next)
		if at > 0 && !hasSample && !isProbeDue {
			continue
		}
		prober.step(w, now, func(droplet int) (time.Duration, error) {
			if droplets[droplet](at) {
				return 0, errors.New("status 500")
			}
			return 0, nil
		})
		decision := w.decisionOf(w.Judge(w.Rules, now))
		if decision.Verdict == Bad {
			return true
		}
		isSuspect = decision.Verdict == Pending
	}
	return false
}

var modelRates = []float64{0, 0.2, 10, 1000}

// newWatch returns a watch whose new droplets have just begun to serve.
func newWatch(start time.Time) *Watch {
	pool := inventory.Pool{PoolSpec: inventory.PoolSpec{Rollout: &inventory.RolloutPolicy{MaxErrorRate: "25%"}}}
	w := &Watch{Trial: trial.Open(nil, trial.Rollout, "", start)}
	w.Rules = guardRules(&pool)
	w.Start(start, 0)
	observe(w, start.Add(-time.Second), [2]verdict.Counts{})
	return w
}

// observe gives a watch a node's totals for the old and the new droplets.
func observe(w *Watch, now time.Time, totals [2]verdict.Counts) {
	generations := map[int64]inventory.GenerationSample{}
	for i, c := range totals {
		generations[int64(i)] = inventory.GenerationSample{Requests: c.Requests, ServerErrors: c.Failures}
	}
	var st inventory.State
	st.Samples.Set("lb-1", &inventory.Samples{Pools: map[string]inventory.PoolSample{"web": {Time: now, Generations: generations}}})
	w.Trial.Observe(trial.ByGeneration(&st, "web", func(generation int64) bool { return generation == 1 }), now)
}

func (m errorModel) countRejected(perSecond float64, rollouts int) (rejected int) {
	random, droplets := rand.New(rand.NewPCG(1, 2)), make([]modelDroplet, 2*m.droplets)
	for range rollouts {
		for i := range droplets {
			droplets[i] = m.newDroplet(random)
		}
		if isRejected(random, perSecond, droplets) {
			rejected++
		}
	}
	return rejected
}

func TestGuardVerdicts(t *testing.T) {
	between := func(from, to time.Duration) modelDroplet {
		return func(at time.Duration) bool { return at >= from && at < to }
	}
	never, always, later := between(0, 0), between(0, time.Hour), between(3*time.Second, time.Hour)
	for name, test := range map[string]struct {
		old, latest modelDroplet
		want        bool
	}{
		"broken":        {never, always, true},
		"breaks soon":   {never, later, true},
		"warms up":      {never, between(0, 4*time.Second), false},
		"short outage":  {never, between(15*time.Second, 25*time.Second), false},
		"both broken":   {always, always, false},
		"shared outage": {later, later, false},
		"fix":           {always, never, false},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		for i := range 100 {
			if rate := modelRates[i%len(modelRates)]; isRejected(random, rate, []modelDroplet{test.old, test.latest}) != test.want {
				t.Errorf("%s at %g requests/s: rejected is %t", name, rate, !test.want)
			}
		}
	}
}

// TestGuardRejectsStalledResponses: the samples show only successes, and each probe takes a whole timeout to fail.
func TestGuardRejectsStalledResponses(t *testing.T) {
	const timeout = 30 * time.Second
	start := time.Unix(1_800_000_000, 0)
	w := newWatch(start)
	prober := newModelProber(4)
	for at := time.Duration(0); at < 2*timeout; at += trial.Interval {
		now := start.Add(at)
		observe(w, now, [2]verdict.Counts{1: {Requests: 100 * int64(at/trial.Interval)}})
		prober.step(w, now, func(droplet int) (time.Duration, error) {
			if droplet%2 == 1 {
				return timeout, verdict.ErrStalled
			}
			return 0, nil
		})
		decision := w.decisionOf(w.Judge(w.Rules, now))
		if decision.Verdict == Bad {
			return
		}
		if decision.Verdict != Pending {
			t.Fatalf("after %s, the old droplets may be removed", at)
		}
	}
	t.Error("the release was not rejected")
}

func TestGuardToleratesBursts(t *testing.T) {
	for _, m := range errorModels {
		for _, rate := range modelRates[:3] {
			if n := m.countRejected(rate, 1000); n >= 2 {
				t.Errorf("%s at %g requests/s: %d of 1000 good releases were rejected", m.name, rate, n)
			}
		}
	}
}
