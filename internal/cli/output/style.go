package output

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/doproxy/doproxy/internal/ui/view"
)

// Style describes the capabilities of an output stream. The zero value is a pipe.
type Style struct {
	Terminal bool
	Width    int // columns, 0 when not a terminal
	Height   int
	Color    bool
	ASCII    bool // Unicode is not supported
	// Live allows redrawing lines.
	Live bool
	// Brief omits the details that --verbose shows. It is never set for a pipe.
	Brief bool
}

func (st Style) paint(sgr, s string) string {
	if !st.Color || s == "" {
		return s
	}
	return "\x1b[" + sgr + "m" + s + "\x1b[0m"
}

// Bold returns s in bold.
func (st Style) Bold(s string) string { return st.paint("1", s) }

// Dim returns s dimmed.
func (st Style) Dim(s string) string { return st.paint("2", s) }

// Red returns s in red.
func (st Style) Red(s string) string { return st.paint("31", s) }

// Green returns s in green.
func (st Style) Green(s string) string { return st.paint("32", s) }

// Yellow returns s in yellow.
func (st Style) Yellow(s string) string { return st.paint("33", s) }

// Cyan returns s in cyan.
func (st Style) Cyan(s string) string { return st.paint("36", s) }

// Symbol returns full, or ascii if the output does not support Unicode.
func (st Style) Symbol(full, ascii string) string {
	if st.ASCII {
		return ascii
	}
	return full
}

// Arrow returns a right arrow.
func (st Style) Arrow() string { return st.Symbol("→", "->") }

// Dot returns a separator.
func (st Style) Dot() string { return st.Symbol("·", "-") }

// Clip truncates a line to the terminal's width, preserving escape sequences.
func (st Style) Clip(line string) string { return st.ClipTo(line, st.Width) }

// ClipTo is like Clip with an explicit width.
func (st Style) ClipTo(line string, width int) string {
	if width <= 0 || text.StringWidthWithoutEscSequences(line) <= width {
		return line
	}
	mark := st.Symbol("…", "~")
	return text.Trim(line, width-1) + mark
}

// Bar returns a progress bar of the given width.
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

// Grid is a borderless table with two spaces between columns.
type Grid struct {
	Style  Style
	Header []string
	Rows   [][]string
	// Right lists the zero-based indexes of right-aligned columns.
	Right []int
	// Indent goes before each line.
	Indent string
}

// Add appends a row.
func (g *Grid) Add(cells ...string) { g.Rows = append(g.Rows, cells) }

// String renders the grid, wrapping the last column to fit the terminal.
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

// The last column may wrap if it is wider than lastColumnWrap, but never to less than lastColumnMin.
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

// width returns the widths of the grid and of its last column.
func (g *Grid) width() (all, last int) {
	for _, cells := range g.Rows {
		last = max(last, widest(cells[len(cells)-1]))
	}
	return widest(g.render()), last
}

// widest returns the display width of the longest line.
func widest(s string) (width int) {
	for line := range strings.SplitSeq(s, "\n") {
		width = max(width, text.StringWidthWithoutEscSequences(line))
	}
	return width
}

// Countdown formats a remaining time to the second.
func Countdown(d time.Duration) string {
	if d < time.Minute {
		return view.Short(d)
	}
	return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
}

// utcTime matches the timestamps in server messages.
var utcTime = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)

// LocalTimes converts the timestamps in s to the time zone of now, omitting today's date.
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

// Indented returns text as wrapped, indented and colored lines.
func (st Style) Indented(paint func(string) string, words string) (lines []string) {
	for line := range strings.SplitSeq(Wrap(words, st.Width-2, "  "), "\n") {
		lines = append(lines, paint("  "+line))
	}
	return lines
}
