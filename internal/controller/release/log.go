package release

import (
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
)

// These bound a stored log. It must fit into the trailer of a gRPC error, which many clients limit to 8 KiB.
const (
	maxLogLines = 50
	maxLogBytes = 4000
	maxLineSize = 400
)

// LogReader returns a function that reads the end of an application's log, ready to be stored. An unreachable droplet has none.
func LogReader(units container.Client) func(context.Context, *inventory.State, *inventory.Droplet) []string {
	return func(ctx context.Context, st *inventory.State, d *inventory.Droplet) []string {
		page, err := units.Tail(ctx, container.TargetOf(st, d), unit.AppLog, unit.MaxLines)
		if err != nil {
			return nil
		}
		return excerpt(page.Lines)
	}
}

// logSource returns the log that explains a status, and whether that status is a failure.
func logSource(s unit.Status) (source unit.Source, isFailing bool) {
	switch {
	case hasStarted(s) && s.HasCrashLog():
		return unit.CrashLog, true
	case hasStarted(s) && s.CleanExits >= release.FrequentExits:
		return unit.ExitLog, true
	case hasStarted(s):
		return unit.AppLog, s.Restarts > 0
	case s.Release.State == unit.ReleaseFailed || s.Release.State == unit.ReleaseUnknown:
		return unit.AppLog, true
	}
	return unit.BootLog, s.State == unit.Failed
}

// LogTail returns the last lines that fit into a stored log, made safe to display.
func LogTail(lines []string) []string { return tailOf(lines, maxLogBytes) }

func tailOf(lines []string, size int) (out []string) {
	for _, line := range slices.Backward(lines) {
		line = sanitize(line)
		if size -= len(line) + 1; size < 0 {
			break
		}
		out = append(out, line)
	}
	slices.Reverse(out)
	return out
}

// sanitize makes a droplet's text safe to store and display. The unit has already masked the pool's secrets.
func sanitize(text string) string {
	text = secret.Hide(strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.IsControl(r), unicode.Is(unicode.Bidi_Control, r):
			return -1
		}
		return r
	}, text))
	if len(text) > maxLineSize {
		return strings.ToValidUTF8(text[:maxLineSize], "") + "..."
	}
	return text
}
