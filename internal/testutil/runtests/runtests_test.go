//test:schedule compiling
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// module is a Go module whose tests the runner runs with the real go command.
type module struct {
	t   *testing.T
	dir string
}

// newModule writes a package for each source, which follows the imports.
func newModule(t *testing.T, sources map[string]string) module {
	t.Helper()
	m := module{t, t.TempDir()}
	m.write("go.mod", "module m\n\ngo 1.26\n")

	for pkg, source := range sources {
		m.write(pkg+"/source_test.go", `package p

import (
	"fmt"
	"os"
	"testing"
)

func record(t *testing.T) {
	f, _ := os.OpenFile("../ran", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	fmt.Fprintln(f, t.Name(), os.Getenv("DOPROXY_TEST_TIER"))
	f.Close()
}

`+source)
	}
	return m
}

func (m module) write(name, text string) {
	m.t.Helper()
	path := filepath.Join(m.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		m.t.Fatal(err)
	}
}

func (m module) run(tier tier) (string, error) {
	return m.runWith(options{selection: selection{suite: string(tier)}})
}

func (m module) runWith(o options) (string, error) {
	o.dir = m.dir
	o.cores = 2
	o.resultsFile = filepath.Join(m.dir, "results")

	var out strings.Builder
	err := run(m.t.Context(), o, &out)
	return out.String(), err
}

func (m module) mustRun(tier tier) string {
	m.t.Helper()
	out, err := m.run(tier)
	if err != nil {
		m.t.Fatalf("the %s tier: %v\n%s", tier, err, out)
	}
	return out
}

// ran returns the tests that have called record, in order, each with the tier that it saw.
func (m module) ran() []string {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.dir, "ran"))
	if err != nil {
		m.t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

func wantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant it to contain %q", got, want)
		}
	}
}

func TestTiersRunEachTestOnce(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{
		"mixed": `
func TestSame(t *testing.T) { record(t) }

// TestSameAndSlow has another test's name as its prefix.
//
//test:tier full (it is slow)
func TestSameAndSlow(t *testing.T) { record(t) }

func TestSkips(t *testing.T) { t.Skip("no IPv6") }

func Testify() {}

func Example() {
	fmt.Println("hello")
	// Output: hello
}

func Example_compiled() {}
`,
		"slow": `
func TestSame(t *testing.T) { record(t) }

//test:tier core
func TestSample(t *testing.T) { record(t) }
`,
	})
	m.write("slow/zzz_test.go", "//test:tier full\n//test:schedule background\npackage p\n")

	wantText(t, m.mustRun(core), "m/mixed TestSkips: no IPv6", "\n3 passed, 0 failed, 1 skipped\n")
	wantText(t, m.mustRun(full), "\n2 passed, 0 failed, 0 skipped\n")

	want := []string{"TestSame core", "TestSame full", "TestSameAndSlow full", "TestSample core"}
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(m.ran()))); diff != "" {
		t.Errorf("the tests that ran (-want +got):\n%s", diff)
	}
}

//test:tier full (slow)
func TestBackgroundTestsYieldToOtherSessions(t *testing.T) {
	t.Parallel()
	before, err := os.ReadFile("/proc/self/autogroup")
	if err != nil {
		t.Skipf("this kernel does not divide CPU time among sessions: %v", err)
	}
	m := newModule(t, map[string]string{"p": `
//test:schedule background
func TestComputes(t *testing.T) {
	group, _ := os.ReadFile("/proc/self/autogroup")
	os.WriteFile("../ran", group, 0o600)
}
`})
	m.mustRun(core)

	wantText(t, m.ran()[0], " nice "+backgroundNiceness)
	if after, _ := os.ReadFile("/proc/self/autogroup"); string(after) != string(before) {
		t.Errorf("the runner's own session: got %q, want %q", after, before)
	}
}

func TestQuietTestsWaitForTheOthers(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": `
//test:schedule alone
func TestAlone(t *testing.T) { record(t) }

//test:schedule quiet
func TestQuiet(t *testing.T) { record(t); os.Mkdir("../quiet", 0o700) }

//test:schedule background
func TestOutlastsQuiet(t *testing.T) {
	for os.Remove("../quiet") != nil {
	}
	record(t)
}

func TestNormal(t *testing.T) { record(t) }

//test:schedule compiling
func TestCompiles(t *testing.T) { record(t) }
`})
	m.mustRun(core)

	want := []string{"TestCompiles core", "TestNormal core", "TestQuiet core", "TestOutlastsQuiet core", "TestAlone core"}
	if diff := cmp.Diff(want, m.ran()); diff != "" {
		t.Errorf("the order of the tests (-want +got):\n%s", diff)
	}
}

func TestOverlapRaisesParallelism(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": `
//test:overlap
func TestWaits(t *testing.T) { os.WriteFile("../ran", []byte(fmt.Sprint(os.Args)), 0o600) }
`})
	m.mustRun(core)

	wantText(t, m.ran()[0], "-test.parallel=6 ")
}

//test:tier full (slow)
func TestEveryFailureFailsTheRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		source string
		want   []string
	}{
		"a subtest fails": {
			`func TestA(t *testing.T) { t.Run("b", func(t *testing.T) { t.Error("got 1, want 2") }) }`,
			[]string{"--- FAIL: m/p TestA/b", "got 1, want 2", "Failed:\n  m/p TestA: 2 of 2 runs failed\n", "0 passed, 1 failed"},
		},
		"the process exits in a test": {
			`func TestA(t *testing.T) { fmt.Println("last words"); os.Exit(3) }; func TestB(t *testing.T) {}`,
			[]string{"last words", "Failed:\n  m/p TestA\n  m/p: 1 test did not run\n", "exit status 3", "0 passed, 3 failed"},
		},
		"TestMain fails after the tests": {
			`func TestMain(m *testing.M) { m.Run(); fmt.Println("a goroutine leaked"); os.Exit(1) }; func TestA(t *testing.T) {}`,
			[]string{"a goroutine leaked", "m/p: it failed outside its tests", "1 passed, 1 failed"},
		},
		"TestMain runs no test": {
			`func TestMain(m *testing.M) { fmt.Println("no database") }; func TestA(t *testing.T) {}`,
			[]string{"no database", "m/p: 1 test did not run", "0 passed, 1 failed"},
		},
		"an ordinary test named TestMain fails": {
			`func TestMain(t *testing.T) { t.Fail() }; func TestA(t *testing.T) {}`,
			[]string{"Failed:\n  m/p TestMain", "1 passed, 1 failed"},
		},
		"the cause is attributed to a parallel test": {
			`var spoke, printed = make(chan bool), make(chan bool)
			func TestA(t *testing.T) { t.Parallel(); <-spoke; fmt.Println("the cause"); close(printed); t.Attr("no-rerun", "it needs TestB"); t.Fail() }
			func TestB(t *testing.T) { t.Parallel(); t.Log("hello"); close(spoke); <-printed }`,
			[]string{"the cause", "1 passed, 1 failed"},
		},
		"a message quotes another test": {
			`func TestA(t *testing.T) { t.Error("a child said:\n--- FAIL: TestChild (0.00s)") }`,
			[]string{"--- FAIL: TestChild", "0 passed, 1 failed"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := newModule(t, map[string]string{"p": c.source}).run(core)
			if !errors.Is(err, errFailed) {
				t.Errorf("got error %v, want %v", err, errFailed)
			}
			wantText(t, out, c.want...)
		})
	}
}

func TestBadDirectivesAreRejected(t *testing.T) {
	t.Parallel()
	for directive, want := range map[string]string{
		"//test:tier all":             `source_test.go:15:1: //test:tier is "all": use one of ["core" "full" "release"]`,
		"//test:tier release":         "add //test:part NAME",
		"//test:part":                 "needs the name of a part",
		"//test:schedule":             `//test:schedule is ""`,
		"//test:teir full":            "//test:teir is unknown",
		"// test:tier full":           "remove the space after the slashes",
		"func TestA(t *testing.T) {}": "two tests named TestA",
		"//test:race no":              "//test:race takes no value",
		"//test:tier full\n\n":        "//test:tier full applies to nothing",
	} {
		_, err := newModule(t, map[string]string{"p": directive + "\nfunc TestA(t *testing.T) {}"}).run(core)
		if err == nil {
			t.Errorf("%q: got no error, want %q", directive, want)
			continue
		}
		wantText(t, err.Error(), want)
	}
}

func TestSilenceIsExplained(t *testing.T) {
	var out strings.Builder
	r := newReport(&out, nil)
	events := r.newTracker("p")
	events.handle(event{testID: testID{"p", "TestWaitsForItsTurn"}, Action: actionRun})
	events.handle(event{testID: testID{"p", "TestWaitsForItsTurn"}, Action: actionPause})
	events.handle(event{testID: testID{"p", "TestRuns"}, Action: actionRun})

	r.printf("a line")
	r.remind()
	r.remind()

	wantText(t, out.String(), "waiting for p TestRuns (")
	if got := strings.Count(out.String(), " p Test"); got != 1 {
		t.Errorf("got %d names of tests, want 1:\n%s", got, &out)
	}
}

// With -count, a subtest can fail and its package crash after its parent has passed once.
func TestEarlierPassHidesNoFailure(t *testing.T) {
	var out strings.Builder
	parent := testID{"p", "TestA"}
	r := newReport(&out, []test{{testID: parent}})
	events := r.newTracker("p")
	events.handle(event{testID: parent, Action: actionPass})
	events.handle(event{testID: testID{"p", "TestA/b"}, Action: actionFail})
	events.endJob(nil)

	if r.summarize("") {
		t.Error("got a run that passed, want one that failed")
	}
	wantText(t, out.String(), "0 passed, 1 failed")
}

func TestNothingRunsUntilEverythingCompiles(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{
		"a/same": `func TestA(t *testing.T) { record(t) }`,
		"b/same": `func TestB(t *testing.T) { missing() }`,
	})
	_, err := m.run(core)

	wantText(t, fmt.Sprint(err), "undefined: missing")
	if _, err := os.Stat(filepath.Join(m.dir, "a/ran")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the record of TestA: got %v, want %v", err, os.ErrNotExist)
	}
}

func TestTimeOfParallelSubtestCounts(t *testing.T) {
	parent := testID{"p", "TestA"}
	r := newReport(&strings.Builder{}, []test{{testID: parent}})
	events := r.newTracker("p")
	events.handle(event{testID: testID{"p", "TestA/b"}, Action: actionPass, Elapsed: 7})
	events.handle(event{testID: parent, Action: actionPass})

	if got := r.results[parent].Seconds; got != 7 {
		t.Errorf("got %v seconds, want 7", got)
	}
}
