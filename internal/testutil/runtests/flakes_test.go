package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// attemptSource gives a module's tests the number of their run, counted across processes.
const attemptSource = `
func attempt(t *testing.T) int {
	n := 1
	for os.Mkdir(fmt.Sprintf("../%x-%d", t.Name(), n), 0o700) != nil {
		n++
	}
	return n
}
`

// failingOnce returns the source of a test that runs a statement only in its first run.
func failingOnce(name, statement string) string {
	return fmt.Sprintf("func %s(t *testing.T) { if attempt(t) == 1 { %s } }\n", name, statement)
}

func flakyTests(n int) (source string) {
	for i := range n {
		source += failingOnce(fmt.Sprint("Test", i), `t.Error("too slow")`)
	}
	return source
}

func (m module) wantResults(want ...string) {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.dir, "results"))
	if err != nil {
		m.t.Fatal(err)
	}

	var got []string
	for line := range strings.Lines(string(text)) {
		var r result
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			m.t.Fatal(err)
		}
		got = append(got, fmt.Sprintf("%s %s %d/%d", r.Test, r.Status, r.Failures, r.Runs))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		m.t.Errorf("the results, with failures/runs (-want +got):\n%s", diff)
	}
}

//test:tier full (slow)
func TestFlakesPassAndAreListed(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": attemptSource + flakyTests(3) + `func TestSound(t *testing.T) { record(t) }`})

	_, summary, _ := strings.Cut(m.mustRun(core), "The first output of the flaky test m/p Test0")
	wantText(t, summary, "too slow", "Flaky:\n  m/p Test0: find the cause with make deflake", "4 passed, 0 failed")
	m.wantResults("Test0 flaky 1/4", "Test1 flaky 1/4", "Test2 flaky 1/4", "TestSound passed 0/1")
	if got := len(m.ran()); got != 1 {
		t.Errorf("got %d runs of the sound test, want 1", got)
	}
}

//test:tier full (slow)
func TestFailuresThatAreNoFlakes(t *testing.T) {
	t.Parallel()
	forbidding := fmt.Sprintf(`t.Run("b", func(t *testing.T) { t.Attr(%q, %q) }); t.Fail()`, rerun.Attribute, rerun.FailedRequest)

	for name, c := range map[string]struct{ source, want string }{
		"four tests":         {flakyTests(4), "4 tests failed, and the limit is 3"},
		"a failed request":   {failingOnce("TestA", forbidding), "No test is rerun: in m/p TestA, a client's request failed"},
		"a status of 503":    {failingOnce("TestA", `t.Error("got 503, want 200")`), "a client's request failed"},
		"a cut response":     {failingOnce("TestA", `t.Error("read the body: unexpected EOF")`), "a client's request failed"},
		"a panic":            {failingOnce("TestA", `panic("nil")`), "No test is rerun"},
		"an exit":            {failingOnce("TestA", `os.Exit(1)`), "the process ended"},
		"a race in an agent": {failingOnce("TestA", `t.Error("its log:\nWARNING: DATA RACE")`), `the output has "DATA RACE"`},
		"a counterexample":   {failingOnce("TestA", `t.Error("[rapid] failed after 3 tests")`), "No test is rerun"},
		"simulated time":     {"//test:schedule background\n" + flakyTests(1), "load cannot explain"},
		"a race in another test's output": {
			flakyTests(1) + `func TestB(t *testing.T) { fmt.Println("WARNING: DATA RACE") }`, "a package failed as a whole",
		},
		"the last rerun fails": {`func TestA(t *testing.T) { if attempt(t)%3 == 1 { t.Fail() } }`, "2 of 4 runs failed"},
		"the rerun skips": {
			`func TestA(t *testing.T) { t.Run("b", func(t *testing.T) { if attempt(t) > 1 { t.SkipNow() }; t.Fail() }) }`, "2 of 2 runs failed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := newModule(t, map[string]string{"p": attemptSource + c.source}).run(core)
			if !errors.Is(err, errFailed) {
				t.Errorf("got error %v, want %v", err, errFailed)
			}
			wantText(t, out, c.want)
		})
	}
}

//test:tier full (slow)
//test:race
func TestDeflakeCountsEveryFailure(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": attemptSource + flakyTests(2)})

	out, err := m.runWith(options{selection: selection{suite: allSuite, names: "Test1"}, deflakeRuns: 5})
	if !errors.Is(err, errFailed) {
		t.Errorf("got error %v, want %v", err, errFailed)
	}
	wantText(t, out, "m/p Test1: 1 of 5 runs failed")
	m.wantResults("Test1 failed 1/5")
}

//test:tier full (slow)
func TestFailureInSimulatedTimeIsFinal(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": attemptSource})
	m.write("p/bubble_test.go", `package p; import ("testing"; "testing/synctest"); `+
		failingOnce("TestA", `synctest.Test(t, (*testing.T).Fail)`))

	out, _ := m.run(core)
	wantText(t, out, "load cannot explain")
	m.wantResults("TestA failed 1/1")
}

func TestDeflakeRejectsSkips(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": `func TestA(t *testing.T) { t.Skip("no root") }`})

	_, _ = m.runWith(options{selection: selection{suite: allSuite}, deflakeRuns: 2})
	m.wantResults("TestA failed 0/2")
}
