package cli

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// applyText is what one apply changes, or would.
func applyText(st style, res *doproxyv1.PoolChange, dryRun bool) string {
	word := changeWord(res.GetChanges(), dryRun)
	if res.GetCreated() {
		word = "created"
		if dryRun {
			word = "would be created"
		}
	}
	return st.bold(poolID(clean(res.GetPool().GetName()))) + ": " + word + "\n" + changesText(st, res.GetChanges())
}

// settingsText is what one apply changes of the settings, or would.
func settingsText(st style, res *doproxyv1.SettingsChange, dryRun bool) string {
	warnings := view.Each(cleaned(res).GetSettings().GetWarnings(), func(w *doproxyv1.SettingsWarning) string {
		return warningText(st, view.Key(w.GetField()), w.GetMessage())
	})
	return st.bold("settings") + ": " + changeWord(res.GetChanges(), dryRun) + "\n" + changesText(st, res.GetChanges()) + warnings
}

func warningText(st style, subject, message string) string {
	return st.red(st.text("▲ WARNING: " + subject + ": " + message))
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

// warningsText is what to know of a pool's specification although it is in force.
func warningsText(st style, p *doproxyv1.Pool) (text string) {
	for _, w := range cleaned(p).GetWarnings() {
		text += warningText(st, poolID(clean(p.GetName()))+": "+view.Key(w.GetField()), w.GetMessage())
	}
	return text
}

// forecastText is what would come of a request, a sentence a line; empty if the node did not tell.
func forecastText(st style, f *doproxyv1.Forecast) string {
	return st.text(view.ForecastText(cleaned(f)))
}

func changesText(st style, changes []*doproxyv1.FieldChange) string {
	var b strings.Builder
	for _, c := range changes {
		fmt.Fprintf(&b, "  %s: %s %s %s\n", clean(view.Key(c.GetField())), st.red(value(st, c.GetBefore())), st.arrow(),
			st.green(value(st, c.GetAfter())))
	}
	return b.String()
}

// value shows one side of a change: empty and long texts in words, so that a
// change stays on its line.
func value(st style, s string) string {
	most := max(20, (st.width-30)/2)
	switch lines := strings.Count(strings.TrimRight(s, "\n"), "\n") + 1; {
	case s == "":
		return "(none)"
	case lines > 1:
		return fmt.Sprintf("(%d lines, %d bytes)", lines, len(s))
	case st.terminal && len(s) > most:
		return st.clipTo(clean(s), most)
	}
	return clean(s)
}

// poolText is all of one pool, a line a field.
func poolText(st style, now time.Time, p *doproxyv1.Pool) string {
	g := &grid{st: st}
	var walk func(prefix string, m protoreflect.Message)
	walk = func(prefix string, m protoreflect.Message) {
		fields := m.Descriptor().Fields()
		for i := range fields.Len() {
			fd := fields.Get(i)
			if !m.Has(fd) || fd.IsList() && fd.Kind() == protoreflect.MessageKind {
				continue
			}
			name, v := prefix+string(fd.Name()), m.Get(fd)
			if fd.Kind() == protoreflect.MessageKind && strings.HasPrefix(string(fd.Message().FullName()), "doproxy.") {
				walk(name+".", v.Message())
				continue
			}
			shown := strings.Trim(string(fieldJSON(fd, m)), `"`)
			if fd.Kind() == protoreflect.StringKind && !fd.IsList() {
				shown = value(st, v.String())
			}
			if name == "cost_hourly_micros" {
				name, shown = "cost_hourly", view.Hourly(p.GetCostHourlyMicros())
			}
			g.add(st.dim(name), clean(shown))
		}
	}
	walk("", p.ProtoReflect())
	p = cleaned(p)
	variants := ""
	if len(p.GetVariantStatuses()) > 0 {
		variants = st.table(now, tableOf(p.GetVariantStatuses(), view.VariantColumns), true) + st.text(view.VariantNotes(now, p))
		p.VariantStatuses = nil // the table has them
	}
	findings := append(view.ConditionFindings(p.GetConditions()), view.PoolFindings(now, []*doproxyv1.Pool{p}, p.GetConditions())...)
	return joinedParts(g.String(), variants, st.poolNotes(now, []*doproxyv1.Pool{p}, nil), st.findings(now, findings))
}
