package render

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// SlowBoot is how long a droplet may boot before its failing health check is shown. All checks fail until the application starts.
const SlowBoot = 10 * time.Second

// OperationView renders the progress of a sanitized operation, which is nil before the first response.
type OperationView struct{ *doproxyv1.Operation }

// Subject returns the ID of the operation's target.
func (v OperationView) Subject() string { return api.ID(v.GetTarget()) }

// Plain returns the progress in one line.
func (v OperationView) Plain() string { return output.JoinColon(v.Subject(), v.GetMessage()) }

// Reason returns what blocks the operation, if anything.
func (v OperationView) Reason() string { return view.FirstCondition(v.GetConditions()) }

// Hint explains why slowly booting droplets are unhealthy.
func (v OperationView) Hint(now time.Time) string { return v.FailingCheck(now, SlowBoot) }

// FailingCheck explains the failing health check of droplets that have been in their phase for at least the given time. It is empty if
// there are none, or if Reason covers it.
func (v OperationView) FailingCheck(now time.Time, least time.Duration) string {
	if all := v.GetConditions(); len(all) > 0 && all[0].GetType() == string(condition.PoolCheckFailing) {
		return ""
	}
	if failing := view.FailingChecks(slices.Concat(v.GetProgress().GetDroplets(), v.GetRollout().GetMoving()), now, least); len(failing) > 0 {
		return failing[0]
	}
	return ""
}

// Lines renders a frame: a bar per stage, pending items, and what blocks them.
func (v OperationView) Lines(st output.Style, now time.Time, elapsed time.Duration, note string) []string {
	if v.Operation == nil {
		return append(appendNote(st, nil, note), "")
	}
	lines := append([]string{v.title(st, elapsed), ""}, v.bars(st)...)
	lines = append(lines, canaryMetrics(st, v.GetRollout().GetRollout().GetAnalysis())...)
	if len(v.GetStages())+len(v.GetItems()) == 0 {
		lines = append(lines, "  "+v.GetMessage())
	}
	return v.withDetails(st, now, lines, note)
}

// withDetails appends the pending items, what blocks them and a connection error to the first lines of a frame.
func (v OperationView) withDetails(st output.Style, now time.Time, lines []string, note string) []string {
	var below []string // takes priority over droplet rows
	if wait := v.Waiting(now); wait != "" {
		below = append([]string{""}, st.Indented(st.Dim, wait)...)
	}
	if v.Reason() != "" && v.GetState() != doproxyv1.Operation_STATE_SUCCEEDED {
		below = append(append(below, ""), blockedLines(st, v.Reason())...)
	}
	if remark := v.Hint(now); remark != "" {
		below = append(append(below, ""), st.Indented(st.Yellow, st.Symbol("▲", "!")+" "+remark)...)
	}
	below = append(appendNote(st, below, note), "")
	most := maxRows
	if st.Height > 0 {
		most = min(most, st.Height-1-len(lines)-len(below)-2) // a blank line and the count of omitted rows
	}
	if rows := v.rows(st, now, most); len(rows) > 0 {
		if len(v.GetStages()) > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, rows...)
	}
	return append(lines, below...)
}

// title renders the first line of a frame.
func (v OperationView) title(st output.Style, elapsed time.Duration) string {
	return boldWord(st, v.GetTitle(), v.Subject()) + st.Dim("  "+view.Short(elapsed))
}

// bars renders one line per stage. A stage without a total is appended to the previous line.
func (v OperationView) bars(st output.Style) (lines []string) {
	width, digits := min(40, max(10, st.Width-36)), len(strconv.Itoa(int(v.GetProgress().GetTotal())))
	if v.GetRollout() != nil {
		width = min(40, max(10, st.Width-48)) // leave room for the message
	}
	for _, s := range v.GetStages() {
		if s.Total == nil {
			lines[len(lines)-1] += st.Yellow(fmt.Sprintf("  %d %s", s.GetCount(), s.GetName()))
			continue
		}
		count := fmt.Sprintf("%*d/%d", digits, s.GetCount(), s.GetTotal())
		if s.GetCount() >= s.GetTotal() {
			count = st.Green(count)
		}
		line := fmt.Sprintf("  %-9s  %s  %s", s.GetName(), st.Bar(int(s.GetCount()), int(s.GetTotal()), width), count)
		if s.GetMessage() != "" {
			line += st.Dim("  " + s.GetMessage())
		}
		lines = append(lines, line)
	}
	return lines
}

// maxRows limits the droplets in a frame.
const maxRows = 8

// rows renders the items: up to most droplets if the operation has stages, otherwise a checklist.
func (v OperationView) rows(st output.Style, now time.Time, most int) (rows []string) {
	g := &output.Grid{Style: st, Indent: "  "}
	for i, item := range v.GetItems() {
		message := item.GetMessage()
		if item.GetDeadline() != nil {
			message += " in " + output.Countdown(max(0, item.GetDeadline().AsTime().Sub(now)))
		}
		sign, paint := "", st.Yellow
		switch item.GetState() {
		case doproxyv1.Operation_STATE_UNSPECIFIED:
			sign, paint = st.Symbol("·", "-"), st.Dim
		case doproxyv1.Operation_STATE_RUNNING:
			sign, paint = st.Symbol("…", "."), st.Cyan
		case doproxyv1.Operation_STATE_WAITING:
			sign = st.Symbol("…", ".")
		case doproxyv1.Operation_STATE_SUCCEEDED:
			sign, paint = st.Symbol("✓", "+"), st.Green
		case doproxyv1.Operation_STATE_FAILED:
			rows = append(rows, st.Indented(st.Red, fmt.Sprintf("%s %s: %s", st.Symbol("✗", "!"), item.GetName(), message))...)
			continue
		}
		switch {
		case len(v.GetStages()) == 0:
			rows = append(rows, fmt.Sprintf("  %s %-11s  %s", paint(sign), item.GetName(), message))
		case i < most:
			g.Add(st.Bold(item.GetName()), output.DropletID(item.GetDropletId()), output.OrDash(item.GetAddress()), paint(message))
		}
	}
	if len(g.Rows) == 0 {
		return rows
	}
	rows = strings.Split(strings.TrimRight(g.String(), "\n"), "\n")
	if more := len(v.GetItems()) - len(g.Rows) + int(v.GetMoreItems()); more > 0 {
		rows = append(rows, st.Dim(fmt.Sprintf("  %s %d more", st.Symbol("…", "..."), more)))
	}
	return rows
}

// boldWord makes one word of a text bold.
func boldWord(st output.Style, text, word string) string {
	words := strings.Split(text, " ")
	for i, w := range words {
		if word != "" && strings.TrimSuffix(w, ",") == word {
			words[i] = strings.Replace(w, word, st.Bold(word), 1)
			break
		}
	}
	return strings.Join(words, " ")
}

// appendNote appends a connection error, if any.
func appendNote(st output.Style, lines []string, note string) []string {
	if note == "" {
		return lines
	}
	if len(lines) > 0 {
		lines = append(lines, "")
	}
	return append(lines, st.Indented(st.Red, st.Symbol("✗", "!")+" "+note)...)
}

func blockedLines(st output.Style, reason string) []string {
	return st.Indented(st.Yellow, st.Symbol("▲", "!")+" blocked: "+reason)
}
