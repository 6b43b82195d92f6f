package progress

import (
	"io"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/view"
)

// Display shows how work comes along, on stderr: stdout is for its outcome. In
// a terminal it draws over itself; elsewhere it writes a line when something
// changed. Close it before anything else is written.
type Display struct {
	s *session.Session

	mu      sync.Mutex
	view    View   // nil before the first answer
	note    string // what is wrong with following it
	start   time.Time
	written string       // the last plain line
	reason  string       // the last plain reason
	hint    string       // the last plain remark
	area    *output.Area // nil when not live
	quiet   bool
	stop    chan struct{}
	stopped chan struct{}
}

// View is a moment of what a display shows. Its strings are clean.
type View interface {
	// Subject names the work, such as its pool.
	Subject() string
	// Plain is where it stands, in one line.
	Plain() string
	// Reason is what holds it up, empty if nothing does.
	Reason() string
	// Lines are the live display at a moment, elapsed after it began.
	Lines(st output.Style, now time.Time, elapsed time.Duration, note string) []string
}

func NewDisplay(s *session.Session) *Display {
	d := &Display{s: s, start: s.Options.Now()}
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

// hinter is work that may have a remark once it has taken long, though nothing changes.
type hinter interface{ Hint(now time.Time) string }

// tick keeps the clock of a live display going, and writes the remarks of another.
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
				if remark := slow.Hint(d.s.Options.Now()); remark != "" && remark != d.hint {
					d.line(d.view.Subject() + ": " + remark)
					d.hint = remark
				}
			}
			d.mu.Unlock()
		}
	}
}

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
}

// ShowRetry says that contact is sought again. It takes part in an effort.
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

// Close ends the display; what it last drew stays.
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
