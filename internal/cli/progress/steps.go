package cli

import (
	"slices"
	"strings"
	"time"
)

// Steps shows work at several places at once, such as machines: in a terminal each has a line that is drawn over, elsewhere there is a
// line for each change. It is safe for concurrent use. Close it before anything else is written.
type Steps struct {
	d     *display
	title string
	rows  []step
}

type step struct {
	place, state string
	end          stepEnd
	since, until time.Time
}

type stepEnd int

const (
	underWay stepEnd = iota
	succeeded
	failed
)

// Steps begins such a display. Places appear in the order in which they are first named.
func (c *Console) Steps(title string) *Steps { return &Steps{d: c.s.display(), title: title} }

// Set says what is done at a place now.
func (s *Steps) Set(place, state string) { s.set(place, state, underWay) }

// Done says that a place is as it should be.
func (s *Steps) Done(place, state string) { s.set(place, state, succeeded) }

// Failed says that the work at a place has ended with an error.
func (s *Steps) Failed(place, state string) { s.set(place, state, failed) }

// Close ends the display. What it last drew stays.
func (s *Steps) Close() { s.d.close() }

func (s *Steps) set(place, state string, end stepEnd) {
	d, now := s.d, s.d.s.opts.Now()
	state = clean(strings.TrimSpace(state))
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.IndexFunc(s.rows, func(r step) bool { return r.place == place })
	if i < 0 {
		i = len(s.rows)
		s.rows = append(s.rows, step{place: place, since: now})
	}
	row := &s.rows[i]
	if row.state == state && row.end == end {
		return
	}
	isNews := row.state != state
	row.state, row.end, row.until = state, end, now
	if d.quiet {
		return
	}
	if d.area == nil {
		if isNews {
			d.line(place + ": " + state)
		}
		return
	}
	d.now = stepsView{s.title, slices.Clone(s.rows)}
	d.draw()
}

// stepsView is a moment of Steps.
type stepsView struct {
	name string
	rows []step
}

func (v stepsView) title() string  { return v.name }
func (v stepsView) plain() string  { return v.name }
func (v stepsView) reason() string { return "" }

func (v stepsView) lines(st style, now time.Time, elapsed time.Duration, _ string) []string {
	g := &grid{st: st, indent: "  "}
	for _, r := range v.rows {
		sign, took := st.cyan(st.sign("○", ".")), now.Sub(r.since)
		switch r.end {
		case succeeded:
			sign, took = st.green(st.sign("●", "*")), r.until.Sub(r.since)
		case failed:
			sign, took = st.red(st.sign("✗", "x")), r.until.Sub(r.since)
		}
		g.add(sign+" "+st.bold(r.place), st.dim(short(took)), r.state)
	}
	lines := []string{v.name + st.dim("  "+short(elapsed)), ""}
	return append(append(lines, strings.Split(strings.TrimRight(g.String(), "\n"), "\n")...), "")
}
