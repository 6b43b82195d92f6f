// Command runtests runs a suite of tests for the Makefile, shows their progress and records the results:
//
//	runtests [FLAG...] [PACKAGE...]
//
// Each test declares its suites and its schedule in directives, which directives.go defines. All tests are compiled and linked before
// the first one starts.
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
	"strings"
	"syscall"
)

// options are the command's flags and arguments.
type options struct {
	selection

	isRelease   bool
	race        bool
	deflakeRuns int
	testFlags   []string
	resultsFile string
	dir         string // of the module; empty for the current folder
	cores       int
}

// errFailed ends a run whose report already names the failures.
var errFailed = errors.New("tests failed")

func main() {
	// An interrupted run still shows the output of its running tests, and its counts.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, parseFlags(), os.Stdout)
	stop()

	if err == nil {
		return
	}
	if !errors.Is(err, errFailed) {
		fmt.Fprintln(os.Stderr, "runtests:", err)
	}
	os.Exit(1)
}

func parseFlags() options {
	o := options{cores: runtime.NumCPU()}
	flag.StringVar(&o.suite, "suite", string(core), "the tests to run: core, full, race, all, or a part of the release tests")
	flag.StringVar(&o.names, "run", "", "run only the top-level tests that match this regular expression")
	flag.BoolVar(&o.isRelease, "release", false, "run whole matrices in place of samples")
	flag.BoolVar(&o.race, "race", false, "use the race detector")
	flag.Func("deflake", "run each test this many times while all cores are busy", o.setDeflakeRuns)
	flag.StringVar(&o.resultsFile, "results", "bin/results/test.jsonl", "the file for each test's result and time")
	testFlags := flag.String("flags", "", "further flags for the test binaries, separated by spaces")
	flag.Parse()

	o.testFlags = strings.Fields(*testFlags)
	o.patterns = flag.Args()
	return o
}

// tier returns the tier whose rules apply to the tests of this run.
func (o options) tier() tier {
	switch {
	case o.isRelease:
		return release
	case o.suite == string(core):
		return core
	default:
		return full
	}
}

func run(ctx context.Context, o options, out io.Writer) error {
	_ = os.Truncate(o.resultsFile, 0) // Earlier results must not outlast a run that fails to start.

	tests, err := o.selectTests(ctx, o.dir)
	if err != nil {
		return err
	}

	folder, err := os.MkdirTemp("", "runtests")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)

	fmt.Fprintf(out, "Compiling %s\n", countTests(len(tests)))
	rn, err := compile(ctx, o, packagesOf(tests), folder)
	if err != nil {
		return err
	}

	r := newReport(out, tests)
	if o.deflakeRuns > 0 {
		rn.deflake(ctx, r)
		r.failSkips(func(test) bool { return true })
	} else {
		rn.runStages(ctx, planJobs(tests), r)
		r.failSkips(func(t test) bool { return t.part == o.suite }) // Nothing else would run it.
		rn.rerunFailures(ctx, r)
	}

	writeErr := r.writeResults(o.resultsFile)
	hasPassed := r.summarize(o.resultsFile)
	if writeErr != nil {
		return fmt.Errorf("write the results: %w", writeErr)
	}
	if !hasPassed {
		return errFailed
	}
	return ctx.Err()
}
