package inventory

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// SplitTarget is another pool that receives a share of a pool's requests.
type SplitTarget struct {
	Pool string `json:"pool" check:"name"`
	// Weight is a percentage of clients. The pool that declares the split, its owner, gets the rest.
	Weight int `json:"weight,omitempty" none:"0" min:"0" max:"100"`
	// Header ("Name: value") and Cookie ("name=value") select the target regardless of its weight.
	Header string `json:"header,omitempty" none:"none"`
	Cookie string `json:"cookie,omitempty" none:"none"`
}

var (
	previewHeader = lazyregexp.New(`^(\w[\w-]{0,63}: ?\w[\w.-]{0,127})?$`)
	previewCookie = lazyregexp.New(`^(\w[\w-]{0,63}=\w[\w.-]{0,127})?$`)
)

// Violations implements schema.Checker.
func (t *SplitTarget) Violations() []Violation {
	const value = ", with a value of up to 128 letters, digits and inner . _ -"
	var all violations
	all.check(t.Pool != "", "pool", "", "is missing: name the pool that receives the requests")
	all.check(previewHeader.MatchString(t.Header), "header", t.Header, `must look like "X-Preview: green"`+value)
	all.check(previewCookie.MatchString(t.Cookie), "cookie", t.Cookie, "must look like preview=green"+value)
	return all
}

func (all *violations) checkSplit(b *Backend) {
	sum, seen := 0, map[string]bool{}
	for i, t := range b.Split {
		all.check(!seen[t.Pool], fmt.Sprintf("split[%d].pool", i), t.Pool, "is a duplicate: remove one")
		sum, seen[t.Pool] = sum+t.Weight, true
	}
	for i, r := range b.Routes {
		all.check(!r.Split || len(b.Split) > 0, fmt.Sprintf("routes[%d].split", i), true, "has no targets: list them in backend.split")
	}
	all.check(sum <= 100, "split", sum, "is the sum of the weights, which are percentages: use at most 100")
	all.check(!b.TargetOnly || len(b.Hosts)+len(b.Paths)+len(b.Routes)+len(b.Split) == 0, "target_only", true,
		"is for a pool without hosts, paths, routes and split: remove it, or those")
	all.check(b.GenerationCookie == "" || b.GenerationCookie != b.StickyCookie, "generation_cookie", b.GenerationCookie,
		"is also the sticky_cookie: choose another name")
}

// HasRouteSplit reports whether the split is limited to entries of Routes.
func (b *Backend) HasRouteSplit() bool {
	return slices.ContainsFunc(b.Routes, func(r Route) bool { return r.Split })
}

// Splits reports whether the split covers an entry of Routes, or with -1 the pool's other requests.
func (b *Backend) Splits(entry int) bool {
	return len(b.Split) > 0 && (!b.HasRouteSplit() || entry >= 0 && b.Routes[entry].Split)
}

// SplitWeights has the percentage of each pool of a split, including its owner. Pools at zero are omitted.
type SplitWeights map[string]int

func (w SplitWeights) String() string {
	var parts []string
	for pool, weight := range lists.ByKey(w) {
		parts = append(parts, fmt.Sprintf("%s %d%%", pool, weight))
	}
	return strings.Join(parts, ", ")
}

// WeightsOf returns the weights that a pool's targets declare.
func WeightsOf(owner string, targets []SplitTarget) SplitWeights {
	w := SplitWeights{owner: 100}
	for _, t := range targets {
		w[t.Pool] += t.Weight
		w[owner] -= t.Weight
	}
	maps.DeleteFunc(w, func(_ string, weight int) bool { return weight <= 0 })
	return w
}

// Shift is the latest run-time change of a split's weights. It overrides those in Backend.Split.
type Shift struct {
	Started time.Time `json:"started"`
	// Weights are in effect, and a rollback restores Previous.
	Weights  SplitWeights `json:"weights"`
	Previous SplitWeights `json:"previous"`
	// Steps have not passed their analysis yet. The first is in effect.
	Steps []SplitWeights `json:"steps,omitempty"`
	// Candidate is the pool that is compared with the others, according to Policy.
	Candidate string `json:"candidate,omitempty"`
	Policy    Canary `json:"policy,omitzero"`
	// RollbackReason is empty unless the shift failed or was rolled back.
	RollbackReason string `json:"rollback_reason,omitempty"`
	// IsHeld means that Weights stay in effect only until the pools of Backend.Split can serve the declared ones.
	IsHeld bool `json:"held,omitempty"`
	// IsUnverified means that the last step passed although neither clients nor declared checks showed that it works.
	IsUnverified bool `json:"unverified,omitempty"`
	// Before is what a step at 100% is compared with. It is zero if nothing is known.
	Before ShiftBaseline `json:"before,omitzero"`
	// Result is what the last step that passed rests on.
	Result *GuardResult `json:"result,omitempty"`
}

// ShiftBaseline is what the clients of a shift's previous pools got before it, or during its last step that left them some.
type ShiftBaseline struct {
	Requests int64 `json:"requests,omitempty"`
	Failures int64 `json:"failures,omitempty"`
	// Abandoned is how many of the Requests had clients that gave up after a wait.
	Abandoned int64 `json:"abandoned,omitempty"`
	// Open is the most requests that awaited their responses together.
	Open int64 `json:"open,omitempty"`
}

// IsActive reports whether a step is being analyzed. It is false for nil.
func (s *Shift) IsActive() bool { return s != nil && len(s.Steps) > 0 }

// IsRollbackBlocked reports whether the shift failed and kept its weights, because the previous pools could not serve.
func (s *Shift) IsRollbackBlocked() bool {
	return s.RollbackReason != "" && !maps.Equal(s.Weights, s.Previous)
}

// RolledBack returns the shift after a rollback.
func (s *Shift) RolledBack(reason string) *Shift {
	return &Shift{Started: s.Started, Weights: s.Previous, Previous: s.Previous, RollbackReason: reason}
}

// SplitPools returns the pool's name, followed by those of its targets.
func (s *PoolSpec) SplitPools() []string {
	names := []string{s.Name}
	for _, t := range s.Backend.Split {
		names = append(names, t.Pool)
	}
	return names
}

// SplitWeights returns the weights in effect.
func (p *Pool) SplitWeights() SplitWeights {
	if p.Shift != nil {
		return p.Shift.Weights
	}
	return WeightsOf(p.Name, p.Backend.Split)
}

// StableWeights returns the weights in effect, or those before a shift that is still in progress.
func (p *Pool) StableWeights() SplitWeights {
	if p.Shift.IsActive() {
		return p.Shift.Previous
	}
	return p.SplitWeights()
}

// ShiftAfter returns the pool's shift after a change to next. It ends if the declared weights change or a pool that it uses is removed.
func (p *Pool) ShiftAfter(next *PoolSpec) *Shift {
	if p.Shift == nil || !maps.Equal(WeightsOf(p.Name, p.Backend.Split), WeightsOf(p.Name, next.Backend.Split)) {
		return nil
	}
	usesRemoved := func(w SplitWeights) bool {
		return slices.ContainsFunc(p.SplitPools(), func(pool string) bool { return w[pool] > 0 && !slices.Contains(next.SplitPools(), pool) })
	}
	shift := *p.Shift
	if usesRemoved(shift.Weights) || slices.ContainsFunc(shift.Steps, usesRemoved) {
		return nil
	}
	if usesRemoved(shift.Previous) {
		shift.Previous, shift.RollbackReason = shift.Weights, ""
	}
	return &shift
}
