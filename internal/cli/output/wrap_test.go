package output

import (
	"strings"
	"testing"
)

func TestWrapKeepsWordsAndCommandsWhole(t *testing.T) {
	long := "https://example.com/" + strings.Repeat("x", 30)
	for line, want := range map[string]string{
		"it  fits": "it  fits",
		"the release failed: run `doproxy rollback web`.":        "the release failed: run\n  `doproxy rollback web`.",
		"open " + long + " now":                                  "open\n  " + long + "\n  now",
		"  fix: `doproxy deploy web app:v2 --skip-guard --wait`": "  fix: `doproxy deploy web\n    app:v2 --skip-guard --wait`",
		"a lone ` is a character like any other one":             "a lone ` is a character like any\n  other one",
	} {
		if got := (Style{Terminal: true, Width: 34}).Wrap(line); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := (Style{}).Wrap(line); got != line {
			t.Errorf("a pipe gets %q, want %q", got, line)
		}
	}
}
