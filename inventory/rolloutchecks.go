package inventory

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/schema"
)

// RolloutCheck is a GET request that must succeed after a change.
type RolloutCheck struct {
	// Path is the path that a client would request, with an optional query.
	Path string `json:"path" check:"request_path"`
	// Status has the codes that pass, in the form of Backend.HealthStatus.
	Status string `json:"status,omitempty" default:"200-299" check:"status"`
}

// Violations implements schema.Checker.
func (c *RolloutCheck) Violations() []Violation {
	if !statusPattern.MatchString(c.Status) {
		return nil // its tag reports that
	}

	var all violations
	for codes := range strings.SplitSeq(c.Status, ",") {
		first, last, isRange := strings.Cut(codes, "-")
		all.check(!isRange || first <= last, "status", c.Status, "has a range that no status is in: write "+last+"-"+first)
	}
	return all
}

func checkRequestPath(s string) string {
	const longest = 512
	_, err := url.ParseRequestURI(s)
	isPath := err == nil && strings.HasPrefix(s, "/") && !strings.HasPrefix(s, "//")
	needsEscape := func(r rune) bool { return r == '#' || r == '\\' || unicode.IsSpace(r) || !unicode.IsPrint(r) }
	switch {
	case len(s) > longest:
		return fmt.Sprintf("is too long: use at most %d bytes", longest)
	case !isPath, strings.ContainsFunc(s, needsEscape):
		return "must be a path such as /api/orders or /search?q=a%20b: begin with one /, and percent-encode spaces, #, % and backslashes"
	}
	return ""
}

// checks returns the declared checks as they are written. The policy may be nil.
func (r *RolloutPolicy) checks() []RolloutCheck {
	if r == nil || r.Checks == nil {
		return nil
	}
	return *r.Checks
}

// checkDistinctPaths rejects two checks of one path, because results name a check by its path.
func (all *violations) checkDistinctPaths(checks []RolloutCheck) {
	for i, c := range checks {
		first := slices.IndexFunc(checks, func(other RolloutCheck) bool { return other.Path == c.Path })
		all.check(first == i || c.Path == "", fmt.Sprintf("checks[%d].path", i), c.Path,
			fmt.Sprintf("is a duplicate of checks[%d]: remove one, and list every status that passes in the other", first))
	}
}

// RolloutChecks returns the pool's declared checks, which replace the probe that doproxy would guess. Each has a Status.
func (p *Pool) RolloutChecks() (all []RolloutCheck) {
	for _, c := range p.Rollout.checks() {
		all = append(all, schema.WithDefaults(c))
	}
	return all
}

// ChecksSetSince returns the paths of the pool's checks that an earlier version of it lacks, or has with another status. It includes
// those of pending, which an unfinished change has set, if the pool still has them.
func (p *Pool) ChecksSetSince(before *Pool, pending []string) (paths []string) {
	old := before.RolloutChecks()
	for _, c := range p.RolloutChecks() {
		if !slices.Contains(old, c) || slices.Contains(pending, c.Path) {
			paths = append(paths, c.Path)
		}
	}
	return paths
}

var defaultErrorRate = schema.Declared[RolloutPolicy, string]("max_error_rate", "none")

var errorRatePattern = lazyregexp.New(`^[1-9][0-9]?(\.[0-9]{1,2})?%$`)

// MaxErrorRate returns the share of requests that a change to the pool may fail, from 0 to 1. A TCP pool counts connections.
func (p *Pool) MaxErrorRate() float64 {
	text := p.maxErrorRateText()
	if !errorRatePattern.MatchString(text) {
		text = defaultErrorRate
	}
	percent, _ := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64) // the pattern admits only numbers
	return percent / 100
}

func (s *PoolSpec) maxErrorRateText() string {
	if s.Rollout == nil {
		return ""
	}
	return s.Rollout.MaxErrorRate
}

// WithMaxErrorRate fills in the rollout.max_error_rate that a specification omits with that of the stored pool. The default is never
// stored, so that a pool follows it when it changes.
func (s *State) WithMaxErrorRate(spec PoolSpec) PoolSpec {
	stored := s.Pools.Get(spec.Name)
	if stored == nil {
		return spec
	}
	return spec.orErrorRate(stored.maxErrorRateText())
}

// WithDefaultErrorRate returns the specification with the default of rollout.max_error_rate written out.
func (s PoolSpec) WithDefaultErrorRate() PoolSpec { return s.orErrorRate(defaultErrorRate) }

// orErrorRate sets rollout.max_error_rate if it is not set. Workers have none.
func (s PoolSpec) orErrorRate(rate string) PoolSpec {
	if s.Worker || rate == "" || s.maxErrorRateText() != "" {
		return s
	}

	s.Rollout = new(*cmp.Or(s.Rollout, new(RolloutPolicy)))
	s.Rollout.MaxErrorRate = rate
	return s
}
