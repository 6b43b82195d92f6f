package autoscale

import (
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// History is what a decision keeps for the next ones. The zero value is that of a pool without any.
// It belongs to the caller, who may keep it on record, so that another process goes on with the same
// windows; Decide does not change it.
type History struct {
	// Since is the begin of the time for which the load is known without a gap.
	Since   time.Time `json:"since,omitzero"`
	Samples []sample  `json:"samples,omitempty"`
	// Needs are those that no later one exceeds, oldest first.
	Needs []need `json:"needs,omitempty"`
	// Fits are the sizes that would have done, kept like Needs, for a pool with variants: what its droplets take may change
	// while the load stays.
	Fits []need `json:"fits,omitempty"`
	// HasVariants says that the pool had variants at the last decision.
	HasVariants bool `json:"has_variants,omitempty"`
	// Size is the last one, and Sizes are those of the last minute before it, each with when it was last
	// seen, oldest first.
	Size  pastSize   `json:"size"`
	Sizes []pastSize `json:"sizes,omitempty"`
	// Busy is when the pool last had work, such as a request.
	Busy      time.Time `json:"busy,omitzero"`
	Responses responses `json:"responses,omitzero"`
	Rises     rises     `json:"rises,omitzero"`
	// Season is kept for policies that are Seasonal.
	Season Season `json:"season,omitzero"`
	// Capacities are what a droplet carries of each measure.
	Capacities []float64 `json:"capacities,omitempty"`
}

type need struct {
	At       time.Time `json:"at"`
	Droplets float64   `json:"droplets"`
}

type pastSize struct {
	At   time.Time `json:"at"`
	Size int       `json:"size"`
}

const (
	meanSamples   = 12 // one minute
	recentSamples = 2  // ten seconds
	// surge is the share by which the last ten seconds must exceed the minute's mean to count alone.
	surge = 0.1
	// surgeHeadroom is what the load of such a surge is multiplied by: one that jumps has often not
	// reached its height before new droplets serve.
	surgeHeadroom = 1.25
	// certainty is how many times its standard deviation a difference must be to count.
	certainty = 3
	// maxGap is the longest time between two decisions that counts as observed.
	maxGap = 4 * Interval
)

// evaluate takes in the load, and writes into a decision which size it takes and why.
func (h History) evaluate(p inventory.Autoscaling, in Input, load float64, d *inventory.ScalingDecision) History {
	if h.Since.IsZero() {
		h.Since, h.Busy = in.Now, in.Now
	}
	isIdle := h.isIdle(p, in.Now)
	if isIdle && load > 0 { // this is what the droplets use without any work, as it was throughout the window
		load = 0
		h.Samples, h.Needs, h.Fits = nil, nil, nil
	}
	h.Samples = appendLimited(h.Samples, sample{in.Now, load}, keptSamples)
	var kept [keptSamples]point
	samples := appendPoints(kept[:0], h.Samples)
	noise := noiseOf(samples)
	d.Load, d.Forecast = currentLoad(samples, noise), forecast(samples, noise, in.Boot, in.Led.Sub(in.Now))
	h.judgeRise(in, meanOfLast(samples, meanSamples), d)
	d.Need = max(d.Load, d.Forecast) / p.TargetUtilization
	proposed, proposedBy := h.propose(p, in, load, d)
	highest := max(d.Need, in.needOf(proposed, p.Tolerance))
	h.Needs = appendNeed(h.Needs, need{in.Now, highest})

	size := in.Pool.SizeWithoutBounds()
	// The mean of a minute is not surer than its samples let it be.
	tolerance := max(p.Tolerance, certainty*noise/math.Sqrt(meanSamples)/max(d.Load, 0.01))
	least, reason := 1, ReasonLowLoad                            // the last droplet stays, unless the policy says otherwise
	smaller := in.sizeWithRoom(h.Needs[0].Droplets, p.Tolerance) // what the window's highest need leaves
	if isIdle {
		least, reason = 0, ReasonIdle
	} else {
		smaller = max(least, smaller+in.Unmeasured)
	}
	if in.Composition != nil {
		fit := in.sizeWithRoom(highest, p.Tolerance)
		if !h.HasVariants { // droplets count for something else from now on: nothing is removed before that has held for a window
			fit = max(fit, size)
		}
		h.Fits = appendNeed(h.Fits, need{in.Now, float64(fit)})
		smaller = max(smaller, int(h.Fits[0].Droplets))
	}
	h.HasVariants = in.Composition != nil
	isKnown := !in.Now.Before(h.Since.Add(time.Duration(p.StabilizationWindow)))
	switch {
	case d.Need > in.capacityOf(size)*(1+tolerance):
		d.Wanted, d.Reason = in.sizeFor(d.Need), ReasonLoad
		if d.Forecast > 0 {
			d.Reason = ReasonTrend
		}
	case smaller < size && isKnown:
		d.Wanted, d.Reason = smaller, reason
	case max(least, in.sizeWithRoom(d.Need, p.Tolerance)) < size:
		d.Wanted, d.Reason = size, ReasonStabilizing
	default:
		d.Wanted, d.Reason = size, ReasonSteady
	}
	if proposed >= d.Wanted && proposed > in.sizeFor(d.Need) {
		d.Wanted, d.Reason = proposed, proposedBy
	}
	return h
}

// judgeRise leaves of a forecast or a surge what counts. minute is the mean load of a minute.
func (h *History) judgeRise(in Input, minute float64, d *inventory.ScalingDecision) {
	if d.Forecast <= d.Load {
		d.Forecast = 0
	}
	expected := d.Forecast
	if expected == 0 && d.Load > minute {
		expected = d.Load / surgeHeadroom
	}
	h.Rises = h.Rises.watch(in.Now, minute, expected, in.Boot)
	if expected > minute && !h.Rises.count(minute, expected) {
		d.Loads = append(slices.Clip(d.Loads), inventory.ScalingLoad{
			Metric: MetricRise, Load: expected, Error: "ignored: most similar recent increases did not last",
		})
		d.Load, d.Forecast = minute, 0
	}
}

// propose returns the highest size that steps and the season ask for, and which of them does. It takes the
// load into the season.
func (h *History) propose(p inventory.Autoscaling, in Input, load float64, d *inventory.ScalingDecision) (size int, reason string) {
	if step := in.stepSize(p.Steps, d.Load); step > 0 {
		addSize(d, MetricStep, step)
		size, reason = step, ReasonStep
	}
	if !p.Seasonal {
		return size, reason
	}
	h.Season = h.Season.Observe(in.Now, load)
	if expected, isTrusted := h.Season.Forecast(in.Now.Add(in.Boot)); isTrusted {
		season := in.sizeFor(expected / p.TargetUtilization)
		addSize(d, MetricSeason, season)
		if season > size {
			size, reason = season, ReasonSeason
		}
	}
	return size, reason
}

// leastSize is the size below which no more droplets may be removed now.
func (h *History) leastSize(percent int) int {
	before := h.Size.Size // a minute ago
	for _, s := range h.Sizes {
		before = max(before, s.Size)
	}
	return min(before-1, before-before*percent/100)
}

// mostSize is the size above which no more droplets may be added now.
func (h *History) mostSize(percent int) int {
	before := h.Size.Size // a minute ago
	for _, s := range h.Sizes {
		before = min(before, s.Size)
	}
	return max(before+1, before+before*percent/100)
}

// after is the history without what is too old to count. Samples from before a gap say nothing about
// the trend now.
func (h History) after(now time.Time, window time.Duration) History {
	for len(h.Needs) > 0 && now.Sub(h.Needs[0].At) >= window {
		h.Needs = h.Needs[1:]
	}
	for len(h.Fits) > 0 && now.Sub(h.Fits[0].At) >= window {
		h.Fits = h.Fits[1:]
	}
	for len(h.Sizes) > 0 && now.Sub(h.Sizes[0].At) >= time.Minute {
		h.Sizes = h.Sizes[1:]
	}
	if n := len(h.Samples); n > 0 && now.Sub(h.Samples[n-1].At) > maxGap {
		h.Samples, h.Since, h.Rises.Due = nil, time.Time{}, time.Time{}
	}
	return h
}

// withCapacities is the history, or an empty one if loads are not what they were: a droplet carries more or
// less than before.
func (h History) withCapacities(loads []inventory.ScalingLoad) History {
	isSame := func(l inventory.ScalingLoad, capacity float64) bool { return l.Capacity == capacity }
	if len(loads) == 0 || slices.EqualFunc(loads, h.Capacities, isSame) {
		return h
	}
	next := History{Size: h.Size, Sizes: h.Sizes}
	for _, l := range loads {
		next.Capacities = append(next.Capacities, l.Capacity)
	}
	return next
}

// withSize takes in the present size.
func (h History) withSize(now time.Time, size int) History {
	if h.Size.Size != size && now.Sub(h.Size.At) < time.Minute {
		h.Sizes = append(slices.Clip(h.Sizes), h.Size)
	}
	h.Size = pastSize{now, size}
	return h
}

// currentLoad is the load that a size is for.
func currentLoad(samples []point, noise float64) float64 {
	minute, recent := meanOfLast(samples, meanSamples), meanOfLast(samples, recentSamples)
	isSurge := func(deviation float64) bool {
		return recent > minute*(1+surge)+certainty*deviation/math.Sqrt(recentSamples)
	}
	if isSurge(noise) && isSurge(unrest(samples, recentSamples)) {
		return recent * surgeHeadroom
	}
	return minute
}

func meanOfLast(samples []point, n int) float64 {
	last := samples[max(0, len(samples)-n):]
	var sum float64
	for _, s := range last {
		sum += s.Load
	}
	return sum / float64(len(last))
}

// appendLimited returns a new slice of at most limit elements that ends with s.
func appendLimited(samples []sample, s sample, limit int) []sample {
	return slices.Concat(samples[max(0, len(samples)+1-limit):], []sample{s})
}

// appendNeed returns a new slice without the needs that n exceeds, so that the first is the highest.
func appendNeed(needs []need, n need) []need {
	end := len(needs)
	for end > 0 && needs[end-1].Droplets <= n.Droplets {
		end--
	}
	return slices.Concat(needs[:end], []need{n})
}

// withoutFuture restarts the windows of a history that ends in the future. The previous leader's clock was ahead, and its peaks would
// block scale-in until this clock reaches them.
func (h History) withoutFuture(now time.Time) History {
	if !h.Size.At.After(now) {
		return h
	}
	h.Rises.Due = time.Time{}
	return History{Rises: h.Rises, Season: h.Season, Capacities: h.Capacities}
}
