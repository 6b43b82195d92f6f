package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ApplyText describes the changes to a pool. A brief style omits the fields of a new pool, for which there is PoolSummary.
func ApplyText(st output.Style, res *doproxyv1.PoolChange, dryRun bool) string {
	word := changeWord(res.GetChanges(), dryRun)
	if res.GetCreated() {
		word = output.If(dryRun, "would be created", "created")
	}
	head := st.Bold(output.PoolID(output.Sanitize(res.GetPool().GetName()))) + ": " + word + "\n"
	if res.GetCreated() && st.Brief {
		return head
	}
	return head + ChangesText(st, res.GetChanges())
}

// PoolSummary says what a pool runs, what it costs and where clients reach it. status may be nil.
func PoolSummary(st output.Style, p *doproxyv1.Pool, status *doproxyv1.GetStatusResponse) string {
	return factLines(st, "  ", view.PoolFacts(output.Sanitized(p), output.Sanitized(status)))
}

// PoolSite says where clients reach a pool, and which DNS records are missing. status may be nil.
func PoolSite(st output.Style, indent string, p *doproxyv1.Pool, status *doproxyv1.GetStatusResponse) string {
	return factLines(st, indent, view.SiteFacts(output.Sanitized(p), output.Sanitized(status)))
}

// factLines aligns the facts that have a value.
func factLines(st output.Style, indent string, facts []view.Fact) string {
	facts = slices.DeleteFunc(facts, func(f view.Fact) bool { return f.Value == "" })
	width := 0
	for _, f := range facts {
		width = max(width, len(f.Label))
	}
	hanging := indent + strings.Repeat(" ", width+2)
	return view.Each(facts, func(f view.Fact) string {
		return indent + st.Dim(fmt.Sprintf("%-*s", width, f.Label)) + "  " + output.Wrap(st.Fold(f.Value), st.Width, hanging) + "\n"
	})
}

// SettingsText describes the changes to the cluster settings.
func SettingsText(st output.Style, res *doproxyv1.SettingsChange, dryRun bool) string {
	return st.Bold("settings") + ": " + changeWord(res.GetChanges(), dryRun) + "\n" + ChangesText(st, res.GetChanges())
}

// SettingsWarnings returns the warnings about the cluster settings.
func SettingsWarnings(s *doproxyv1.Settings) []string {
	return lists.Map(s.GetWarnings(), func(w *doproxyv1.SettingsWarning) string { return view.Key(w.GetField()) + ": " + w.GetMessage() })
}

func changeWord(changes []*doproxyv1.FieldChange, dryRun bool) string {
	switch {
	case len(changes) == 0:
		return "unchanged"
	case dryRun:
		return "would change"
	}
	return "changed"
}

// PoolWarnings returns the warnings about a pool's specification.
func PoolWarnings(p *doproxyv1.Pool) []string {
	return lists.Map(p.GetWarnings(), func(w *doproxyv1.PoolWarning) string {
		return output.PoolID(p.GetName()) + ": " + view.Key(w.GetField()) + ": " + w.GetMessage()
	})
}

// NotesText returns the remarks on a pool's change that need no action, one per line.
func NotesText(res *doproxyv1.PoolChange) string { return NoteLines(res.GetNotes()) }

// NoteLines returns remarks that need no action, one per line.
func NoteLines(notes []string) string {
	return view.Each(notes, func(note string) string { return "  note: " + output.Sanitize(note) + "\n" })
}

// ForecastText describes the expected effect of a request, one sentence per line. It is empty without a forecast.
func ForecastText(st output.Style, f *doproxyv1.Forecast) string {
	return st.Text(view.ForecastText(output.Sanitized(f)))
}

// fieldsText lists the fields that are set in a message, one per line. It omits lists of messages.
func fieldsText(st output.Style, m proto.Message) string {
	g := &output.Grid{Style: st}
	addFields(g, "", m.ProtoReflect())
	return g.String()
}

func addFields(g *output.Grid, prefix string, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		name, v, isMessage := prefix+string(fd.Name()), m.Get(fd), fd.Kind() == protoreflect.MessageKind && !fd.IsMap()
		switch {
		case !m.Has(fd), fd.IsList() && isMessage:
		case name == "traffic_problem" && g.Style.Terminal: // it follows the fields, with its cause
		case isMessage && strings.HasPrefix(string(fd.Message().FullName()), "doproxy."):
			addFields(g, name+".", v.Message())
		case name == "cost_hourly_micros", name == "price_hourly_micros":
			g.Add(g.Style.Dim(strings.TrimSuffix(name, "_micros")), view.Hourly(v.Int()))
		case fd.Kind() == protoreflect.StringKind && !fd.IsList():
			g.Add(g.Style.Dim(name), output.Sanitize(fieldValue(g.Style, v.String(), (g.Style.Width-30)/2)))
		default:
			g.Add(g.Style.Dim(name), output.Sanitize(strings.Trim(string(output.FieldJSON(fd, m)), `"`)))
		}
	}
}

// PoolText describes a pool in full, one field per line.
func PoolText(st output.Style, now time.Time, p *doproxyv1.Pool) string {
	fields := fieldsText(st, p)
	p = output.Sanitized(p)
	variants := ""
	if len(p.GetVariantStatuses()) > 0 {
		variants = st.Table(now, output.TableOf(p.GetVariantStatuses(), view.VariantColumns), true) + st.Text(view.VariantNotes(now, p))
		p.VariantStatuses = nil // the table has them
	}
	findings := view.PoolFindings(p)
	return output.JoinParagraphs(fields, variants, poolNotes(st, now, []*doproxyv1.Pool{p}, nil), st.Findings(now, findings))
}

// OrdersText lists the hosts for which certificates will be ordered.
func OrdersText(hosts []string) string {
	if len(hosts) == 0 {
		return ""
	}
	return "  certificates to order: " + output.ShortList(hosts) + "\n"
}

// PoolsPlain lists pools for a pipe.
func PoolsPlain(now time.Time, pools []*doproxyv1.Pool) string {
	text := view.Each(pools, func(p *doproxyv1.Pool) string { return view.PoolLine(now, output.Sanitized(p)) })
	return cmp.Or(text+view.Each(pools, func(p *doproxyv1.Pool) string { return view.WarningLines(output.Sanitized(p)) }), noPools)
}

const noPools = "There are no pools. Define one in a file and run doproxy apply -f FILE.\n"

// PoolsTable lists pools and their problems for a terminal.
func PoolsTable(st output.Style, now time.Time, pools []*doproxyv1.Pool) string {
	return output.JoinParagraphs(st.Table(now, output.TableOf(pools, view.PoolColumns), true)+poolNotes(st, now, pools, nil),
		st.Findings(now, view.PoolFindings(pools...)))
}

func poolNotes(st output.Style, now time.Time, pools []*doproxyv1.Pool, shown []*doproxyv1.Condition) string {
	return st.Text(view.Each(pools, func(p *doproxyv1.Pool) string { return view.PoolNotes(now, output.Sanitized(p), shown) }))
}

// ExplainText explains a pool's latest autoscaling decision.
func ExplainText(st output.Style, now time.Time, a *doproxyv1.Autoscaler) string {
	var parts []string
	for _, part := range view.Explain(now, output.Sanitized(a)) {
		text := st.Text(part.Text)
		if len(part.Table.Rows) > 0 {
			text = st.Table(now, part.Table, true)
		}
		parts = append(parts, text)
	}
	return output.JoinParagraphs(parts...)
}

// ScaleText describes the result of a scale request.
func ScaleText(st output.Style, res *doproxyv1.ScalePoolResponse, dryRun bool) string {
	text := sizeText(st, res, dryRun)
	if o := res.GetOverride(); o != nil {
		text += fmt.Sprintf("  %s\n", view.OverrideText(o))
	}
	return text
}

func sizeText(st output.Style, res *doproxyv1.ScalePoolResponse, dryRun bool) string {
	pool, before, after := output.PoolID(output.Sanitize(res.GetPool().GetName())), res.GetPreviousDesired(), res.GetPool().GetDesired()
	there := res.GetPool().GetServing() + res.GetPool().GetStarting()
	label := output.If(st.Terminal, "desired", "wanted") // piped output keeps its released labels
	switch {
	case before == after && there > after: // for example, surplus kept after restoring an old store
		return fmt.Sprintf("%s: %s %d already, and %d are there: the others are removed\n", pool, label, after, there)
	case before == after:
		return fmt.Sprintf("%s: %s %d already\n", pool, label, after)
	case dryRun:
		return fmt.Sprintf("%s: would %s %d %s %d\n", pool, output.If(st.Terminal, "scale", "want"), before, st.Arrow(), after)
	default:
		return fmt.Sprintf("%s: %s %d %s %d\n", pool, label, before, st.Arrow(), after)
	}
}
