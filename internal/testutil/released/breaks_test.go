package released

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestBreaksHaveUpgradeSteps: no check allows a break that the changelog does not tell users about.
func TestBreaksHaveUpgradeSteps(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(breaks, "\n\n") {
		if err := validateBreak(paragraph, string(changelog)); err != nil {
			t.Errorf("%s: %v:\n%s", breaksFile, err, paragraph)
		}
	}
}

// validateBreak checks a paragraph of the list of breaks. One that has only comments is valid.
func validateBreak(paragraph, changelog string) error {
	fields := map[string]string{}
	for line := range strings.Lines(paragraph) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			name, value, _ := strings.Cut(line, ": ")
			fields[name] = value
		}
	}

	unwrapped := strings.Join(strings.Fields(changelog), " ")
	switch {
	case len(fields) == 0:
		return nil
	case fields["reason"] == "":
		return errors.New("the break has no reason")
	case fields["step"] == "":
		return errors.New("the break has no step")
	case !strings.Contains(unwrapped, fields["step"]):
		return errors.New("CHANGELOG.md does not have the step")
	}
	return nil
}

func TestValidateBreak(t *testing.T) {
	const changelog = "- Use `b` in\n  place of `a`.\n"
	for paragraph, want := range map[string]string{
		"# a comment\n": "<nil>",
		"reason: unsafe\nstep: Use `b` in place of `a`\nkeys.txt: a\n": "<nil>",
		"step: Use `b`\nkeys.txt: a\n":                                 "the break has no reason",
		"reason: unsafe\nkeys.txt: a\n":                                "the break has no step",
		"reason: unsafe\nstep: Use `c`\nkeys.txt: a\n":                 "CHANGELOG.md does not have the step",
	} {
		if got := fmt.Sprint(validateBreak(paragraph, changelog)); got != want {
			t.Errorf("%q: got %s, want %s", paragraph, got, want)
		}
	}
}

func TestUnintendedBreaks(t *testing.T) {
	const list = "# keys.txt: commented\nkeys.txt: intended\nkeys.txt: prefix and more\nroutes.txt: elsewhere\n"
	got := unintendedBreaks(list, "testdata/keys.txt", "kept\nintended\nlost\ncommented\nprefix\nelsewhere\n", []string{"kept", "new"})
	want := []string{"keys.txt: lost", "keys.txt: commented", "keys.txt: prefix", "keys.txt: elsewhere"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("findings (-want +got):\n%s", diff)
	}
}
