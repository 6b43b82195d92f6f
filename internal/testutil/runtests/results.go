package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// status is the verdict on a test after all of its runs.
type status string

const (
	statusNotRun  status = "not run"
	statusPassed  status = "passed"
	statusSkipped status = "skipped"
	statusFailed  status = "failed"
	// statusFlaky is that of a test that failed, and then passed alone.
	statusFlaky status = "flaky"
)

// result is a line of the results file. It describes a top-level test with its subtests.
type result struct {
	testID

	Status   status  `json:"status"`
	Seconds  float64 `json:"seconds"` // of the first run, or of its longest subtest
	Runs     int     `json:"runs"`
	Failures int     `json:"failures"`
	Output   string  `json:"output,omitempty"`   // of the first failure
	NoRerun  string  `json:"no_rerun,omitempty"` // why that failure is final

	failed []testID // the test and the subtests that failed
}

// add counts another run of the test. The first failure outweighs all other runs.
func (total *result) add(run result) {
	if total.Runs == 0 {
		total.Seconds = run.Seconds
	}
	total.Runs++

	if total.Failures == 0 {
		total.Status = run.Status
	}
	if run.Status != statusFailed {
		return
	}

	total.Failures++
	if total.Failures == 1 {
		total.Output = run.Output
		total.NoRerun = run.NoRerun
		total.failed = run.failed
	}
}

// testsWith returns the tests with a status. Like the other methods in this file, it must not be called while a job runs.
func (r *report) testsWith(s status) []test {
	return filter(r.planned, func(t test) bool { return r.results[t.testID].Status == s })
}

// failSkips fails the required tests that skipped, or whose subtests did.
func (r *report) failSkips(isRequired func(test) bool) {
	for id, reason := range r.skips {
		if slices.ContainsFunc(r.planned, func(t test) bool { return t.testID == id.root() && isRequired(t) }) {
			total := r.results[id.root()]
			total.Status = statusFailed
			total.NoRerun = "something that must run was skipped: " + reason
		}
	}
}

func (r *report) writeResults(file string) error {
	var lines bytes.Buffer
	for _, t := range r.planned {
		if err := json.NewEncoder(&lines).Encode(r.results[t.testID]); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil { //nolint:gosec // the user who ran sudo reads it
		return err
	}
	return os.WriteFile(file, lines.Bytes(), 0o644) //nolint:gosec // as above
}

// summarize prints the skipped, flaky and failed tests and the counts, and reports whether the run passed.
func (r *report) summarize(resultsFile string) bool {
	r.printList("Skipped", r.describeSkips())

	var flakes []string
	for _, t := range r.testsWith(statusFlaky) {
		r.printf("\nThe first output of the flaky test %s:\n%s", t.testID, r.results[t.testID].Output)
		flakes = append(flakes, fmt.Sprintf("%s: find the cause with make deflake PACKAGES=./%s RUN=%s",
			t.testID, testID{Package: t.Package}, t.Test))
	}
	r.printList("Flaky", flakes)
	r.printList("Failed", r.describeFailures())

	passed := len(r.testsWith(statusPassed)) + len(flakes)
	failed := len(r.testsWith(statusFailed)) + len(r.testsWith(statusNotRun)) + len(r.packageFailures)
	r.printf("\nFinished in %s. Each test's result and time are in %s.", since(r.began), resultsFile)
	r.printf("%d passed, %d failed, %d skipped", passed, failed, len(r.testsWith(statusSkipped)))
	return failed == 0
}

// sourcePosition matches what the testing package puts before a message.
var sourcePosition = regexp.MustCompile(`^\w+\.go:\d+: `)

// describeSkips returns a line for each reason.
func (r *report) describeSkips() (lines []string) {
	byReason := map[string][]string{}
	for id, message := range r.skips {
		reason := sourcePosition.ReplaceAllString(message, "")
		byReason[reason] = append(byReason[reason], id.String())
	}

	for reason, names := range byReason {
		line := slices.Min(names)
		if len(names) > 1 {
			line += fmt.Sprintf(" and %d more", len(names)-1)
		}
		lines = append(lines, line+": "+reason)
	}
	return lines
}

func (r *report) describeFailures() []string {
	lines := slices.Collect(maps.Values(r.packageFailures))
	for _, t := range r.testsWith(statusFailed) {
		line := t.String()
		if total := r.results[t.testID]; total.Runs > 1 && total.Failures > 0 {
			line += fmt.Sprintf(": %d of %d runs failed", total.Failures, total.Runs)
		}
		lines = append(lines, line)
	}

	for _, j := range planJobs(r.testsWith(statusNotRun)) {
		lines = append(lines, fmt.Sprintf("%s: %s did not run", testID{Package: j.pkg}, countTests(len(j.tests))))
	}
	return lines
}

func (r *report) printList(title string, lines []string) {
	if len(lines) > 0 {
		r.printf("\n%s:\n  %s", title, strings.Join(slices.Sorted(slices.Values(lines)), "\n  "))
	}
}
