package output

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/doproxy/doproxy/internal/view"
)

// Style is what an output can show.
type Style struct {
	Terminal bool
	Width    int // columns, 0 when not a terminal
	Height   int
	Color    bool
	ASCII    bool // nothing beyond ASCII
	// Live: lines may be drawn over.
	Live bool
}

func (st Style) paint(sgr, s string) string {
	if !st.Color || s == "" {
		return s
	}
	return "\x1b[" + sgr + "m" + s + "\x1b[0m"
}

func (st Style) Bold(s string) string   { return st.paint("1", s) }
func (st Style) Dim(s string) string    { return st.paint("2", s) }
func (st Style) Red(s string) string    { return st.paint("31", s) }
func (st Style) Green(s string) string  { return st.paint("32", s) }
func (st Style) Yellow(s string) string { return st.paint("33", s) }
func (st Style) Cyan(s string) string   { return st.paint("36", s) }

// Symbol picks the ASCII form where the output has no other.
func (st Style) Symbol(full, ascii string) string {
	if st.ASCII {
		return ascii
	}
	return full
}

func (st Style) Arrow() string { return st.Symbol("→", "->") }
func (st Style) Dot() string   { return st.Symbol("·", "-") }

// Clip cuts a line to the style's width, colours kept whole.
func (st Style) Clip(line string) string { return st.ClipTo(line, st.Width) }

func (st Style) ClipTo(line string, width int) string {
	if width <= 0 || text.StringWidthWithoutEscSequences(line) <= width {
		return line
	}
	mark := st.Symbol("…", "~")
	return text.Trim(line, width-1) + mark
}

// Bar is done of total as a line of width columns.
func (st Style) Bar(done, total, width int) string {
	full := width
	if total > 0 {
		full = min(width, max(0, done*width/total))
	}
	if total <= 0 && done <= 0 {
		full = 0
	}
	paint := st.Cyan
	if total > 0 && done >= total {
		paint = st.Green
	}
	return paint(strings.Repeat(st.Symbol("━", "="), full)) + st.Dim(strings.Repeat(st.Symbol("─", "."), width-full))
}

// Wrap breaks words at width columns, each further line with the indent.
func Wrap(words string, width int, indent string) string {
	if width <= len(indent)+20 {
		return words
	}
	lines := strings.Split(text.WrapSoft(words, width-len(indent)), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n"+indent)
}

// Grid lays rows out in columns with two spaces in between and no frame.
type Grid struct {
	Style  Style
	Header []string
	Rows   [][]string
	// Right names the columns, from 0, that are aligned to the right.
	Right []int
	// Indent goes before each line.
	Indent string
}

func (g *Grid) Add(cells ...string) { g.Rows = append(g.Rows, cells) }

// String gives the last column several lines where the terminal is too narrow for one.
func (g *Grid) String() string {
	if width, last := g.width(); g.Style.Width > 0 && width > g.Style.Width {
		for _, cells := range g.Rows {
			cells[len(cells)-1] = text.WrapSoft(cells[len(cells)-1], max(lastColumnMin, last-width+g.Style.Width))
		}
	}
	var b strings.Builder
	for line := range strings.Lines(g.render()) {
		b.WriteString(g.Style.Clip(line[:len(line)-1]) + "\n")
	}
	return b.String()
}

// The last column may take several lines when it is wider than goodLast, and is never narrower than leastLast.
const lastColumnWrap, lastColumnMin = 25, 20

func (g *Grid) render() string {
	t := table.NewWriter()
	t.SetStyle(table.Style{Box: table.BoxStyle{PaddingRight: "  "}})
	var configs []table.ColumnConfig
	for _, i := range g.Right {
		configs = append(configs, table.ColumnConfig{Number: i + 1, Align: text.AlignRight})
	}
	t.SetColumnConfigs(configs)
	if g.Header != nil {
		row := table.Row{}
		for _, cell := range g.Header {
			row = append(row, g.Style.Dim(cell))
		}
		t.AppendRow(row)
	}
	for _, cells := range g.Rows {
		row := table.Row{}
		for _, cell := range cells {
			row = append(row, cell)
		}
		t.AppendRow(row)
	}
	var b strings.Builder
	for line := range strings.SplitSeq(t.Render(), "\n") {
		b.WriteString(strings.TrimRight(g.Indent+line, " ") + "\n")
	}
	return b.String()
}

// width is that of the whole, and that of the last column.
func (g *Grid) width() (all, last int) {
	for _, cells := range g.Rows {
		last = max(last, widest(cells[len(cells)-1]))
	}
	return widest(g.render()), last
}

// widest is how many columns the widest line of a text takes.
func widest(s string) (width int) {
	for line := range strings.SplitSeq(s, "\n") {
		width = max(width, text.StringWidthWithoutEscSequences(line))
	}
	return width
}

// Countdown is a time that is left, of which a person watches the seconds.
func Countdown(d time.Duration) string {
	if d < time.Minute {
		return view.Short(d)
	}
	return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
}

// utcTime is how nodes write a moment in their messages.
var utcTime = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)

// LocalTimes puts the moments in a text into the time of the person at the
// terminal, without the date if they are of the same day as now.
func LocalTimes(s string, now time.Time) string {
	return utcTime.ReplaceAllStringFunc(s, func(moment string) string {
		t, err := time.Parse(time.RFC3339, moment)
		if err != nil {
			return moment
		}
		if t = t.In(now.Location()); t.Format(time.DateOnly) == now.Format(time.DateOnly) {
			return t.Format(time.TimeOnly)
		}
		return t.Format(time.DateTime)
	})
}

// Indented is words below the bars, as many lines as they need.
func (st Style) Indented(paint func(string) string, words string) (lines []string) {
	for line := range strings.SplitSeq(Wrap(words, st.Width-2, "  "), "\n") {
		lines = append(lines, paint("  "+line))
	}
	return lines
}
