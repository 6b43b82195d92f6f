package release

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// Ruby, Node.js, Java and Go print an error before its stack trace, and Python prints it afterwards. An excerpt therefore shortens the
// traces first. If that is not enough, it keeps the start of the crash and its end.

const (
	// keptFrames is how many lines a shortened stack trace keeps at each end.
	keptFrames = 4
	// crashTime is how long before its last line a crash may have begun.
	crashTime = 5 * time.Second
	// The start of a crash is up to headLines lines of headBytes. leadLines of them may precede the first stack frame.
	headLines, headBytes, leadLines = 32, 2500, 6
)

// stackFrame matches a line that is indented, or has a frame as Ruby or Go prints it. A frame that an error follows does not match.
var stackFrame = regexp.MustCompile(
	`^(\s+\S|\S+:\d+:in [` + "`" + `'][^']*'$|[\w./*()\[\]{}-]+\.[\w*()\[\].-]+\(.*\)$|goroutine \d+ |created by )`)

// excerpt returns the lines of a log that explain a failure, within the bounds of a stored log.
func excerpt(lines []unit.Line) []string {
	lines = withoutRepeats(lines)
	if !fits(lines) {
		lines = withShortTraces(lines)
	}
	start := crashStart(lines)
	if fits(lines[start:]) {
		return lastThatFit(lines, maxLogLines, maxLogBytes)
	}

	var head []string
	size := 0
	for _, line := range lines[start:min(len(lines), start+headLines)] {
		text := sanitize(line.Text)
		if size+len(text) >= headBytes {
			break
		}
		head = append(head, text)
		size += len(text) + 1
	}
	rest := lines[start+len(head):]
	tail := lastThatFit(rest, maxLogLines-len(head)-1, maxLogBytes-size-len(omission(len(rest)))-1)
	return slices.Concat(head, []string{omission(len(rest) - len(tail))}, tail)
}

func omission(lines int) string { return fmt.Sprintf("[%d lines omitted]", lines) }

func fits(lines []unit.Line) bool {
	return len(lastThatFit(lines, maxLogLines, maxLogBytes)) == len(lines)
}

func lastThatFit(lines []unit.Line, count, size int) []string {
	return tailOf(unit.LogPage{Lines: lines[max(0, len(lines)-count):]}.Texts(), size)
}

// withoutRepeats keeps the output of a crash loop once.
func withoutRepeats(lines []unit.Line) []unit.Line {
	isSame := func(a, b []unit.Line) bool {
		return slices.EqualFunc(a, b, func(a, b unit.Line) bool { return a.Text == b.Text })
	}
	for period := 1; 2*period <= len(lines); period++ {
		if isSame(lines[period:], lines[:len(lines)-period]) {
			lines = lines[len(lines)-period:]
		}
	}
	for period := len(lines) / 2; period > 0; period-- { // a release command's output may precede the loop
		for n := len(lines); n >= 2*period && isSame(lines[n-period:], lines[n-2*period:n-period]); n = len(lines) {
			lines = lines[:n-period]
		}
	}
	return lines
}

// withShortTraces replaces the middle of each long stack trace by a count. Blank lines, as between goroutines, do not end a trace.
func withShortTraces(lines []unit.Line) (short []unit.Line) {
	isOutside := func(line unit.Line) bool {
		return strings.TrimSpace(line.Text) != "" && !stackFrame.MatchString(line.Text)
	}
	for len(lines) > 0 {
		end := slices.IndexFunc(lines, isOutside)
		if end < 0 {
			end = len(lines)
		}
		trace := lines[:max(1, end)]
		lines = lines[len(trace):]

		if omitted := len(trace) - 2*keptFrames; omitted > 1 {
			count := unit.Line{Time: trace[keptFrames].Time, Text: "  " + omission(omitted)}
			trace = slices.Concat(trace[:keptFrames], []unit.Line{count}, trace[keptFrames+omitted:])
		}
		short = append(short, trace...)
	}
	return short
}

// crashStart returns the index at which the final crash probably begins: just before the first stack frame of the last seconds, or
// without one at the first line of those seconds.
func crashStart(lines []unit.Line) int {
	if len(lines) == 0 {
		return 0
	}
	began := lines[len(lines)-1].Time.Add(-crashTime)
	recent := slices.IndexFunc(lines, func(line unit.Line) bool { return !line.Time.Before(began) })
	frame := slices.IndexFunc(lines[recent:], func(line unit.Line) bool { return stackFrame.MatchString(line.Text) })
	return recent + max(0, frame-leadLines)
}
