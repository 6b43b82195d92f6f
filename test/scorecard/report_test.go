package scorecard

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// outcome is a finished run.
type outcome struct {
	run    Run
	result Result
	added  time.Duration // compared with the same change to a plain site
}

// tally adds up outcomes.
type tally struct {
	runs, good, bad    int // good and bad count changes
	mistakes           map[Mistake]int
	traffic            Traffic
	added              time.Duration // by good changes that succeeded
	timed              int           // how many those are
	probes, openProbes int
	harmed             int
}

func tallyOf(outcomes []outcome) tally {
	t := tally{runs: len(outcomes), mistakes: map[Mistake]int{}}
	for _, o := range outcomes {
		mistakes := o.run.Mistakes(o.result)
		for _, m := range mistakes {
			t.mistakes[m]++
		}
		t.traffic.Requests += o.result.Traffic.Requests
		t.traffic.Failed += o.result.Traffic.Failed
		t.probes += o.result.Probes
		t.openProbes = max(t.openProbes, o.result.OpenProbes)
		t.harmed += o.result.Harmed

		switch {
		case o.run.Kind == NoChange:
		case o.run.IsBad:
			t.bad++
		case slices.Contains(mistakes, Undone):
			t.good++
		default:
			t.good++
			t.timed++
			t.added += o.added
		}
	}
	return t
}

const tallyHeader = "Good undone | Bad kept | False pages | Missed pages | Requests failed | Seconds added | Probes per run | Open probes | " +
	"Failed by probes |\n"

// cells returns the columns of tallyHeader.
func (t tally) cells() string {
	added := "-"
	if t.timed > 0 {
		added = fmt.Sprint(int((t.added / time.Duration(t.timed)).Round(time.Second).Seconds()))
	}
	return fmt.Sprintf("%s | %s | %d | %d | %s | %s | %d | %d | %d |\n", ratio(t.mistakes[Undone], t.good), ratio(t.mistakes[Kept], t.bad),
		t.mistakes[FalsePage], t.mistakes[MissedPage], ratio(t.traffic.Failed, t.traffic.Requests), added,
		(t.probes+t.runs/2)/t.runs, t.openProbes, t.harmed)
}

func ratio(part, whole int) string {
	if whole == 0 {
		return "-"
	}
	return fmt.Sprintf("%d of %d", part, whole)
}

// report collects outcomes from concurrent tests.
type report struct {
	mu       sync.Mutex
	outcomes []outcome
}

func (r *report) add(o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outcomes = append(r.outcomes, o)
}

// markdown returns the rows, the totals and the known mistakes that occurred. All tests must have ended.
func (r *report) markdown(situations []*Situation) string {
	slices.SortStableFunc(r.outcomes, func(a, b outcome) int {
		return slices.Index(situations, a.run.Situation) - slices.Index(situations, b.run.Situation)
	})

	var b strings.Builder
	r.writeTable(&b, "Situation | Change | Requests/s", func(run Run) string { return fmt.Sprintf("%s | %s | %g", run.Name, run.Kind, run.Rate) })
	r.writeTable(&b, "Change", func(run Run) string {
		if run.BreaksOnlyHome {
			return "only the home page fails"
		}
		return string(run.Kind)
	})
	r.writeTable(&b, "Deploys at requests/s", func(run Run) string {
		if run.Kind != Deploy || run.BreaksOnlyHome {
			return ""
		}
		return fmt.Sprint(run.Rate)
	})
	r.writeTable(&b, "Total", func(Run) string { return fmt.Sprint(len(r.outcomes), " runs") })
	r.writeMistakes(&b)
	return b.String()
}

// writeTable writes one row for each label, in the order of their first runs. It omits runs without a label.
func (r *report) writeTable(b *strings.Builder, heading string, labelOf func(Run) string) {
	var labels []string
	groups := map[string][]outcome{}
	for _, o := range r.outcomes {
		label := labelOf(o.run)
		if label != "" && groups[label] == nil {
			labels = append(labels, label)
		}
		groups[label] = append(groups[label], o)
	}

	header := "| " + heading + " | " + tallyHeader
	b.WriteString(header + strings.Repeat("| --- ", strings.Count(header, "|")-1) + "|\n")
	for _, label := range labels {
		b.WriteString("| " + label + " | " + tallyOf(groups[label]).cells())
	}
	b.WriteString("\n")
}

// countMistakes returns how often each known mistake occurred. The key nil has the others.
func (r *report) countMistakes() map[*KnownMistake]int {
	counts := map[*KnownMistake]int{}
	for _, o := range r.outcomes {
		for _, m := range o.run.Mistakes(o.result) {
			counts[o.run.Excuse(m)]++
		}
	}
	return counts
}

// writeMistakes writes how often each known mistake occurred. One that no longer does may be ready for removal.
func (r *report) writeMistakes(b *strings.Builder) {
	counts := r.countMistakes()
	b.WriteString("| Mistake | Runs | Reason |\n| --- | --- | --- |\n")
	for i := range KnownMistakes {
		known := &KnownMistakes[i]
		fmt.Fprintf(b, "| %s | %d | %s |\n", known.Mistake, counts[known], known.Reason)
	}
	fmt.Fprintf(b, "| not known | %d | The test fails unless this is 0. |\n", counts[nil])
}
