//test:schedule background
package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// figure is a measure of the policy with its defaults, which must not exceed its limit.
type figure struct {
	name       string
	got, limit float64
}

func check(tb testing.TB, figures ...figure) {
	tb.Helper()
	for _, f := range figures {
		tb.Logf("%-66s %8.3f   asked: at most %.3g", f.name, f.got, f.limit)
		if !(f.got <= f.limit) {
			tb.Errorf("%s: %.3f is above %.3g", f.name, f.got, f.limit)
		}
	}
}

// defaults is the policy of all figures.
func defaults() inventory.Autoscaling {
	p := autoscale.DefaultPolicy()
	p.RequestsPerSecond = model.Capacity
	return p
}

// shape returns the load for some time; of gives the requests a second.
func shape(long time.Duration, of func(at time.Duration) float64) []Load {
	var load []Load
	for at := time.Duration(0); at < long; at += autoscale.Interval {
		load = append(load, Load{Requests: of(at)})
	}
	return load
}

func runPolicy(load []Load) Result {
	return model.Run("policy", NewPolicy(defaults(), model), load, nil)
}

// bases are loads before a rise, from 2 to 20 droplets' worth.
var bases = []float64{200, 400, 700, 1000, 1550, 2000}

func TestFigureStep(t *testing.T) {
	var longest, highest float64
	for _, base := range bases {
		load := shape(2*time.Hour, func(at time.Duration) float64 {
			if at < time.Hour {
				return base
			}
			return 3 * base
		})
		r := runPolicy(load)
		longest = max(longest, r.OverCapacityPercent/100*(2*time.Hour).Seconds())
		highest = max(highest, float64(r.MaxDroplets)/math.Ceil(3*base/model.Capacity/defaults().TargetUtilization))
	}
	check(t, figure{"step ×3: seconds over capacity", longest, (model.Boot + 15*time.Second).Seconds()},
		figure{"step ×3: most droplets ÷ those needed in the end", highest, 1.5})
}

func TestFigureSurge(t *testing.T) {
	for _, test := range []struct {
		name  string
		rise  time.Duration
		limit float64
	}{{"×10 in 5 min", 5 * time.Minute, 0.6}, {"×10 in 60 s", time.Minute, 0.85}} {
		var over, creates float64
		for _, base := range bases {
			load := shape(3*time.Hour, func(at time.Duration) float64 {
				at -= time.Hour
				up := min(1, max(0, at.Seconds()/test.rise.Seconds()))
				down := min(1, max(0, (at-test.rise).Hours()))
				return base * (1 + 9*(up-down))
			})
			policy, hpa := runPolicy(load), model.Run("hpa", newHPA(model), load, nil)
			over = max(over, policy.OverCapacityPercent/hpa.OverCapacityPercent)
			creates = max(creates, policy.CreatesPerDay/hpa.CreatesPerDay)
		}
		check(t, figure{test.name + ": time over capacity ÷ HPA's", over, test.limit}, figure{test.name + ": creates ÷ HPA's", creates, 1.35})
	}
}

func TestFigureSmooth(t *testing.T) {
	for _, test := range []struct {
		name string
		long time.Duration
		of   func(time.Duration) float64 // 0 to 1
	}{
		{"sawtooth of 10 min", 12 * time.Hour, func(at time.Duration) float64 { return math.Mod(at.Minutes(), 10) / 10 }},
		{"triangles of 10 min", 12 * time.Hour, func(at time.Duration) float64 { return 1 - math.Abs(math.Mod(at.Minutes(), 10)/5-1) }},
		{"daily curve", 48 * time.Hour, func(at time.Duration) float64 { return (1 - math.Cos(at.Hours()/12*math.Pi)) / 2 }},
	} {
		var over float64
		for _, base := range bases {
			r := runPolicy(shape(test.long, func(at time.Duration) float64 { return base * (1 + 2*test.of(at)) }))
			over = max(over, r.OverCapacityPercent)
		}
		check(t, figure{test.name + ": % of the time over capacity", over, 0.1})
	}
}

// A load between any two sizes, with noise, does not make the size go up and down.
func TestFigureNoise(t *testing.T) {
	const hours = 8
	var most float64
	for i := range 20 {
		mean := 200 + 1800*float64(i)/19
		random := rand.New(rand.NewPCG(uint64(i), 1))
		load := shape((hours+1)*time.Hour, func(time.Duration) float64 { return max(0, mean*(1+0.1*random.NormFloat64())) })
		changes, size := 0.0, 0
		model.Run("policy", NewPolicy(defaults(), model), load, func(s Step) {
			if s.Time > time.Hour && s.Wanted != size {
				changes++
			}
			size = s.Wanted
		})
		most = max(most, changes/hours)
	}
	check(t, figure{"constant load with noise of 10 %: changes an hour", most, 1})
}

// noisy is a load that is drawn anew each minute, with a deviation from its mean.
func noisy(mean, deviation float64, long time.Duration, seed uint64, how Interpolation) []Load {
	random := rand.New(rand.NewPCG(seed, 1))
	trace := Trace{Start: model.Start}
	for at := time.Duration(0); at <= long; at += time.Minute {
		trace.Rows = append(trace.Rows, Row{at, Load{Requests: max(0, mean*(1+deviation*random.NormFloat64()))}})
	}
	return trace.Steps(how, 1)
}

// A steady load that differs from minute to minute has no more droplets created than HPA does.
func TestFigureSteady(t *testing.T) {
	need.Time(t)
	for _, how := range []Interpolation{Linear, Hold} {
		for _, deviation := range []float64{0.05, 0.07} {
			var policy, hpa float64
			for seed := range uint64(4) {
				load := noisy(780, deviation, 48*time.Hour, seed, how)
				policy += runPolicy(load).CreatesPerDay / 4
				hpa += model.Run("hpa", newHPA(model), load, nil).CreatesPerDay / 4
			}
			check(t, figure{fmt.Sprintf("780 requests/s, noise of %.0f %% a minute, %s: creates a day", 100*deviation, how), policy, hpa})
		}
	}
}

// A surge after a day of noise is not taken for noise.
func TestFigureSurgeAfterNoise(t *testing.T) {
	var policy, hpa float64
	for i, base := range bases {
		load := noisy(base, 0.05, 11*time.Hour, uint64(i), Linear)
		for j := range load {
			at := time.Duration(j)*autoscale.Interval - 10*time.Hour
			load[j].Requests *= 1 + 9*min(1, max(0, at.Minutes()/5))
		}
		policy += runPolicy(load).OverCapacityPercent
		hpa += model.Run("hpa", newHPA(model), load, nil).OverCapacityPercent
	}
	check(t, figure{"×10 in 5 min after noise: time over capacity ÷ HPA's", policy / hpa, 0.65})
}

// BenchmarkTraces runs the policy and the models of others on the traces in the folder that DOPROXY_TRACES
// names. It fails where a figure is missed.
func BenchmarkTraces(b *testing.B) {
	dir := os.Getenv("DOPROXY_TRACES")
	if dir == "" {
		b.Fatal("set DOPROXY_TRACES to the folder of the traces")
	}
	for _, test := range []struct {
		name, file string
		scale      float64
		until      time.Duration
		how        Interpolation
		figures    func(policy, hpa, knative, digitalOcean Result) []figure
	}{
		{"load balancer", "elb_nab_5m.csv", 1000, 0, Linear, figuresOf(0.3, 0.1)},
		{"tweets, 20 days", "tweets_aapl_5m.csv", 800, 20 * 24 * time.Hour, Linear, figuresOf(0.55, 0.2)},
		{"tweets", "tweets_aapl_5m.csv", 800, 0, Linear, figuresOf(0.55, 0.2)},
		{"load balancer, held", "elb_nab_5m.csv", 1000, 0, Hold, figuresHeld},
		{"tweets, held", "tweets_aapl_5m.csv", 800, 0, Hold, figuresHeld},
		// An hour each, which is too short for limits.
		{"language model, conversations", "azure_llm_conv_10s.csv", 100, 0, Linear, nil},
		{"language model, code", "azure_llm_code_10s.csv", 100, 0, Linear, nil},
	} {
		b.Run(test.name, func(b *testing.B) {
			load := readTrace(b, filepath.Join(dir, test.file)).Steps(test.how, test.scale)
			if n := int(test.until / autoscale.Interval); n > 0 {
				load = load[:n]
			}
			var results []Result
			for b.Loop() {
				results = model.Compare(defaults(), load, nil)
			}
			for _, r := range results {
				b.Logf("%-17s %6.0f droplet-hours %8.3f %% over capacity %6.0f creates a day", r.Name, r.DropletHours, r.OverCapacityPercent, r.CreatesPerDay)
			}
			if test.figures != nil {
				check(b, test.figures(results[0], results[1], results[2], results[3])...)
			}
		})
	}
}

func readTrace(b *testing.B, path string) *Trace {
	b.Helper()
	f, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	trace, err := ReadTrace(f)
	if err != nil {
		b.Fatal(err)
	}
	return trace
}

// figuresOf are those of a trace with straight lines between its rows. The limits are the policy's time over
// capacity, divided by that of HPA and of a DigitalOcean pool.
func figuresOf(overHPA, overDigitalOcean float64) func(policy, hpa, knative, digitalOcean Result) []figure {
	return func(policy, hpa, knative, digitalOcean Result) []figure {
		return []figure{
			{"HPA: time over capacity", policy.OverCapacityPercent / hpa.OverCapacityPercent, overHPA},
			{"HPA: droplet-hours", policy.DropletHours / hpa.DropletHours, 1},
			{"HPA: creates", policy.CreatesPerDay / hpa.CreatesPerDay, 1.2},
			{"Knative: time over capacity", policy.OverCapacityPercent / knative.OverCapacityPercent, 1},
			{"Knative: droplet-hours", policy.DropletHours / knative.DropletHours, 1.25},
			{"Knative: creates", policy.CreatesPerDay / knative.CreatesPerDay, 0.8},
			{"DigitalOcean, 5 min: time over capacity", policy.OverCapacityPercent / digitalOcean.OverCapacityPercent, overDigitalOcean},
			{"DigitalOcean, 5 min: droplet-hours", policy.DropletHours / digitalOcean.DropletHours, 1.3},
		}
	}
}

// figuresHeld are those of a trace whose load jumps from row to row.
func figuresHeld(policy, hpa, _, _ Result) []figure {
	return []figure{
		{"HPA: time over capacity", policy.OverCapacityPercent / hpa.OverCapacityPercent, 1.1},
		{"HPA: droplet-hours", policy.DropletHours / hpa.DropletHours, 1.1},
		{"HPA: creates", policy.CreatesPerDay / hpa.CreatesPerDay, 1.6},
	}
}
