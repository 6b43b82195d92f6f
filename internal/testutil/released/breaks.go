package released

import (
	_ "embed" // of the list
	"path/filepath"
	"slices"
	"strings"
)

// breaksFile lists the intended breaks since the latest release. tools/reject-breaks reads it too.
const breaksFile = "internal/testutil/released/breaks.txt"

//go:embed breaks.txt
var breaks string

// unintendedBreaks returns the lines of a golden file that this version lacks and that the list of breaks does not have. Each begins
// with the file's name, as it would in that list.
func unintendedBreaks(list, file, golden string, current []string) (findings []string) {
	intended := strings.Split(list, "\n")
	for line := range strings.Lines(golden) {
		line = strings.TrimSuffix(line, "\n")
		finding := filepath.Base(file) + ": " + line
		if !slices.Contains(current, line) && !slices.Contains(intended, finding) {
			findings = append(findings, finding)
		}
	}
	return findings
}
