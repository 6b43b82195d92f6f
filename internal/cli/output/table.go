package output

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/view"
)

// TableOf is a table whose rows need no ids.
func TableOf[T any](items []T, columns []view.Column[T]) view.Table {
	return view.NewTable(items, func(T) string { return "" }, columns)
}

// Table lays out a table. In a terminal it leaves out the spare columns that say nothing, and where there is too little room the others,
// the last ones first.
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

// cell writes one value. A moment is written as how long ago it is, or where that matters, and if it is to come, as it is.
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

func (st Style) Tone(t view.Tone, text string) string {
	codes := map[view.Tone]string{view.Good: "32", view.Busy: "36", view.Warn: "33", view.Bad: "31", view.Quiet: "2"}
	if codes[t] == "" {
		return text
	}
	return st.paint(codes[t], text)
}

// Findings are what a person should know, and what to type.
func (st Style) Findings(now time.Time, all []view.Finding) string {
	var b strings.Builder
	for _, f := range all {
		sign := map[view.Tone]string{view.Bad: "✗ ", view.Warn: "▲ ", view.Quiet: "· "}[f.Tone]
		if !st.Terminal {
			sign = "warning: "
		}
		b.WriteString(st.Tone(f.Tone, strings.TrimSuffix(st.Text(sign+Sanitize(f.Text(now))), "\n")) + "\n")
		for _, more := range []string{f.Names, f.Fix} {
			if more != "" {
				b.WriteString(st.Text("  " + Sanitize(more)))
			}
		}
	}
	return b.String()
}

// Text fits each line of a text into the terminal: what is too long goes on below, with an indent.
func (st Style) Text(s string) string {
	var b strings.Builder
	for line := range strings.Lines(st.Fold(s)) {
		words := strings.Trim(line, " \n")
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		b.WriteString(indent + Wrap(words, st.Width-len(indent), indent+"  ") + "\n")
	}
	return b.String()
}

// ColorSuccess colours the word that begins an outcome.
func (st Style) ColorSuccess(text string) string {
	return successPrefix.ReplaceAllStringFunc(text, st.Green)
}

var successPrefix = regexp.MustCompile(`(?m)^Success:`)

// Fold writes what is beyond ASCII in other ways where the terminal has nothing else.
func (st Style) Fold(text string) string {
	if !st.ASCII {
		return text
	}
	return ascii.Replace(text)
}

var ascii = strings.NewReplacer("→", "->", "–", "-", "·", "-", "×", "x", "÷", "/", "…", "...", "✗", "x", "▲", "!", "●", "+", "○", ".",
	"✓", "+")

// Note is something that a person should know.
func (st Style) Note(tone view.Tone, words string) string {
	return st.Findings(time.Time{}, []view.Finding{{Tone: tone, Message: words}})
}

// JoinParagraphs puts an empty line between the parts of a text that there are.
func JoinParagraphs(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n")
}
