package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// style is what an output can show.
type style struct {
	terminal bool
	width    int // columns, 0 when not a terminal
	height   int
	color    bool
	ascii    bool // nothing beyond ASCII
	// live: lines may be drawn over.
	live bool
}

func (c *commands) styleOf(w io.Writer) style {
	width, height, ok := c.opts.Terminal(w)
	if !ok {
		return style{}
	}
	dumb := c.opts.Getenv("TERM") == "dumb"
	return style{
		terminal: true, width: width, height: height,
		color: !dumb && c.opts.Getenv("NO_COLOR") == "",
		ascii: dumb || !utf8Locale(c.opts.Getenv),
		live:  !dumb && !c.flags.noProgress,
	}
}

// utf8Locale is true also when no locale is set: the terminal is the user's
// own, far from the node whose environment is bare.
func utf8Locale(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := getenv(name); v != "" {
			v = strings.ToLower(v)
			return strings.Contains(v, "utf-8") || strings.Contains(v, "utf8")
		}
	}
	return true
}

func (st style) paint(sgr, s string) string {
	if !st.color || s == "" {
		return s
	}
	return "\x1b[" + sgr + "m" + s + "\x1b[0m"
}

func (st style) bold(s string) string   { return st.paint("1", s) }
func (st style) dim(s string) string    { return st.paint("2", s) }
func (st style) red(s string) string    { return st.paint("31", s) }
func (st style) green(s string) string  { return st.paint("32", s) }
func (st style) yellow(s string) string { return st.paint("33", s) }
func (st style) cyan(s string) string   { return st.paint("36", s) }

// sign picks the ASCII form where the output has no other.
func (st style) sign(full, ascii string) string {
	if st.ascii {
		return ascii
	}
	return full
}

func (st style) arrow() string { return st.sign("→", "->") }
func (st style) dot() string   { return st.sign("·", "-") }

// clip cuts a line to the style's width, colours kept whole.
func (st style) clip(line string) string { return st.clipTo(line, st.width) }

func (st style) clipTo(line string, width int) string {
	if width <= 0 || text.StringWidthWithoutEscSequences(line) <= width {
		return line
	}
	mark := st.sign("…", "~")
	return text.Trim(line, width-1) + mark
}

// bar is done of total as a line of width columns.
func (st style) bar(done, total, width int) string {
	full := width
	if total > 0 {
		full = min(width, max(0, done*width/total))
	}
	if total <= 0 && done <= 0 {
		full = 0
	}
	paint := st.cyan
	if total > 0 && done >= total {
		paint = st.green
	}
	return paint(strings.Repeat(st.sign("━", "="), full)) + st.dim(strings.Repeat(st.sign("─", "."), width-full))
}

// wrap breaks words at width columns, each further line with the indent.
func wrap(words string, width int, indent string) string {
	if width <= len(indent)+20 {
		return words
	}
	lines := strings.Split(text.WrapSoft(words, width-len(indent)), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " ")
	}
	return strings.Join(lines, "\n"+indent)
}

// grid lays rows out in columns with two spaces in between and no frame.
type grid struct {
	st   style
	head []string
	rows [][]string
	// right names the columns, from 0, that are aligned to the right.
	right []int
	// indent goes before each line.
	indent string
}

func (g *grid) add(cells ...string) { g.rows = append(g.rows, cells) }

// String gives the last column several lines where the terminal is too narrow for one.
func (g *grid) String() string {
	if width, last := g.width(); g.st.width > 0 && width > g.st.width {
		for _, cells := range g.rows {
			cells[len(cells)-1] = text.WrapSoft(cells[len(cells)-1], max(leastLast, last-width+g.st.width))
		}
	}
	var b strings.Builder
	for line := range strings.Lines(g.render()) {
		b.WriteString(g.st.clip(line[:len(line)-1]) + "\n")
	}
	return b.String()
}

// The last column may take several lines when it is wider than goodLast, and is never narrower than leastLast.
const goodLast, leastLast = 25, 20

func (g *grid) render() string {
	t := table.NewWriter()
	t.SetStyle(table.Style{Box: table.BoxStyle{PaddingRight: "  "}})
	var configs []table.ColumnConfig
	for _, i := range g.right {
		configs = append(configs, table.ColumnConfig{Number: i + 1, Align: text.AlignRight})
	}
	t.SetColumnConfigs(configs)
	if g.head != nil {
		row := table.Row{}
		for _, cell := range g.head {
			row = append(row, g.st.dim(cell))
		}
		t.AppendRow(row)
	}
	for _, cells := range g.rows {
		row := table.Row{}
		for _, cell := range cells {
			row = append(row, cell)
		}
		t.AppendRow(row)
	}
	var b strings.Builder
	for line := range strings.SplitSeq(t.Render(), "\n") {
		b.WriteString(strings.TrimRight(g.indent+line, " ") + "\n")
	}
	return b.String()
}

// width is that of the whole, and that of the last column.
func (g *grid) width() (all, last int) {
	for _, cells := range g.rows {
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

// countdown is a time that is left, of which a person watches the seconds.
func countdown(d time.Duration) string {
	if d < time.Minute {
		return short(d)
	}
	return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
}

// utcTime is how nodes write a moment in their messages.
var utcTime = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z`)

// localTimes puts the moments in a text into the time of the person at the
// terminal, without the date if they are of the same day as now.
func localTimes(s string, now time.Time) string {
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

// clean takes out what could steer a terminal: much of what is shown was
// written elsewhere.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case unicode.IsControl(r), r == '\u2028', r == '\u2029', unicode.Is(unicode.Bidi_Control, r):
			return -1
		}
		return r
	}, s)
}

// cleaned is a copy of m with all its strings clean.
func cleaned[M proto.Message](m M) M {
	c := proto.Clone(m).(M)
	cleanMessage(c.ProtoReflect())
	return c
}

func cleanMessage(m protoreflect.Message) {
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case fd.IsMap():
		case fd.IsList() && fd.Kind() == protoreflect.StringKind:
			for i := range v.List().Len() {
				v.List().Set(i, protoreflect.ValueOfString(clean(v.List().Get(i).String())))
			}
		case fd.IsList() && fd.Kind() == protoreflect.MessageKind:
			for i := range v.List().Len() {
				cleanMessage(v.List().Get(i).Message())
			}
		case fd.Kind() == protoreflect.StringKind:
			m.Set(fd, protoreflect.ValueOfString(clean(v.String())))
		case fd.Kind() == protoreflect.MessageKind:
			cleanMessage(v.Message())
		}
		return true
	})
}
