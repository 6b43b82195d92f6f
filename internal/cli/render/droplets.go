package cli

import (
	"fmt"
	"strconv"
	"time"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const noDroplets = "The inventory is empty. Use the create command.\n"

// dropletsPlain is the inventory in DOProxy's form, one line a droplet.
func dropletsPlain(droplets []*doproxyv1.Droplet) (text string) {
	if len(droplets) == 0 {
		return noDroplets
	}
	for i, d := range droplets {
		text += fmt.Sprintf("%d) %s", i, view.DropletLine(cleaned(d)))
	}
	return text
}

// dropletsTable is the inventory for a terminal: each droplet with its index, what is wrong, and what they cost.
func dropletsTable(st style, now time.Time, droplets []*doproxyv1.Droplet, held []*doproxyv1.Pool, stale string) string {
	findings := st.findings(now, append(view.PoolFindings(now, held, nil), view.DropletFindings(droplets, held)...))
	if stale != "" {
		stale = st.note(view.Bad, "the store is unreachable; showing the last known inventory: "+clean(stale))
	}
	if len(droplets) == 0 {
		return joinedParts(stale, noDroplets, findings)
	}
	t := tableOf(droplets, view.DropletColumns(droplets))
	t.Heads = append([]view.Head{{Text: "#", Right: true}}, t.Heads...)
	for i := range t.Rows {
		t.Rows[i].Cells = append([]view.Cell{{Text: strconv.Itoa(i)}}, t.Rows[i].Cells...)
	}
	cost, unknown := view.CostOf(droplets)
	text := fmt.Sprintf("%s: %s an hour, about %s a month", view.Counted(len(droplets), "droplet"), money(cost), monthly(cost))
	if unknown > 0 {
		text += fmt.Sprintf(", and %d of unknown price", unknown)
	}
	return joinedParts(stale, st.table(now, t, true), findings, st.text(text))
}

func idOf(id int64) string {
	if id == 0 {
		return "-"
	}
	return strconv.FormatInt(id, 10)
}
