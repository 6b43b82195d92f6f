package render

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const noDroplets = "The inventory is empty. Use the create command.\n"

// DropletsPlain lists droplets in DOProxy's format, one per line.
func DropletsPlain(droplets []*doproxyv1.Droplet) (text string) {
	if len(droplets) == 0 {
		return noDroplets
	}
	for i, d := range droplets {
		text += fmt.Sprintf("%d) %s", i, view.DropletLine(output.Sanitized(d)))
	}
	return text
}

// DropletsTable lists droplets for a terminal, with indexes, problems and cost.
func DropletsTable(st output.Style, now time.Time, droplets []*doproxyv1.Droplet, pools []*doproxyv1.Pool, stale string) string {
	problems := ServerFindings(droplets, pools)
	if stale != "" { // the note above the table says it
		problems = slices.DeleteFunc(problems, func(f view.Finding) bool { return f.Type == string(inventory.EventStoreUnreachable) })
	}
	findings := st.Findings(now, problems)
	if stale != "" {
		stale = st.Note(view.Bad, "the store is unreachable; showing the last known inventory: "+output.Sanitize(stale))
	}
	if len(droplets) == 0 {
		return output.JoinParagraphs(stale, "There are no droplets. Add some with `doproxy scale POOL N`.\n", findings)
	}
	t := output.TableOf(droplets, view.DropletColumns(droplets))
	t.Heads = append([]view.Head{{Text: "#", Right: true}}, t.Heads...)
	for i := range t.Rows {
		t.Rows[i].Cells = append([]view.Cell{{Text: strconv.Itoa(i)}}, t.Rows[i].Cells...)
	}
	cost, unknown := view.CostOf(droplets)
	text := fmt.Sprintf("%s: %s an hour, about %s a month", view.Counted(len(droplets), "droplet"), view.Money(cost),
		view.DropletsMonthly(droplets))
	if unknown > 0 {
		text += fmt.Sprintf(", and %d of unknown price", unknown)
	}
	return output.JoinParagraphs(stale, st.Table(now, t, true), findings, st.Text(text))
}

// ServerFindings returns the problems of pools and their droplets or members, without advice on the pools' files.
func ServerFindings(servers []*doproxyv1.Droplet, pools []*doproxyv1.Pool) []view.Finding {
	isAdvice := func(f view.Finding) bool { return f.Type == "" }
	return view.WithDroplets(slices.DeleteFunc(view.PoolFindings(pools...), isAdvice), servers, pools...)
}

// HeldDroplets returns the distinct names of the droplets whose removal is blocked.
func HeldDroplets(conditions []*doproxyv1.Condition) []string {
	var names []string
	for _, c := range conditions {
		names = append(names, c.GetHeldDroplets()...)
	}
	return lists.Set(names)
}

// HeldText describes blocked removals: the reason, the duration and every droplet.
func HeldText(st output.Style, now time.Time, conditions []*doproxyv1.Condition) string {
	var b strings.Builder
	for _, c := range conditions {
		c = output.Sanitized(c)
		if len(c.GetHeldDroplets()) == 0 {
			continue
		}
		where := ""
		if c.GetNode() != "" {
			where = output.NodeID(c.GetNode()) + ": "
		}
		since := ""
		if c.GetStartTime() != nil {
			since = " (for " + view.Since(now, c.GetStartTime()) + ")"
		}
		b.WriteString(st.Yellow(output.Wrap(fmt.Sprintf("%s %s%s%s", st.Symbol("▲", "!"), where, c.GetMessage(), since), st.Width, "  ")) + "\n")
		b.WriteString("  " + output.Wrap(strings.Join(view.IDs(c.GetHeldDroplets()), " "), st.Width, "  ") + "\n")
	}
	return b.String()
}
