package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
)

// display shows how work comes along, on stderr: stdout is for its outcome. In
// a terminal it draws over itself; elsewhere it writes a line when something
// changed. Close it before anything else is written.
type display struct {
	s *session

	mu      sync.Mutex
	now     work   // nil before the first answer
	note    string // what is wrong with following it
	start   time.Time
	written string // the last plain line
	reason  string // the last plain reason
	remark  string // the last plain remark
	area    *area  // nil when not live
	quiet   bool
	stop    chan struct{}
	stopped chan struct{}
}

// work is a moment of what a display shows. Its strings are clean.
type work interface {
	// title names the work, such as its pool.
	title() string
	// plain is where it stands, in one line.
	plain() string
	// reason is what holds it up, empty if nothing does.
	reason() string
	// lines are the live display at a moment, elapsed after it began.
	lines(st style, now time.Time, elapsed time.Duration, note string) []string
}

func (s *session) display() *display {
	d := &display{s: s, start: s.opts.Now()}
	d.quiet = s.flags.noProgress || s.format == "json"
	if d.quiet {
		return d
	}
	if s.errStyle.live {
		d.area = &area{w: s.err}
	}
	d.stop, d.stopped = make(chan struct{}), make(chan struct{})
	go d.tick()
	return d
}

// slowWork is work that may have a remark once it has taken long, though nothing changes.
type slowWork interface{ remark(now time.Time) string }

// tick keeps the clock of a live display going, and writes the remarks of another.
func (d *display) tick() {
	defer close(d.stopped)
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-d.stop:
			return
		case <-t.C:
			d.mu.Lock()
			if slow, ok := d.now.(slowWork); d.area != nil {
				d.draw()
			} else if ok {
				if remark := slow.remark(d.s.opts.Now()); remark != "" && remark != d.remark {
					d.line(d.now.title() + ": " + remark)
					d.remark = remark
				}
			}
			d.mu.Unlock()
		}
	}
}

func (d *display) show(w work) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.now, d.note = w, ""
	if d.quiet {
		return
	}
	if d.area != nil {
		d.draw()
		return
	}
	if line := w.plain(); line != d.written {
		d.line(line)
		d.written = line
	}
	if reason := w.reason(); reason != d.reason {
		if reason != "" {
			d.line(w.title() + ": held up: " + reason)
		}
		d.reason = reason
	}
}

// lost says that contact is sought again. It takes part in an effort.
func (d *display) lost(err error, left time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	first := d.note == ""
	why := (&Failure{Err: err}).Error()
	d.note = clean(why) + "; retrying"
	if d.area != nil {
		d.draw()
	} else if first {
		d.s.noticef("%s; retrying for %s", clean(why), short(left))
	}
}

func (d *display) line(line string) { _, _ = io.WriteString(d.s.err, line+"\n") }

func (d *display) draw() {
	if d.now == nil && d.note == "" {
		return
	}
	st := d.s.errStyle
	if width, height, ok := d.s.opts.Terminal(d.s.err); ok {
		st.width, st.height = width, height
	}
	w := d.now
	if w == nil {
		w = operationView{}
	}
	now := d.s.opts.Now()
	lines := w.lines(st, now, now.Sub(d.start), d.note)
	for i := range lines {
		lines[i] = localTimes(lines[i], now)
	}
	d.area.draw(st, lines)
}

// close ends the display; what it last drew stays.
func (d *display) close() {
	if d.stop == nil {
		return
	}
	close(d.stop)
	<-d.stopped
	d.stop = nil
	if d.area != nil {
		d.area.end()
		d.area = nil
	}
}

// area is the part of a terminal that is drawn over and over.
type area struct {
	w     io.Writer
	drawn []int // the width of each line that it shows, in columns
}

// rows is how many rows of a terminal the area takes: when that got narrower, it
// broke lines that were drawn.
func (a *area) rows(width int) (n int) {
	for _, columns := range a.drawn {
		n++
		if width > 0 && columns > width {
			n += (columns - 1) / width
		}
	}
	return n
}

// draw replaces what the area shows. Lines past the terminal's height or width
// are cut: they could not be drawn over.
func (a *area) draw(st style, lines []string) {
	var b strings.Builder
	b.WriteString("\x1b[?25l") // no cursor while drawing
	if rows := a.rows(st.width); rows > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", rows)
	}
	if st.height > 1 && len(lines) > st.height-1 {
		lines = lines[:st.height-1]
	}
	a.drawn = a.drawn[:0]
	for _, line := range lines {
		line = st.clip(line)
		a.drawn = append(a.drawn, text.StringWidthWithoutEscSequences(line))
		b.WriteString("\r\x1b[2K" + line + "\n")
	}
	b.WriteString("\x1b[J\x1b[?25h")
	_, _ = io.WriteString(a.w, b.String())
}

// end leaves what was drawn, and takes away what the terminal itself may have
// put behind it: the ^C of an interrupt.
func (a *area) end() {
	a.drawn = nil
	_, _ = io.WriteString(a.w, "\r\x1b[2K")
}

// screen is a whole terminal, drawn over and over. What stood there before comes
// back at its end, with what was drawn last below it.
type screen struct {
	w    io.Writer
	last []string // nil before the first drawing
}

func (s *screen) draw(st style, lines []string) {
	var b strings.Builder
	if s.last == nil {
		b.WriteString("\x1b[?1049h\x1b[?25l") // the other screen, without a cursor
	}
	b.WriteString("\x1b[H")
	if st.height > 1 && len(lines) > st.height-1 {
		lines = lines[:st.height-1]
	}
	s.last = make([]string, len(lines))
	for i, line := range lines {
		s.last[i] = st.clip(line)
		b.WriteString(s.last[i] + "\x1b[K\r\n")
	}
	b.WriteString("\x1b[J")
	_, _ = io.WriteString(s.w, b.String())
}

func (s *screen) close() {
	if s.last != nil {
		_, _ = io.WriteString(s.w, "\x1b[?25h\x1b[?1049l"+strings.Join(s.last, "\n")+"\n")
	}
}
