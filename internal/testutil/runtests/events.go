package main

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// event is a line of test2json's output. Its Test is empty for a package, and has a slash for a subtest.
type event struct {
	testID

	Action action
	Output string
	// Key and Value are those of an attribute.
	Key, Value string
	Elapsed    float64 // in seconds
}

// action is the kind of an event.
type action string

const (
	actionRun       action = "run"
	actionPause     action = "pause"
	actionContinue  action = "cont"
	actionOutput    action = "output"
	actionAttribute action = "attr"
	actionPass      action = "pass"
	actionFail      action = "fail"
	actionSkip      action = "skip"
)

// slowTest is the duration from which a test that passes gets a line of its own.
const slowTest = 20 * time.Second

// framing matches the lines that `go test -v` puts around a test's own output. Its last group is the test's name.
var framing = regexp.MustCompile(`^\s*(?:=== (?:RUN|PAUSE|CONT|NAME|ATTR) +|--- (?:PASS|FAIL|SKIP): )(\S+)`)

// finalOutput matches what a data race, a panic or a counterexample to a property prints, also in the log of another process.
var finalOutput = regexp.MustCompile(`DATA RACE|race detected|\bpanic(ked)?\b|fatal error:|\[rapid\] (failed|flaky)`)

// requestError matches a test's message about a single request, which passes through no client that would call rerun.Forbid: an error
// of net/http, a cut response or the status of a server error.
var requestError = regexp.MustCompile(`(?m)^ +\w+\.go:\d+:.*` +
	`(\b(Get|Head|Post|Put) "https?://|[ "{(\[]50[0234]\b|unexpected EOF|reset by peer)`)

// tracker turns the events of one job into results. It keeps each test's output until the test ends, and shows it only for a failure.
type tracker struct {
	report *report
	pkg    testID
	began  time.Time
	// output has the lines of the package, and of the tests and subtests that have not ended.
	output map[testID][]string
	// running has the tests and subtests that have begun, and neither ended nor paused to wait for their turn, with the time since
	// which they run.
	running map[testID]time.Time
	// runs has what is known of the top-level tests that have not ended.
	runs map[testID]*result
	// ended counts the top-level tests by their status.
	ended map[status]int
}

func (r *report) newTracker(pkg string) *tracker {
	return &tracker{
		report: r, pkg: testID{Package: pkg}, began: time.Now(),
		output: map[testID][]string{}, running: map[testID]time.Time{}, runs: map[testID]*result{}, ended: map[status]int{},
	}
}

func (t *tracker) handle(e event) {
	e.Package = t.pkg.Package

	switch e.Action {
	case actionRun, actionContinue:
		t.running[e.testID] = time.Now()
		t.report.markRunning(e.testID)
	case actionPause:
		delete(t.running, e.testID)
		t.report.markPaused(e.testID)
	case actionAttribute:
		if e.Key == rerun.Attribute {
			t.runOf(e.testID).NoRerun = e.Value
		}
	case actionOutput:
		if !e.isFraming() {
			t.output[e.testID] = append(t.output[e.testID], e.Output)
		}
	case actionPass, actionFail, actionSkip:
		if e.Test != "" { // The package's result is its exit status.
			t.endTest(e)
		}
	}
}

// runOf returns the current run of a test, or of a subtest's top-level test.
func (t *tracker) runOf(id testID) *result {
	if t.runs[id.root()] == nil {
		t.runs[id.root()] = &result{testID: id.root(), Status: statusPassed}
	}
	return t.runs[id.root()]
}

// takeOutput returns what a test or package has printed, and forgets it.
func (t *tracker) takeOutput(id testID) string {
	text := strings.Join(t.output[id], "")
	delete(t.output, id)
	return strings.TrimRight(text, "\n")
}

func (t *tracker) endTest(e event) {
	run := t.runOf(e.testID)
	run.Seconds = max(run.Seconds, e.Elapsed) // Go's time for a test leaves out its parallel subtests.
	delete(t.running, e.testID)

	switch e.Action {
	case actionFail:
		t.failTest(e.testID, fmt.Sprintf("%.1fs", e.Elapsed))
	case actionSkip:
		output := t.takeOutput(e.testID)
		lastLine := output[strings.LastIndex(output, "\n")+1:]
		t.report.addSkip(e.testID, strings.TrimSpace(lastLine))
	default:
		t.keepDirectOutput(t.takeOutput(e.testID))
	}
	if e.isSubtest() {
		return
	}

	if e.Action == actionSkip {
		run.Status = statusSkipped
	}
	t.endRun(run)

	took := time.Duration(run.Seconds) * time.Second
	if run.Status == statusPassed && took >= slowTest {
		t.report.printProgress(fmt.Sprintf("ok    %s (%s)", e.testID, took))
	}
}

func (t *tracker) failTest(id testID, remark string) {
	output := t.takeOutput(id)
	text := fmt.Sprintf("--- FAIL: %s (%s)\n%s\n", id, remark, output)
	t.report.printf("%s", text)

	run := t.runOf(id)
	run.Status = statusFailed
	run.Output += text
	run.failed = append(run.failed, id)
	if requestError.MatchString(output) {
		run.NoRerun = string(rerun.FailedRequest)
	}
	if sign := finalOutput.FindString(output); sign != "" {
		run.NoRerun = fmt.Sprintf("the output has %q", sign)
	}
}

func (t *tracker) endRun(run *result) {
	delete(t.runs, run.testID)
	t.ended[run.Status]++
	t.report.addRun(*run)
}

// keepDirectOutput moves what a passed test wrote without t.Log, which indents, to its package. The go command attributes such lines to
// whichever parallel test spoke last, so they may explain the failure of another.
func (t *tracker) keepDirectOutput(output string) {
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "    ") {
			t.output[t.pkg] = append(t.output[t.pkg], strings.TrimSuffix(line, "\n")+"\n")
		}
	}
}

// endJob takes the error with which the test binary ended.
func (t *tracker) endJob(err error) {
	t.endInterruptedTests()

	texts := []string{t.takeOutput(t.pkg)}
	for id := range t.output { // written after a test had ended
		texts = append(texts, t.takeOutput(id))
	}
	output := strings.Join(texts, "\n")

	if err == nil && len(t.ended) > 0 {
		t.report.printProgress(fmt.Sprintf("ok    %s (%s)", t.pkg, time.Since(t.began).Round(100*time.Millisecond)))
		return
	}
	t.report.printf("%s", output) // If TestMain exited early, it may have said why.

	if err != nil && !t.isExplainedByTests(err, output) {
		t.report.failPackage(t.pkg.Package, "it failed outside its tests: "+err.Error())
	}
}

// isExplainedByTests reports whether the binary ended as it does when tests have failed, and nothing else is wrong.
func (t *tracker) isExplainedByTests(err error, output string) bool {
	if t.ended[statusFailed] == 0 || finalOutput.MatchString(output) {
		return false
	}
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	return hasExited && exit.ExitCode() == 1
}

// endInterruptedTests fails the tests that were running when a panic, a timeout or a signal ended their package.
func (t *tracker) endInterruptedTests() {
	for id, began := range t.running {
		run := t.runOf(id)
		run.NoRerun = "the process ended"
		run.Seconds = max(run.Seconds, since(began).Seconds())
		t.failTest(id, "interrupted")
	}
	for _, run := range t.runs {
		if run.Status == statusFailed {
			t.endRun(run)
		}
	}
}

// isFraming reports whether the output is the go command's own line about this test. A test may also quote such lines.
func (e event) isFraming() bool {
	match := framing.FindStringSubmatch(e.Output)
	return match != nil && match[1] == e.Test
}

func (id testID) isSubtest() bool { return strings.Contains(id.Test, "/") }

// root returns the top-level test of a subtest, and a top-level test itself.
func (id testID) root() testID {
	id.Test, _, _ = strings.Cut(id.Test, "/")
	return id
}

// String returns the package's folder and the test's name.
func (id testID) String() string {
	return strings.TrimSpace(strings.TrimPrefix(id.Package, "github.com/doproxy/doproxy/") + " " + id.Test)
}
