package progress

import (
	"io"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
)

// Display shows progress on standard error. It redraws in a terminal, and otherwise prints a line per change. Close it before writing
// other output.
type Display struct {
	s *session.Session

	mu      sync.Mutex
	view    View   // nil before the first response
	note    string // the current connection error
	start   time.Time
	written string          // the last plain line
	reason  string          // the last plain reason
	hint    string          // the last plain hint
	waits   map[string]bool // the IDs of those that have a plain line
	area    *output.Area    // nil when not live
	quiet   bool
	stop    chan struct{}
	stopped chan struct{}
}

// View is a snapshot of progress. Its strings must be sanitized.
type View interface {
	// Subject names the target, such as a pool.
	Subject() string
	// Plain returns the progress in one line.
	Plain() string
	// Reason returns what blocks progress, if anything.
	Reason() string
	// Lines renders a frame of the live display. note is a connection error, if any.
	Lines(st output.Style, now time.Time, elapsed time.Duration, note string) []string
}

// NewDisplay starts a display, which hides progress with --no-progress or -o json.
func NewDisplay(s *session.Session) *Display {
	d := &Display{s: s, start: s.Options.Now(), waits: map[string]bool{}}
	d.quiet = s.Flags.NoProgress || s.Format == "json"
	if d.quiet {
		return d
	}
	if s.ErrStyle.Live {
		d.area = &output.Area{W: s.ErrOut}
	}
	d.stop, d.stopped = make(chan struct{}), make(chan struct{})
	go d.tick()
	return d
}

// hinter is a View that can explain a long wait.
type hinter interface{ Hint(now time.Time) string }

// tick redraws a live display every second, or prints new hints for a plain one.
func (d *Display) tick() {
	defer close(d.stopped)
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-d.stop:
			return
		case <-t.C:
			d.mu.Lock()
			if slow, ok := d.view.(hinter); d.area != nil {
				d.draw()
			} else if ok {
				if hint := slow.Hint(d.s.Options.Now()); hint != "" && hint != d.hint {
					d.line(d.view.Subject() + ": " + hint)
					d.hint = hint
				}
			}
			d.mu.Unlock()
		}
	}
}

// Show updates the display.
func (d *Display) Show(w View) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.view, d.note = w, ""
	if d.quiet {
		return
	}
	if d.area != nil {
		d.draw()
		return
	}
	if line := w.Plain(); line != d.written {
		d.line(line)
		d.written = line
	}
	if reason := w.Reason(); reason != d.reason {
		if reason != "" {
			d.line(w.Subject() + ": held up: " + reason)
		}
		d.reason = reason
	}
	d.announceWait(w)
}

// waiter is a View of an operation that may have a wait. See render.OperationView.
type waiter interface {
	Waiting(now time.Time) string
	WaitID() string
}

// announceWait prints one line for each wait, also if its counts change, or if it alternates with another.
func (d *Display) announceWait(w View) {
	op, canWait := w.(waiter)
	if !canWait || d.waits[op.WaitID()] {
		return
	}
	if wait := op.Waiting(d.s.Options.Now()); wait != "" {
		d.waits[op.WaitID()] = true
		d.line(output.JoinColon(w.Subject(), wait))
	}
}

// ShowLog prints a log above the progress, under a heading.
func (d *Display) ShowLog(heading string, log []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.quiet {
		return
	}
	if d.area != nil {
		d.area.Draw(d.s.ErrStyle, nil)
		defer d.draw()
	}
	d.line(output.Sanitize(heading))
	_, _ = io.WriteString(d.s.ErrOut, view.Each(log, output.LogLine))
	d.s.RememberLog(log)
}

// erase removes a frame that is no longer true.
func (d *Display) erase() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.area != nil && d.view != nil {
		d.area.Draw(d.s.ErrStyle, nil)
	}
	d.view, d.note = nil, ""
}

// ShowRetry reports a reconnection attempt. It is a client.Retry Notify function.
func (d *Display) ShowRetry(err error, left time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first := d.note == ""
	why := (&clierr.Failure{Err: err}).Error()
	d.note = output.Sanitize(why) + "; retrying"
	if d.area != nil {
		d.draw()
	} else if first {
		d.s.Noticef("%s; retrying for %s", output.Sanitize(why), view.Short(left))
	}
}

func (d *Display) line(line string) { _, _ = io.WriteString(d.s.ErrOut, line+"\n") }

func (d *Display) draw() {
	if d.view == nil && d.note == "" {
		return
	}
	st := d.s.ErrStyle
	if width, height, ok := d.s.Options.Terminal(d.s.ErrOut); ok {
		st.Width, st.Height = width, height
	}
	w := d.view
	if w == nil {
		w = render.OperationView{}
	}
	now := d.s.Options.Now()
	lines := w.Lines(st, now, now.Sub(d.start), d.note)
	for i := range lines {
		lines[i] = output.LocalTimes(lines[i], now)
	}
	d.area.Draw(st, lines)
}

// Close stops the display and keeps its last frame.
func (d *Display) Close() {
	if d.stop == nil {
		return
	}
	close(d.stop)
	<-d.stopped
	d.stop = nil
	if d.area != nil {
		d.area.End()
		d.area = nil
	}
}
