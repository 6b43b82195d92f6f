package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// These suites exist beside the tiers and the parts of the release tests.
const (
	allSuite = "all"
	// raceSuite has the tests with //test:race, and all tests of the packages in which none has it.
	raceSuite = "race"
)

// selection says which tests to run.
type selection struct {
	suite    string
	names    string   // a regular expression
	patterns []string // of packages
}

// selectTests returns at least one test, so that a mistyped name cannot pass.
func (s selection) selectTests(ctx context.Context, dir string) ([]test, error) {
	names, err := regexp.Compile(s.names)
	if err != nil {
		return nil, fmt.Errorf("-run is %q: %w", s.names, err)
	}
	if strings.Contains(s.names, "/") {
		return nil, fmt.Errorf("-run is %q: name a top-level test, without its subtests", s.names)
	}
	if len(s.patterns) == 0 {
		s.patterns = []string{"./..."}
	}

	all, err := findTests(ctx, dir, s.patterns)
	if err != nil {
		return nil, err
	}
	named := filter(all, func(t test) bool { return names.MatchString(t.Test) })
	if len(named) == 0 {
		return nil, fmt.Errorf("no test in %s matches %q", strings.Join(s.patterns, " "), s.names)
	}

	partlyRaced := packagesOf(filter(all, func(t test) bool { return t.isRaced }))
	selected := filter(named, func(t test) bool { return t.isInSuite(s.suite, partlyRaced) })
	if len(selected) == 0 {
		return nil, fmt.Errorf("none of these tests is in the suite %q: %s is in the %s tier", s.suite, named[0].testID, named[0].tier)
	}
	return selected, nil
}

func (t test) isInSuite(suite string, partlyRaced []string) bool {
	switch suite {
	case allSuite:
		return true
	case raceSuite:
		return t.isRaced || !slices.Contains(partlyRaced, t.Package)
	default:
		return suite == string(t.tier) || suite == t.part
	}
}

// packagesOf returns the packages of tests that are in the order of findTests.
func packagesOf(tests []test) (packages []string) {
	for _, t := range tests {
		packages = append(packages, t.Package)
	}
	return slices.Compact(packages)
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}
