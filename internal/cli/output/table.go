package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// list shows resources. On a pipe each has its line, or without one the texts of the columns; with -o json they are a member of an
// object. none is said where there are none.
func list[T proto.Message](s *session, member string, items []T, columns []view.Column[T], line func(T) string, none string) error {
	switch {
	case s.format == "json":
		return writeJSON(s.out, map[string]any{member: protoList(items)})
	case len(items) == 0 && none != "":
		s.tell(none + "\n")
	case s.format == "table" || line == nil:
		s.tell(s.style.table(s.opts.Now(), tableOf(items, columns), s.format == "table"))
	default:
		s.tell(view.Each(items, func(item T) string { return line(cleaned(item)) }))
	}
	return nil
}

// show writes how a command ended: the value with -o json, otherwise the text.
func (s *session) show(value any, text string) error {
	if s.format != "json" {
		s.tell(text)
		return nil
	}
	if m, isMessage := value.(proto.Message); isMessage {
		value = protoJSON(m)
	}
	return writeJSON(s.out, value)
}

// outcome is show with a format, whose arguments are cleaned.
func (s *session) outcome(value any, format string, args ...any) error {
	for i, arg := range args {
		if text, isText := arg.(string); isText {
			args[i] = clean(text)
		}
	}
	return s.show(value, fmt.Sprintf(format, args...))
}

// either picks the words for what would be done, or for what is done.
func either[T any](is bool, yes, no T) T {
	if is {
		return yes
	}
	return no
}

// tableOf is a table whose rows need no ids.
func tableOf[T any](items []T, columns []view.Column[T]) view.Table {
	return view.NewTable(items, func(T) string { return "" }, columns)
}

// table lays out a table. In a terminal it leaves out the spare columns that say nothing, and where there is too little room the others,
// the last ones first.
func (st style) table(now time.Time, t view.Table, hasHead bool) string {
	if st.terminal {
		t = t.Compact()
	}
	for {
		g := &grid{st: st}
		for _, row := range t.Rows {
			cells := make([]string, len(row.Cells))
			for i, c := range row.Cells {
				cells[i] = st.cell(now, t.Heads[i], c)
			}
			cells[0] = st.bold(cells[0])
			g.add(cells...)
		}
		spare := -1
		for i, head := range t.Heads {
			if hasHead && head.IsName {
				g.head = append(g.head, clean(head.Text))
			} else if hasHead {
				g.head = append(g.head, strings.ToUpper(head.Text))
			}
			if head.Right {
				g.right = append(g.right, i)
			}
			if head.Spare {
				spare = i
			}
		}
		if width, last := g.width(); st.width == 0 || spare < 0 || width-max(0, last-goodLast) <= st.width {
			return g.String()
		}
		t = t.Without(spare)
	}
}

// cell writes one value. A moment is written as how long ago it is, or where that matters, and if it is to come, as it is.
func (st style) cell(now time.Time, head view.Head, c view.Cell) string {
	text := clean(either(st.terminal, c.Text, c.PipedText()))
	switch {
	case head.Sign && st.terminal:
		text = map[view.Tone]string{view.Good: "●", view.Bad: "✗", view.Quiet: "○"}[c.Tone]
	case c.Time.IsZero() && head.Text != "":
		text = cmp.Or(text, "-")
	case c.Time.IsZero():
	case c.Clock || c.Exact || c.Time.After(now):
		text = c.Time.UTC().Format(time.RFC3339)
		if st.terminal {
			text = localTimes(text, now)
		}
	default:
		text = view.Short(now.Sub(c.Time))
	}
	return st.tone(c.Tone, st.fold(text))
}

func (st style) tone(t view.Tone, text string) string {
	codes := map[view.Tone]string{view.Good: "32", view.Busy: "36", view.Warn: "33", view.Bad: "31", view.Quiet: "2"}
	if codes[t] == "" {
		return text
	}
	return st.paint(codes[t], text)
}

// findings are what a person should know, and what to type.
func (st style) findings(now time.Time, all []view.Finding) string {
	var b strings.Builder
	for _, f := range all {
		sign := map[view.Tone]string{view.Bad: "✗ ", view.Warn: "▲ ", view.Quiet: "· "}[f.Tone]
		if !st.terminal {
			sign = "warning: "
		}
		b.WriteString(st.tone(f.Tone, strings.TrimSuffix(st.text(sign+clean(f.Text(now))), "\n")) + "\n")
		for _, more := range []string{f.Names, f.Fix} {
			if more != "" {
				b.WriteString(st.text("  " + clean(more)))
			}
		}
	}
	return b.String()
}

// text fits each line of a text into the terminal: what is too long goes on below, with an indent.
func (st style) text(s string) string {
	var b strings.Builder
	for line := range strings.Lines(st.fold(s)) {
		words := strings.Trim(line, " \n")
		indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
		b.WriteString(indent + wrap(words, st.width-len(indent), indent+"  ") + "\n")
	}
	return b.String()
}

// success colours the word that begins an outcome.
func (st style) success(text string) string { return succeeds.ReplaceAllStringFunc(text, st.green) }

var succeeds = regexp.MustCompile(`(?m)^Success:`)

// fold writes what is beyond ASCII in other ways where the terminal has nothing else.
func (st style) fold(text string) string {
	if !st.ascii {
		return text
	}
	return ascii.Replace(text)
}

var ascii = strings.NewReplacer("→", "->", "–", "-", "·", "-", "×", "x", "÷", "/", "…", "...", "✗", "x", "▲", "!", "●", "+", "○", ".",
	"✓", "+")

// note is something that a person should know.
func (st style) note(tone view.Tone, words string) string {
	return st.findings(time.Time{}, []view.Finding{{Tone: tone, Message: words}})
}

// poolsText shows pools, what goes on in them, and what a person should know.
func (s *session) poolsText(pools []*doproxyv1.Pool) string {
	if s.format == "table" && len(pools) > 0 {
		return poolsTable(s.style, s.opts.Now(), pools)
	}
	return poolsPlain(s.opts.Now(), pools)
}

func poolsPlain(now time.Time, pools []*doproxyv1.Pool) string {
	text := view.Each(pools, func(p *doproxyv1.Pool) string { return view.PoolLine(now, cleaned(p)) })
	return cmp.Or(text+view.Each(pools, func(p *doproxyv1.Pool) string { return view.WarningLines(cleaned(p)) }), noPools)
}

const noPools = "There are no pools. Define one in a file and run doproxy apply -f FILE.\n"

func poolsTable(st style, now time.Time, pools []*doproxyv1.Pool) string {
	return joinedParts(st.table(now, tableOf(pools, view.PoolColumns), true)+st.poolNotes(now, pools, nil),
		st.findings(now, view.PoolFindings(now, pools, nil)))
}

func (st style) poolNotes(now time.Time, pools []*doproxyv1.Pool, shown []*doproxyv1.Condition) string {
	return st.text(view.Each(pools, func(p *doproxyv1.Pool) string { return view.PoolNotes(now, cleaned(p), shown) }))
}

// joinedParts puts an empty line between the parts of a text that there are.
func joinedParts(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n")
}

// memberNotes are what is wrong with the members of the store, and what it can lose.
func (st style) memberNotes(now time.Time, m *doproxyv1.Membership) string {
	m = cleaned(m)
	return st.findings(now, view.MemberFindings(now, m)) + voterText(st, m)
}

// voterText is what the store can lose, and what to do about it.
func voterText(st style, m *doproxyv1.Membership) string {
	return st.findings(time.Time{}, view.VoterFindings(cleaned(m))) + st.text(view.VoterSummary(m))
}

// removalText is what the removal of a member leaves.
func removalText(st style, now time.Time, plan *doproxyv1.RemoveMemberResponse) string {
	plan = cleaned(plan)
	gone, names := plan.GetRemoved(), []string(nil)
	for _, one := range plan.GetRemaining().GetMembers() {
		names = append(names, nodeID(one.GetNode()))
	}
	id := nodeID(gone.GetNode())
	text := st.text(fmt.Sprintf("%s (%s) will be removed from the store; remaining: %s.\n", id, view.MemberState(now, gone),
		noneOr(listed(names))))
	if gone.GetLeader() {
		text += st.note(view.Warn, id+" is the store's leader: another member takes over first")
	}
	if gone.GetHealthy() {
		text += st.note(view.Warn, id+" is healthy: after removal, its agent has no store until it rejoins")
	}
	if plan.GetLosesQuorum() {
		text += st.note(view.Bad, "the store will lose quorum until a majority of its voters is healthy")
	}
	return text + voterText(st, plan.GetRemaining())
}

// explainText is one screen with all that the autoscaler knows of a pool.
func explainText(st style, now time.Time, a *doproxyv1.Autoscaler) string {
	var parts []string
	for _, part := range view.Explain(now, cleaned(a)) {
		text := st.text(part.Text)
		if len(part.Table.Rows) > 0 {
			text = st.table(now, part.Table, true)
		}
		parts = append(parts, text)
	}
	return joinedParts(parts...)
}
