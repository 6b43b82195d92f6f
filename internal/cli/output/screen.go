package output

import (
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// Area is the part of a terminal that is drawn over and over.
type Area struct {
	W     io.Writer
	drawn []int // the width of each line that it shows, in columns
}

// rows is how many rows of a terminal the area takes: when that got narrower, it
// broke lines that were drawn.
func (a *Area) rows(width int) (n int) {
	for _, columns := range a.drawn {
		n++
		if width > 0 && columns > width {
			n += (columns - 1) / width
		}
	}
	return n
}

// Draw replaces what the area shows. Lines past the terminal's height or width
// are cut: they could not be drawn over.
func (a *Area) Draw(st Style, lines []string) {
	var b strings.Builder
	b.WriteString("\x1b[?25l") // no cursor while drawing
	if rows := a.rows(st.Width); rows > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", rows)
	}
	if st.Height > 1 && len(lines) > st.Height-1 {
		lines = lines[:st.Height-1]
	}
	a.drawn = a.drawn[:0]
	for _, line := range lines {
		line = st.Clip(line)
		a.drawn = append(a.drawn, text.StringWidthWithoutEscSequences(line))
		b.WriteString("\r\x1b[2K" + line + "\n")
	}
	b.WriteString("\x1b[J\x1b[?25h")
	_, _ = io.WriteString(a.W, b.String())
}

// End leaves what was drawn, and takes away what the terminal itself may have
// put behind it: the ^C of an interrupt.
func (a *Area) End() {
	a.drawn = nil
	_, _ = io.WriteString(a.W, "\r\x1b[2K")
}

// Screen is a whole terminal, drawn over and over. What stood there before comes
// back at its end, with what was drawn last below it.
type Screen struct {
	W    io.Writer
	last []string // nil before the first drawing
}

func (s *Screen) Draw(st Style, lines []string) {
	var b strings.Builder
	if s.last == nil {
		b.WriteString("\x1b[?1049h\x1b[?25l") // the other screen, without a cursor
	}
	b.WriteString("\x1b[H")
	if st.Height > 1 && len(lines) > st.Height-1 {
		lines = lines[:st.Height-1]
	}
	s.last = make([]string, len(lines))
	for i, line := range lines {
		s.last[i] = st.Clip(line)
		b.WriteString(s.last[i] + "\x1b[K\r\n")
	}
	b.WriteString("\x1b[J")
	_, _ = io.WriteString(s.W, b.String())
}

func (s *Screen) Close() {
	if s.last != nil {
		_, _ = io.WriteString(s.W, "\x1b[?25h\x1b[?1049l"+strings.Join(s.last, "\n")+"\n")
	}
}
