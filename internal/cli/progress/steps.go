package progress

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
)

// Steps shows concurrent tasks: one redrawn line each in a terminal, otherwise a line per change. It is safe for concurrent use. Close
// it before writing other output.
type Steps struct {
	d     *Display
	title string
	rows  []step
}

type step struct {
	name, state  string
	result       stepResult
	since, until time.Time
}

type stepResult int

const (
	running stepResult = iota
	succeeded
	failed
)

// NewSteps starts a display of steps, which appear in the order in which they are first set.
func NewSteps(s *session.Session, title string) *Steps { return &Steps{d: NewDisplay(s), title: title} }

// Set updates the state of a running task.
func (s *Steps) Set(name, state string) { s.set(name, state, running) }

// Done marks a task as successful.
func (s *Steps) Done(name, state string) { s.set(name, state, succeeded) }

// Failed marks a task as failed.
func (s *Steps) Failed(name, state string) { s.set(name, state, failed) }

// ShowLog prints a log above the steps, under a heading.
func (s *Steps) ShowLog(heading string, log []string) { s.d.ShowLog(heading, log) }

// ShowNotice prints a message above the steps, even if they are hidden.
func (s *Steps) ShowNotice(text string) {
	d := s.d
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.area != nil {
		d.area.Draw(d.s.ErrStyle, nil)
		defer d.draw()
	}
	d.s.Noticef("%s", text)
}

// Close stops the display and keeps its last frame.
func (s *Steps) Close() { s.d.Close() }

func (s *Steps) set(name, state string, end stepResult) {
	d, now := s.d, s.d.s.Options.Now()
	state = output.Sanitize(strings.TrimSpace(state))
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(s.rows, func(r step) bool { return r.name == name })
	if i < 0 {
		i = len(s.rows)
		s.rows = append(s.rows, step{name: name, since: now})
	}
	row := &s.rows[i]
	if row.state == state && row.result == end {
		return
	}
	isNews := row.state != state
	row.state, row.result, row.until = state, end, now
	if d.quiet {
		return
	}
	if d.area == nil {
		if isNews {
			d.line(name + ": " + state)
		}
		return
	}
	d.view = stepsView{s.title, slices.Clone(s.rows)}
	d.draw()
}

// stepsView is a snapshot of Steps.
type stepsView struct {
	name string
	rows []step
}

func (v stepsView) Subject() string { return v.name }
func (v stepsView) Plain() string   { return v.name }
func (v stepsView) Reason() string  { return "" }

func (v stepsView) Lines(st output.Style, now time.Time, elapsed time.Duration, _ string) []string {
	g := &output.Grid{Style: st, Indent: "  "}
	for _, r := range v.rows {
		sign, took := st.Cyan(st.Symbol("○", ".")), now.Sub(r.since)
		switch r.result {
		case succeeded:
			sign, took = st.Green(st.Symbol("●", "*")), r.until.Sub(r.since)
		case failed:
			sign, took = st.Red(st.Symbol("✗", "x")), r.until.Sub(r.since)
		}
		g.Add(sign+" "+st.Bold(r.name), st.Dim(view.Short(took)), r.state)
	}
	lines := []string{v.name + st.Dim("  "+view.Short(elapsed)), ""}
	return append(append(lines, strings.Split(strings.TrimRight(g.String(), "\n"), "\n")...), "")
}
