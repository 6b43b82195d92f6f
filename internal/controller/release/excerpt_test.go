package release

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

func linesOf(texts []string) []unit.Line {
	lines := make([]unit.Line, len(texts))
	for i, text := range texts {
		lines[i].Text = text
	}
	return lines
}

// numbered returns n different lines with a time.
func numbered(n int, format string, at time.Time) []unit.Line {
	lines := make([]unit.Line, n)
	for i := range lines {
		lines[i] = unit.Line{Time: at, Text: fmt.Sprintf(format, i)}
	}
	return lines
}

// checkExcerpt fails if the excerpt of lines is too large, or lacks their last one or any of wants.
func checkExcerpt(t *testing.T, name string, lines []unit.Line, wants []string) {
	t.Helper()
	got := excerpt(lines)
	text := strings.Join(got, "\n")
	if len(got) > maxLogLines || len(text) > maxLogBytes {
		t.Errorf("%s: got %d lines of %d bytes, want at most %d and %d", name, len(got), len(text), maxLogLines, maxLogBytes)
	}
	for _, want := range append(wants, sanitize(lines[len(lines)-1].Text)) {
		if !strings.Contains(text, want) {
			t.Errorf("%s: %q is missing from:\n%s", name, want, text)
		}
	}
}

// The files are the output of programs that crash: see testdata/README.md.
func TestExcerptHasTheErrorOfEachRuntime(t *testing.T) {
	crashed := time.Unix(1e9, 0)
	for runtime, wants := range map[string][]string{
		"ruby":   {"uninitialized constant Order::Billable (NameError)", "app/models/order.rb:2"},
		"python": {"KeyError: 'API_KEY'", "RuntimeError: the settings are incomplete"},
		"node":   {"TypeError: Cannot read properties of undefined (reading 'url')", "at connect"},
		"java":   {"IllegalStateException: cannot start the context", "Caused by: java.net.ConnectException: the database is down"},
		"go":     {"panic: assignment to entry in nil map", "main.register"},
	} {
		output, err := os.ReadFile("testdata/" + runtime + ".log")
		if err != nil {
			t.Fatal(err)
		}
		crash := linesOf(strings.Split(strings.TrimSpace(string(output)), "\n"))
		for i := range crash {
			crash[i].Time = crashed
		}
		requests, cleanup := numbered(200, "GET /orders/%d 200", crashed), numbered(200, "closing connection %d", crashed)

		for situation, lines := range map[string][]unit.Line{
			"alone":          crash,
			"after requests": slices.Concat(requests, crash),
			"before cleanup": slices.Concat(numbered(200, "  an earlier trace %d", crashed.Add(-time.Minute)), crash, cleanup),
		} {
			checkExcerpt(t, runtime+", "+situation, lines, wants)
		}
	}
}
