package output

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/ui/view"
)

// TableOf builds a table without row IDs.
func TableOf[T any](items []T, columns []view.Column[T]) view.Table {
	return view.NewTable(items, func(T) string { return "" }, columns)
}

// Table renders a table. In a terminal it drops empty optional columns, then other optional columns from the right until it fits.
func (st Style) Table(now time.Time, t view.Table, hasHead bool) string {
	if st.Terminal {
		t = t.Compact()
	}
	for {
		g := &Grid{Style: st}
		for _, row := range t.Rows {
			cells := make([]string, len(row.Cells))
			for i, c := range row.Cells {
				cells[i] = st.cell(now, t.Heads[i], c)
			}
			cells[0] = st.Bold(cells[0])
			g.Add(cells...)
		}
		spare := -1
		for i, head := range t.Heads {
			if hasHead && head.IsName {
				g.Header = append(g.Header, Sanitize(head.Text))
			} else if hasHead {
				g.Header = append(g.Header, strings.ToUpper(head.Text))
			}
			if head.Right {
				g.Right = append(g.Right, i)
			}
			if head.Spare {
				spare = i
			}
		}
		if width, last := g.width(); st.Width == 0 || spare < 0 || width-max(0, last-lastColumnWrap) <= st.Width {
			return g.String()
		}
		t = t.Without(spare)
	}
}

// cell formats one value. Times appear as ages unless they are exact or in the future.
func (st Style) cell(now time.Time, head view.Head, c view.Cell) string {
	text := Sanitize(If(st.Terminal, c.Text, c.PipedText()))
	switch {
	case head.Sign && st.Terminal:
		text = map[view.Tone]string{view.Good: "●", view.Bad: "✗", view.Quiet: "○"}[c.Tone]
	case c.Time.IsZero() && head.Text != "":
		text = cmp.Or(text, "-")
	case c.Time.IsZero():
	case c.Clock || c.Exact || c.Time.After(now):
		text = c.Time.UTC().Format(time.RFC3339)
		if st.Terminal {
			text = LocalTimes(text, now)
		}
	default:
		text = view.Short(now.Sub(c.Time))
	}
	return st.Tone(c.Tone, st.Fold(text))
}

// Tone colors text by severity.
func (st Style) Tone(t view.Tone, text string) string {
	codes := map[view.Tone]string{view.Good: "32", view.Busy: "36", view.Warn: "33", view.Bad: "31", view.Quiet: "2"}
	if codes[t] == "" {
		return text
	}
	return st.paint(codes[t], text)
}

// Text wraps each line to the terminal's width, with a hanging indent.
func (st Style) Text(s string) string {
	var b strings.Builder
	for line := range strings.Lines(st.Fold(s)) {
		b.WriteString(st.Wrap(strings.TrimRight(line, " \n")) + "\n")
	}
	return b.String()
}

// ColorSuccess colors "Success:" at the start of lines.
func (st Style) ColorSuccess(text string) string {
	return successPrefix.ReplaceAllStringFunc(text, st.Green)
}

var successPrefix = regexp.MustCompile(`(?m)^Success:`)

// Fold replaces symbols with ASCII if the output does not support Unicode.
func (st Style) Fold(text string) string {
	if !st.ASCII {
		return text
	}
	return ascii.Replace(text)
}

var ascii = strings.NewReplacer("→", "->", "–", "-", "·", "-", "×", "x", "÷", "/", "…", "...", "✗", "x", "▲", "!", "●", "+", "○", ".",
	"✓", "+")

// Note formats a single finding.
func (st Style) Note(tone view.Tone, words string) string {
	return st.Findings(time.Time{}, []view.Finding{{Tone: tone, Message: words}})
}

// JoinParagraphs joins the non-empty parts with blank lines.
func JoinParagraphs(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n")
}
