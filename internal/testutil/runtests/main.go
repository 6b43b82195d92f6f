// Command runtests runs one tier of the tests for the Makefile, shows their progress and counts the results:
//
//	runtests [-tier core|full] [-race] [PACKAGE...]
//
// Each test declares its tier and its schedule in directives, which directives.go defines. The go command does the running, and takes
// further flags from $GOFLAGS.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"
)

// options are the command's flags and arguments.
type options struct {
	tier     tier
	race     bool
	patterns []string
	dir      string // of the module; empty for the current folder
	cores    int
}

// errFailed ends a run whose report already names the failures.
var errFailed = errors.New("tests failed")

func main() {
	tierName := flag.String("tier", string(core), "the tier to run: core or full")
	race := flag.Bool("race", false, "instead of a tier, run the tests with //test:race, one by one under the race detector")
	flag.Parse()

	o := options{tier: tier(*tierName), race: *race, patterns: flag.Args(), cores: runtime.NumCPU()}

	// An interrupted run still shows the output of its running tests, and its counts.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, o, os.Stdout)
	stop()

	if err == nil {
		return
	}
	if !errors.Is(err, errFailed) {
		fmt.Fprintln(os.Stderr, "runtests:", err)
	}
	os.Exit(1)
}

func run(ctx context.Context, o options, out io.Writer) error {
	if !slices.Contains(tiers, o.tier) {
		return fmt.Errorf("-tier is %q: use one of %q", o.tier, tiers)
	}
	if len(o.patterns) == 0 {
		o.patterns = []string{"./..."}
	}

	all, err := findTests(ctx, o.dir, o.patterns)
	if err != nil {
		return err
	}
	selected := filter(all, o.selects)
	if o.race && len(selected) == 0 {
		return fmt.Errorf("no test in %q has %srace", o.patterns, directivePrefix)
	}

	r := newReport(out, selected)
	stopReminding := r.remindEvery(reminderInterval)
	runStages(ctx, o, planJobs(all, selected), r)
	stopReminding()

	if !r.summarize(o.describeLeft(len(all) - len(selected))) {
		return errFailed
	}
	return nil
}

func (o options) selects(t test) bool {
	if o.race {
		return t.isRaced
	}
	return t.tier == o.tier
}

// describeLeft says where the tests run that were not selected.
func (o options) describeLeft(n int) string {
	switch {
	case o.race:
		return fmt.Sprintf("Without %srace: %s.", directivePrefix, countTests(n))
	case o.tier == core:
		return fmt.Sprintf("Left to the full tier (make test-all): %s.", countTests(n))
	default:
		return fmt.Sprintf("In the core tier (make test): %s.", countTests(n))
	}
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}
