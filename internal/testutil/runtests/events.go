package main

import (
	"fmt"
	"regexp"
	"slices"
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

// framing matches the lines that `go test -v` puts around a test's own output. Its last group is the test's name.
var framing = regexp.MustCompile(`^\s*(?:=== (?:RUN|PAUSE|CONT|NAME) +|--- (?:PASS|FAIL|SKIP): )(\S+)`)

// tracker turns the events of one job into results. It keeps each test's output until the test ends, and shows it only for a failure.
type tracker struct {
	report *report
	// output has the lines of the packages, tests and subtests that have not ended.
	output map[testID][]string
	// running has the tests and subtests that have begun, and neither ended nor paused to wait for their turn.
	running map[testID]bool
}

func (r *report) newTracker() *tracker {
	return &tracker{report: r, output: map[testID][]string{}, running: map[testID]bool{}}
}

func (t *tracker) handle(e event) {
	switch e.Action {
	case actionBuildOutput:
		t.report.printf("%s", e.Output)
	case actionRun, actionContinue:
		t.running[e.testID] = true
		t.report.markRunning(e.testID)
	case actionPause:
		delete(t.running, e.testID)
		t.report.markPaused(e.testID)
	case actionOutput:
		if !e.isFraming() {
			t.output[e.testID] = append(t.output[e.testID], e.Output)
		}
	case actionPass, actionFail, actionSkip:
		if e.Test == "" {
			t.endPackage(e)
		} else {
			t.endTest(e)
		}
	}
}

// takeOutput returns what a test or package has printed, and forgets it.
func (t *tracker) takeOutput(id testID) string {
	text := strings.Join(t.output[id], "")
	delete(t.output, id)
	return strings.TrimRight(text, "\n")
}

func (t *tracker) endTest(e event) {
	output := t.takeOutput(e.testID)
	delete(t.running, e.testID)
	t.report.setResult(e.testID, e.Action)

	switch e.Action {
	case actionFail:
		t.report.printf("--- FAIL: %s (%s)\n%s", e.testID, e.duration(), output)
	case actionSkip:
		lastLine := output[strings.LastIndex(output, "\n")+1:]
		t.report.addSkip(e.testID, strings.TrimSpace(lastLine))
	default:
		t.keepDirectOutput(e.Package, output)
		if e.duration() >= slowTest && !e.isSubtest() {
			t.report.printProgress(fmt.Sprintf("ok    %s (%s)", e.testID, e.duration()))
		}
	}
}

// keepDirectOutput moves what a passed test wrote without t.Log, which indents, to its package. The go command attributes such lines to
// whichever parallel test spoke last, so they may explain the failure of another.
func (t *tracker) keepDirectOutput(pkg, output string) {
	id := testID{Package: pkg}
	for line := range strings.Lines(output) {
		if !strings.HasPrefix(line, "    ") {
			t.output[id] = append(t.output[id], strings.TrimSuffix(line, "\n")+"\n")
		}
	}
}

func (t *tracker) endPackage(e event) {
	t.endInterruptedTests(e.Package)
	output := t.takeOutput(e.testID)

	switch {
	case e.Action == actionFail:
		t.report.printf("%s", output)
		t.report.failPackage(e.Package, "it failed outside its tests")
	case !t.report.hasResults(e.Package): // TestMain exited early, and may have said why.
		t.report.printf("%s", output)
	case strings.Contains(output, "\t(cached)"):
		t.report.printProgress(fmt.Sprintf("ok    %s (cached)", e.testID))
	default:
		t.report.printProgress(fmt.Sprintf("ok    %s (%s)", e.testID, e.duration()))
	}
}

// endInterruptedTests fails the tests that were running when a panic, a timeout or a signal ended their package.
func (t *tracker) endInterruptedTests(packages ...string) {
	for id := range t.running {
		if slices.Contains(packages, id.Package) {
			delete(t.running, id)
			t.report.setResult(id, actionFail)
			t.report.printf("--- FAIL: %s (interrupted)\n%s", id, t.takeOutput(id))
		}
	}
}

// isFraming reports whether the output is the go command's own line about this test. A test may also quote such lines.
func (e event) isFraming() bool {
	match := framing.FindStringSubmatch(e.Output)
	return match != nil && match[1] == e.Test
}

func (e event) duration() time.Duration {
	return time.Duration(e.Elapsed * float64(time.Second)).Round(100 * time.Millisecond)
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
