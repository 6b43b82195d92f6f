package main

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const suitesSource = `
//test:race
func TestRaced(t *testing.T) {}

//test:tier full
//test:part disks
func TestSampled(t *testing.T) { record(t) }

//test:tier release
//test:part disks
func TestSlow(t *testing.T) { t.Run("a", func(t *testing.T) { t.Skip("no root") }) }
`

func TestSuites(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": suitesSource, "q": "func TestPlain(t *testing.T) {}"})

	for suite, want := range map[string]string{
		"core":  "[m/p TestRaced m/q TestPlain] <nil>",
		"full":  "[m/p TestSampled] <nil>",
		"disks": "[m/p TestSampled m/p TestSlow] <nil>",
		"race":  "[m/p TestRaced m/q TestPlain] <nil>",
		"all":   "[m/p TestRaced m/p TestSampled m/p TestSlow m/q TestPlain] <nil>",
		"discs": `[] none of these tests is in the suite "discs": m/p TestRaced is in the core tier`,
	} {
		if got := fmt.Sprint(selection{suite: suite}.selectTests(t.Context(), m.dir)); got != want {
			t.Errorf("the suite %s: got %s, want %s", suite, got, want)
		}
	}
}

func TestPartFailsIfItCannotRun(t *testing.T) {
	t.Parallel()
	m := newModule(t, map[string]string{"p": suitesSource})

	out, err := m.runWith(options{selection: selection{suite: "disks"}, isRelease: true})
	if !errors.Is(err, errFailed) {
		t.Errorf("got error %v, want %v", err, errFailed)
	}
	wantText(t, out, "no root", "Failed:\n  m/p TestSlow\n")
	if diff := cmp.Diff([]string{"TestSampled release"}, m.ran()); diff != "" {
		t.Errorf("the tests that ran (-want +got):\n%s", diff)
	}
}

// A test in a part that `make test-release` lacks would never run.
func TestEveryPartIsRun(t *testing.T) {
	t.Parallel()
	const repository = "../../.."
	tests, err := findTests(t.Context(), repository, []string{"./..."})
	if err != nil {
		t.Fatal(err)
	}

	list := exec.CommandContext(t.Context(), "make", "--silent", "--directory", repository, "print-DECLARED_PARTS")
	list.Env = append(list.Environ(), "MAKEFLAGS=")
	inMakefile, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]bool{"": true}
	for part := range strings.FieldsSeq(string(inMakefile)) {
		want[part] = true
	}
	got := map[string]bool{}
	for _, found := range tests {
		got[found.part] = true
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the parts (-test/release.mk +directives):\n%s", diff)
	}
}
