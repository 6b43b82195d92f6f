// Package terminaltest simulates a terminal, so that a test sees what a person sees.
package terminaltest

import (
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// height is the number of rows of every Terminal.
const height = 24

// Terminal keeps the text that remains after a program has drawn and erased its frames. It drops colors, and breaks lines at its width. It
// is safe for concurrent use.
type Terminal struct {
	width int

	mu          sync.Mutex
	rows        [][]rune
	row, column int
}

// New returns an empty terminal.
func New(width int) *Terminal { return &Terminal{width: width, rows: [][]rune{nil}} }

// Size is the Terminal function of the CLI's options.
func Size(w io.Writer) (width, rows int, ok bool) {
	if t, ok := w.(*Terminal); ok {
		return t.width, height, true
	}
	return 0, 0, false
}

// token matches an escape sequence or one character.
var token = regexp.MustCompile(`(?s)\x1b\[([?0-9;]*)([A-Za-z])|.`)

// Write implements io.Writer. A call must not end within an escape sequence.
func (t *Terminal) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, m := range token.FindAllStringSubmatch(string(p), -1) {
		switch {
		case m[2] != "":
			t.control(m[2], m[1])
		case m[0] == "\r":
			t.column = 0
		case m[0] == "\n":
			t.newLine()
		default:
			t.put([]rune(m[0])[0])
		}
	}
	return len(p), nil
}

// control performs the escape sequences that redraw lines, and ignores the others.
func (t *Terminal) control(command, argument string) {
	switch command {
	case "A":
		n, _ := strconv.Atoi(argument)
		t.row = max(0, t.row-n)
	case "K":
		t.rows[t.row] = nil
	case "J":
		t.rows = append(t.rows[:t.row], nil)
	}
}

func (t *Terminal) newLine() {
	t.row, t.column = t.row+1, 0
	if t.row == len(t.rows) {
		t.rows = append(t.rows, nil)
	}
}

func (t *Terminal) put(r rune) {
	if t.column == t.width {
		t.newLine()
	}
	t.rows[t.row] = append(t.rows[t.row][:min(t.column, len(t.rows[t.row]))], r)
	t.column++
}

// String returns all rows, including those that have scrolled out of view.
func (t *Terminal) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	rows := make([]string, len(t.rows))
	for i, row := range t.rows {
		rows[i] = strings.TrimRight(string(row), " ")
	}
	return strings.Join(rows, "\n")
}
