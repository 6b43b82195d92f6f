// Package released keeps what released versions have: tests compare this version with it.
package released

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// recording is not the flag -update of other golden files, which must not add unreleased things to these.
var recording = flag.Bool("release", false, "add what this version has to the golden files of released versions")

// IsRecording reports whether tests add this version to the golden files, as `make record-release` has them do.
func IsRecording() bool { return *recording }

// Check fails the test if this version lacks one of the lines of a golden file, each of which names or describes something that people
// and programs rely on, unless breaks.txt records that as intended. Further lines are allowed: what no released version has may still
// change. Recording a release replaces the file's lines with this version's.
func Check(t *testing.T, file string, lines []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if len(text) == 0 && !IsRecording() {
		t.Fatalf("%s is empty, and so guards nothing: run `make record-release` on the released commit", file)
	}
	if findings := unintendedBreaks(breaks, file, string(text), lines); len(findings) > 0 {
		t.Errorf("this version lacks what the release has in %s. Restore it and add its replacement beside it, or record the break in %s:\n%s",
			file, breaksFile, strings.Join(findings, "\n"))
	}
	if IsRecording() && !t.Failed() {
		all := lists.Set(lines)
		if err := os.WriteFile(file, []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
