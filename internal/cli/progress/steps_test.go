package progress

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
)

// TestStepsInTerminal: each place has its own line.
func TestStepsInTerminal(t *testing.T) {
	epoch := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	now := epoch
	v := stepsView{"Working", []step{
		{"lb-1", "serves", succeeded, now, now.Add(12 * time.Second)},
		{"lb-2", "booting", running, now, now},
		{"lb-10", "no answer", failed, now, now.Add(3 * time.Second)},
	}}
	lines := v.Lines(output.Style{ASCII: true}, now.Add(20*time.Second), 20*time.Second, "")
	want := "Working  20s\n\n  * lb-1   12s  serves\n  . lb-2   20s  booting\n  x lb-10  3s   no answer\n"
	if got := strings.Join(lines, "\n"); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}
