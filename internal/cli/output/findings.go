package output

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// findingLogLines is how much of a failed release's log a terminal shows with its problem.
const findingLogLines = 5

// briefRelated is how many related findings a brief style lists. Each droplet of a large pool may have one.
const briefRelated = 8

var findingSigns = map[view.Tone]string{view.Bad: "✗ ", view.Warn: "▲ ", view.Quiet: "· "}

// pipedSeverities follow the label "warning:", which scripts expect of every finding.
var pipedSeverities = map[pb.Severity]string{pb.Severity_SEVERITY_CRITICAL: "critical: ", pb.Severity_SEVERITY_INFO: "info: "}

// Findings formats problems and their fixes. A pipe gets a line for each condition, and no logs.
func (st Style) Findings(now time.Time, all []view.Finding) string {
	return view.Each(all, func(f view.Finding) string {
		if !st.Terminal {
			return view.Each(f.All(), func(f view.Finding) string {
				return st.headline(now, "warning: "+pipedSeverities[f.Condition.GetSeverity()], f) + st.indented("  ", f.Names, f.Fix)
			})
		}
		log := view.Each(f.Log[max(0, len(f.Log)-findingLogLines):], LogLine)
		return st.headline(now, findingSigns[f.Tone], f) + log + st.indented("  ", f.Names, f.Fix) + st.related(f)
	})
}

func (st Style) headline(now time.Time, sign string, f view.Finding) string {
	return st.Tone(f.Tone, strings.TrimSuffix(st.Text(sign+Sanitize(f.Text(now))), "\n")) + "\n"
}

// related lists what else has a problem's cause, without the messages and fixes that were already given.
func (st Style) related(worst view.Finding) string {
	var b strings.Builder
	fixes := []string{worst.Fix}
	for i, f := range worst.Related {
		if st.Brief && i == briefRelated {
			fmt.Fprintf(&b, "  and %d more, which --verbose shows\n", len(worst.Related)-i)
			break
		}
		isGiven := slices.ContainsFunc(fixes, func(given string) bool { return prose.Quotes(given, f.Fix) })
		isSecondBest := st.Brief && worst.HasBetterFix(f)
		if isGiven || isSecondBest {
			f.Fix = ""
		} else {
			fixes = append(fixes, f.Fix)
		}
		if f.About != worst.About && f.About != "" {
			f.Message = view.ID(f.About) + ": " + f.Message
		}

		isQuoted := prose.Quotes(worst.Message, f.Message) && f.Fix+f.Names == ""
		if !isQuoted {
			b.WriteString(st.indented("  also: ", f.Message) + st.indented("    ", f.Names, f.Fix))
		}
	}
	return b.String()
}

// indented returns a line for each text that is not empty.
func (st Style) indented(prefix string, texts ...string) string {
	return view.Each(texts, func(text string) string { return If(text == "", "", st.Text(prefix+Sanitize(text))) })
}
