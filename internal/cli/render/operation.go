package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// slowBoot is how long a droplet may boot before a display of work says why its health check fails: until its app is up, every
// droplet's does.
const slowBoot = 10 * time.Second

// operationView is how a display shows an operation, whose strings are clean. It is nil before the first answer.
type operationView struct{ *doproxyv1.Operation }

func (v operationView) title() string  { return api.ID(v.GetTarget()) }
func (v operationView) plain() string  { return joined(v.title(), v.GetMessage()) }
func (v operationView) reason() string { return describeFirst(v.GetConditions()) }

// remark is why droplets that have booted for a while are not healthy.
func (v operationView) remark(now time.Time) string { return v.failingCheck(now, slowBoot) }

// failingCheck says why droplets that have been in their phase for at least that long fail their health check. It is empty if none does,
// or if reason already says it.
func (v operationView) failingCheck(now time.Time, least time.Duration) string {
	if all := v.GetConditions(); len(all) > 0 && all[0].GetType() == string(fleet.EventCheckFailing) {
		return ""
	}
	if failing := view.FailingChecks(slices.Concat(v.GetProgress().GetDroplets(), v.GetRollout().GetMoving()), now, least); len(failing) > 0 {
		return failing[0]
	}
	return ""
}

// lines are the live display: a bar a stage, then what is not there yet, then what holds the work up.
func (v operationView) lines(st style, now time.Time, elapsed time.Duration, note string) []string {
	if v.Operation == nil {
		return append(st.noted(nil, note), "")
	}
	lines := append([]string{st.boldWord(v.GetTitle(), v.title()) + st.dim("  "+short(elapsed)), ""}, v.bars(st)...)
	lines = append(lines, st.measures(v.GetRollout().GetRollout().GetAnalysis())...)
	if len(v.GetStages())+len(v.GetItems()) == 0 {
		lines = append(lines, "  "+v.GetMessage())
	}
	var below []string // which says more than the names of droplets
	if v.reason() != "" {
		below = append([]string{""}, st.heldUp(v.reason())...)
	}
	if remark := v.remark(now); remark != "" {
		below = append(append(below, ""), st.remark(st.yellow, st.sign("▲", "!")+" "+remark)...)
	}
	below = append(st.noted(below, note), "")
	most := mostRows
	if st.height > 0 {
		most = min(most, st.height-1-len(lines)-len(below)-2) // an empty line, and how many more
	}
	if rows := v.rows(st, now, most); len(rows) > 0 {
		if len(v.GetStages()) > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, rows...)
	}
	return append(lines, below...)
}

// bars are the stages, a line each. What has no total stands beside the last one.
func (v operationView) bars(st style) (lines []string) {
	width, digits := min(40, max(10, st.width-36)), len(strconv.Itoa(int(v.GetProgress().GetTotal())))
	if v.GetRollout() != nil {
		width = min(40, max(10, st.width-48)) // more stands beside it
	}
	for _, s := range v.GetStages() {
		if s.Total == nil {
			lines[len(lines)-1] += st.yellow(fmt.Sprintf("  %d %s", s.GetCount(), s.GetName()))
			continue
		}
		count := fmt.Sprintf("%*d/%d", digits, s.GetCount(), s.GetTotal())
		if s.GetCount() >= s.GetTotal() {
			count = st.green(count)
		}
		line := fmt.Sprintf("  %-9s  %s  %s", s.GetName(), st.bar(int(s.GetCount()), int(s.GetTotal()), width), count)
		if s.GetMessage() != "" {
			line += st.dim("  " + s.GetMessage())
		}
		lines = append(lines, line)
	}
	return lines
}

// mostRows is how many droplets a display names.
const mostRows = 8

// rows are the items, most of them at most. Beside stages these are droplets, otherwise steps with a sign.
func (v operationView) rows(st style, now time.Time, most int) (rows []string) {
	g := &grid{st: st, indent: "  "}
	for i, item := range v.GetItems() {
		message := item.GetMessage()
		if item.GetDeadline() != nil {
			message += " in " + countdown(max(0, item.GetDeadline().AsTime().Sub(now)))
		}
		sign, paint := "", st.yellow
		switch item.GetState() {
		case doproxyv1.Operation_STATE_UNSPECIFIED:
			sign, paint = st.sign("·", "-"), st.dim
		case doproxyv1.Operation_STATE_RUNNING:
			sign, paint = st.sign("…", "."), st.cyan
		case doproxyv1.Operation_STATE_WAITING:
			sign = st.sign("…", ".")
		case doproxyv1.Operation_STATE_SUCCEEDED:
			sign, paint = st.sign("✓", "+"), st.green
		case doproxyv1.Operation_STATE_FAILED:
			rows = append(rows, st.remark(st.red, fmt.Sprintf("%s %s: %s", st.sign("✗", "!"), item.GetName(), message))...)
			continue
		}
		switch {
		case len(v.GetStages()) == 0:
			rows = append(rows, fmt.Sprintf("  %s %-11s  %s", paint(sign), item.GetName(), message))
		case i < most:
			g.add(st.bold(item.GetName()), idOf(item.GetDropletId()), dash(item.GetAddress()), paint(message))
		}
	}
	if len(g.rows) == 0 {
		return rows
	}
	rows = strings.Split(strings.TrimRight(g.String(), "\n"), "\n")
	if more := len(v.GetItems()) - len(g.rows) + int(v.GetMoreItems()); more > 0 {
		rows = append(rows, st.dim(fmt.Sprintf("  %s %d more", st.sign("…", "..."), more)))
	}
	return rows
}

// boldWord makes one word of a text bold.
func (st style) boldWord(text, word string) string {
	words := strings.Split(text, " ")
	for i, w := range words {
		if word != "" && strings.TrimSuffix(w, ",") == word {
			words[i] = strings.Replace(w, word, st.bold(word), 1)
			break
		}
	}
	return strings.Join(words, " ")
}

// noted adds what is wrong with following the work.
func (st style) noted(lines []string, note string) []string {
	if note == "" {
		return lines
	}
	if len(lines) > 0 {
		lines = append(lines, "")
	}
	return append(lines, st.remark(st.red, st.sign("✗", "!")+" "+note)...)
}

func (st style) heldUp(reason string) []string {
	return st.remark(st.yellow, st.sign("▲", "!")+" blocked: "+reason)
}

// remark is words below the bars, as many lines as they need.
func (st style) remark(paint func(string) string, words string) (lines []string) {
	for line := range strings.SplitSeq(wrap(words, st.width-2, "  "), "\n") {
		lines = append(lines, paint("  "+line))
	}
	return lines
}

// successLines are DOProxy's: one a droplet.
func successLines(droplets []*doproxyv1.Droplet, verb string) string {
	var b strings.Builder
	for _, d := range droplets {
		who := clean(d.GetHostname())
		if d.GetId() != 0 {
			who = idOf(d.GetId())
		}
		fmt.Fprintf(&b, "Success: %s %s backend.\n", who, verb)
	}
	return b.String()
}

const (
	createdVerb = "created and added to"
	deletedVerb = "deleted and removed from"
)
