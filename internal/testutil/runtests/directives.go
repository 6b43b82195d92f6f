package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"time"
)

// directivePrefix starts a line of a doc comment that declares how tests run. Above a test function, a directive applies to that test.
// Above the package clause of a test file, it sets the default for the whole package. A reason in parentheses may follow:
//
//	//test:tier full (whole machines)
//	//test:schedule alone
//	//test:part runbooks
//	//test:race
//	//test:overlap
const directivePrefix = "//test:"

// directiveLike matches directives, and those that a space after the slashes would turn into ordinary comments.
var directiveLike = regexp.MustCompile(`^(//test:|// test:(tier|part|schedule|race|overlap)\b)`)

// tier says which make target runs a test.
type tier string

const (
	// core is the default. Its tests are quick, and need no whole machines, browser, old release or root.
	core tier = "core"
	// full has the other tests that every change must pass.
	full tier = "full"
	// release has the tests that run only in their part of `make test-release`.
	release tier = "release"
)

var tiers = []tier{core, full, release}

// timeout limits the time of one package, so that a hung test ends with its stack traces. It is generous, because background tests
// get little CPU time on a busy machine.
func (t tier) timeout() time.Duration {
	switch t {
	case core:
		return 20 * time.Minute
	case full:
		return 40 * time.Minute
	default:
		return time.Hour
	}
}

// schedule says what may run beside a test.
type schedule string

const (
	// normal is the default: the test tolerates a busy machine.
	normal schedule = "normal"
	// compiling tests run the compiler, so they end before the first test in real time starts.
	compiling schedule = "compiling"
	// idle tests mostly wait, so they run beside the normal ones without taking their turns.
	idle schedule = "idle"
	// quiet tests have leases or health checks of a second or two, so they start when the normal and idle ones have ended.
	quiet schedule = "quiet"
	// alone tests run after all others, one package at a time. They overlap only if they call t.Parallel.
	alone schedule = "alone"
	// background tests only compute, as in simulated time, so they get the CPU time that the others leave.
	background schedule = "background"
)

var schedules = []schedule{normal, compiling, idle, quiet, alone, background}

// traits are what directives declare.
type traits struct {
	tier     tier
	schedule schedule
	// part names the part of `make test-release` that runs the test. A test of another tier runs there again, with its whole matrix.
	part string
	// isRaced selects a test for the race detector in a package that does not run under it as a whole.
	isRaced bool
	// overlapsMore lets more parallel tests of a package run concurrently, because they wait most of the time.
	overlapsMore bool
}

var defaultTraits = traits{tier: core, schedule: normal}

// applyComment applies the directives of a doc comment, which may be nil.
func (t *traits) applyComment(files *token.FileSet, doc *ast.CommentGroup) error {
	for _, line := range directivesIn(doc) {
		if err := t.apply(line.Text); err != nil {
			return fmt.Errorf("%s: %w", files.Position(line.Pos()), err)
		}
	}
	if t.tier == release && t.part == "" {
		return fmt.Errorf("%s: nothing runs a test of the release tier without a part: add %spart NAME",
			files.Position(doc.Pos()), directivePrefix)
	}
	return nil
}

func (t *traits) apply(line string) error {
	directive, hasPrefix := strings.CutPrefix(line, directivePrefix)
	if !hasPrefix {
		return fmt.Errorf("%q is an ordinary comment: remove the space after the slashes", line)
	}
	directive, _, _ = strings.Cut(directive, " (")
	name, value, _ := strings.Cut(directive, " ")

	switch name {
	case "tier":
		return setOneOf(&t.tier, name, tier(value), tiers)
	case "schedule":
		return setOneOf(&t.schedule, name, schedule(value), schedules)
	case "part":
		if value == "" {
			return errors.New(directivePrefix + "part needs the name of a part in test/release.mk")
		}
		t.part = value
		return nil
	case "race":
		return setFlag(&t.isRaced, name, value)
	case "overlap":
		return setFlag(&t.overlapsMore, name, value)
	default:
		return fmt.Errorf("%s%s is unknown: use tier, part, schedule, race or overlap", directivePrefix, name)
	}
}

func setFlag(field *bool, name, value string) error {
	if value != "" {
		return fmt.Errorf("%s%s takes no value: put a reason in parentheses", directivePrefix, name)
	}
	*field = true
	return nil
}

func setOneOf[T ~string](field *T, name string, value T, allowed []T) error {
	if !slices.Contains(allowed, value) {
		return fmt.Errorf("%s%s is %q: use one of %q", directivePrefix, name, value, allowed)
	}
	*field = value
	return nil
}

func directivesIn(comment *ast.CommentGroup) []*ast.Comment {
	if comment == nil {
		return nil
	}
	return filter(comment.List, func(line *ast.Comment) bool { return directiveLike.MatchString(line.Text) })
}
