package main

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// event is a line of `go test -json`. Its Test is empty for a package, and has a slash for a subtest.
type event struct {
	testID

	Action  action
	Output  string
	Elapsed float64 // in seconds
}

// action is the kind of an event.
type action string

const (
	actionRun         action = "run"
	actionPause       action = "pause"
	actionContinue    action = "cont"
	actionOutput      action = "output"
	actionBuildOutput action = "build-output"
	actionPass        action = "pass"
	actionFail        action = "fail"
	actionSkip        action = "skip"
)

// slowTest is the duration from which a test that passes gets a line of its own.
const slowTest = 20 * time.Second

// framing matches the lines that `go test -v` puts around a test's own output.
var framing = regexp.MustCompile(`^\s*(=== (RUN|PAUSE|CONT|NAME) |--- (PASS|FAIL|SKIP): )`)

// tracker turns the events of one job into results. It keeps each test's output until the test ends, and shows it only for a failure.
type tracker struct {
	report *report
	// output has an entry for each package, test and subtest that has begun and not ended.
	output map[testID]*strings.Builder
	// failedPackages have a failed test, which explains the failure of the package.
	failedPackages map[string]bool
}

func (r *report) newTracker() *tracker {
	return &tracker{report: r, output: map[testID]*strings.Builder{}, failedPackages: map[string]bool{}}
}

func (t *tracker) handle(e event) {
	switch e.Action {
	case actionBuildOutput:
		t.report.printf("%s", strings.TrimSuffix(e.Output, "\n"))
	case actionRun, actionContinue:
		t.addOutput(e.testID, "")
		t.report.markRunning(e.testID)
	case actionPause:
		t.report.markPaused(e.testID)
	case actionOutput:
		t.addOutput(e.testID, e.Output)
	case actionPass, actionFail, actionSkip:
		if e.Test == "" {
			t.endPackage(e)
		} else {
			t.endTest(e)
		}
	}
}

func (t *tracker) addOutput(id testID, line string) {
	if framing.MatchString(line) {
		return
	}
	if t.output[id] == nil {
		t.output[id] = &strings.Builder{}
	}
	t.output[id].WriteString(line)
}

// takeOutput returns what a test or package has printed, and forgets it.
func (t *tracker) takeOutput(id testID) string {
	t.addOutput(id, "")
	text := t.output[id].String()
	delete(t.output, id)
	return strings.TrimRight(text, "\n")
}

func (t *tracker) endTest(e event) {
	output := t.takeOutput(e.testID)
	t.report.setResult(e.testID, e.Action)

	switch isSlow := e.duration() >= slowTest; {
	case e.Action == actionFail:
		t.failedPackages[e.Package] = true
		t.report.printf("--- FAIL: %s (%s)\n%s", e.testID, e.duration(), output)
	case e.Action == actionSkip:
		lastLine := output[strings.LastIndex(output, "\n")+1:]
		t.report.addSkip(e.testID, strings.TrimSpace(lastLine))
	case isSlow && !e.isSubtest():
		t.report.printProgress(fmt.Sprintf("ok    %s (%s)", e.testID, e.duration()))
	}
}

func (t *tracker) endPackage(e event) {
	// A panic or a timeout ends the package in the middle of its tests.
	for id := range t.output {
		if id.Package == e.Package && id.Test != "" {
			t.endInterruptedTest(id)
		}
	}

	output := t.takeOutput(e.testID)
	if e.Action != actionFail {
		took := e.duration().String()
		if strings.Contains(output, "(cached)") {
			took = "cached"
		}
		t.report.printProgress(fmt.Sprintf("ok    %s (%s)", e.testID, took))
		return
	}

	t.report.printf("%s", output)
	if !t.failedPackages[e.Package] {
		t.report.addError(e.testID.String() + " failed outside its tests")
	}
}

// endInterruptedTest shows what a test without a result has printed. A test that only waited for its turn has printed nothing.
func (t *tracker) endInterruptedTest(id testID) {
	t.report.markPaused(id)
	if output := t.takeOutput(id); output != "" {
		t.report.printf("--- FAIL: %s (did not finish)\n%s", id, output)
	}
}

func (e event) duration() time.Duration {
	return time.Duration(e.Elapsed * float64(time.Second)).Round(100 * time.Millisecond)
}

func (id testID) isSubtest() bool { return strings.Contains(id.Test, "/") }

// String returns the package's folder and the test's name.
func (id testID) String() string {
	return strings.TrimSpace(strings.TrimPrefix(id.Package, "github.com/doproxy/doproxy/") + " " + id.Test)
}
