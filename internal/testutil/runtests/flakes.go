package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
)

const (
	// maxReruns is the most tests that one run repeats. More failures than that probably have a common cause.
	maxReruns = 3
	// requiredPasses is how often a failed test must then pass to count as flaky.
	requiredPasses = 3
)

// rerunFailures runs each failed test alone, and marks it as flaky if it passes every time. It stops once the run cannot pass.
func (rn *runner) rerunFailures(ctx context.Context, r *report) {
	failed := r.testsWith(statusFailed)
	if len(failed) == 0 || ctx.Err() != nil {
		return
	}
	if err := r.checkRerunnable(failed); err != nil {
		r.printf("\nNo test is rerun: %v.", err)
		return
	}

	for _, t := range failed {
		if !rn.rerunAlone(ctx, t, r) {
			return
		}
		r.results[t.testID].Status = statusFlaky
	}
}

// checkRerunnable returns the reason for which the failures are final, or nil.
func (r *report) checkRerunnable(failed []test) error {
	for _, t := range failed {
		if reason := r.results[t.testID].NoRerun; reason != "" {
			return fmt.Errorf("in %s, %s", t.testID, reason)
		}
		if t.schedule == background || t.isSimulated {
			return fmt.Errorf("%s only computes or uses simulated time, so load cannot explain its failure", t.testID)
		}
	}
	if len(r.packageFailures) > 0 || len(r.testsWith(statusNotRun)) > 0 {
		return errors.New("a package failed as a whole")
	}
	if len(failed) > maxReruns {
		return fmt.Errorf("%d tests failed, and the limit is %d", len(failed), maxReruns)
	}
	return nil
}

// rerunAlone reports whether a test passes often enough, each time in a new process.
func (rn *runner) rerunAlone(ctx context.Context, t test, r *report) bool {
	first := r.results[t.testID]
	for i := range requiredPasses {
		r.printf("\nRerun %d of %d: %s", i+1, requiredPasses, t.testID)
		again := newReport(r.out, []test{t})
		rn.runStages(ctx, planJobs(again.planned), again)

		first.Runs++
		if !again.hasPassedInPlaceOf(first) {
			first.Failures++
			return false
		}
	}
	return true
}

// hasPassedInPlaceOf reports whether a rerun has passed. A subtest that failed at first must not skip now.
func (r *report) hasPassedInPlaceOf(first *result) bool {
	for id := range r.skips {
		if slices.Contains(first.failed, id) {
			return false
		}
	}
	return r.results[first.testID].Status == statusPassed && len(r.packageFailures) == 0
}

func (o *options) setDeflakeRuns(value string) error {
	runs, err := strconv.Atoi(value)
	if err != nil || runs < 1 {
		return errors.New("use a count of 1 or more")
	}
	o.deflakeRuns = runs
	return nil
}

// deflake repeats the tests beside a busy thread for each core. The repetitions overlap as far as their schedules allow.
func (rn *runner) deflake(ctx context.Context, r *report) {
	jobs := planJobs(r.planned)
	for i, j := range jobs {
		if j.schedule == background { // It would yield to the load.
			jobs[i].schedule = normal
		}
	}

	var load sync.WaitGroup
	loaded, endLoad := context.WithCancel(ctx)
	for range rn.cores {
		load.Go(func() {
			for loaded.Err() == nil {
				continue
			}
		})
	}

	r.printf("Repeating each test %d times beside %d busy threads", rn.deflakeRuns, rn.cores)
	rn.runStages(ctx, slices.Repeat(jobs, rn.deflakeRuns), r)
	endLoad()
	load.Wait()
}
