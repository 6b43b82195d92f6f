package output

import (
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// Area is a part of a terminal that is redrawn in place.
type Area struct {
	W     io.Writer
	drawn []int // the width of each line that it shows, in columns
}

// rows returns the area's height, including lines that wrapped when the terminal shrank.
func (a *Area) rows(width int) (n int) {
	for _, columns := range a.drawn {
		n++
		if width > 0 && columns > width {
			n += (columns - 1) / width
		}
	}
	return n
}

// Draw replaces the area's contents. Lines are clipped to the terminal, because overflow cannot be redrawn.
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

// End keeps the last frame and erases any ^C that the terminal echoed.
func (a *Area) End() {
	a.drawn = nil
	_, _ = io.WriteString(a.W, "\r\x1b[2K")
}

// Screen is a full-screen display in the terminal's alternate buffer.
type Screen struct {
	W    io.Writer
	last []string // nil before the first frame
}

// Draw replaces the screen's contents.
func (s *Screen) Draw(st Style, lines []string) {
	var b strings.Builder
	if s.last == nil {
		b.WriteString("\x1b[?1049h\x1b[?25l") // alternate buffer, hidden cursor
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

// Close restores the terminal and prints the last frame.
func (s *Screen) Close() {
	if s.last != nil {
		_, _ = io.WriteString(s.W, "\x1b[?25h\x1b[?1049l"+strings.Join(s.last, "\n")+"\n")
	}
}
