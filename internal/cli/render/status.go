package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// statusTable is the status for a terminal.
func statusTable(st style, now time.Time, res *doproxyv1.GetStatusResponse) string {
	return strings.Join(joinedSections(st, statusSections(st, now, res), 0), "\n") + "\n"
}

// statusSections begin with what a person must know. On a low screen the events give way first, and what pools are there last.
func statusSections(st style, now time.Time, res *doproxyv1.GetStatusResponse) []section {
	res = cleaned(res)
	head := []string{"cluster " + st.bold(dash(res.GetCluster())), "leader " + st.bold(noneOr(nodeID(res.GetLeader()))),
		fmt.Sprintf("revision %d", res.GetRevision())}
	if res.GetStore() != "" {
		head = append(head, "store "+res.GetStore())
	}
	pools := noPools
	if len(res.GetPools()) > 0 {
		pools = st.table(now, tableOf(res.GetPools(), view.PoolColumns), true)
	}
	latest := newSection(view.Each(res.GetEvents(), func(e *doproxyv1.Event) string { return eventLine(st, e) + "\n" }), 8)
	latest.newest = true
	notes := newSection(st.poolNotes(now, res.GetPools(), res.GetConditions()), 5)
	notes.near = true
	table := func(t view.Table, cut int) section {
		if len(t.Rows) == 0 {
			return section{}
		}
		return newSection(st.table(now, t, true), cut)
	}
	return []section{
		newSection(st.text(strings.Join(head, "  ·  ")+"\n"+view.UsageText(res)), 0),
		newSection(st.findings(now, view.Findings(now, res, nil)), 2),
		table(tableOf(res.GetNodes(), view.NodeColumns(res.GetInventoryRevision())), 3),
		newSection(pools, 1), notes,
		table(view.Regions(res.GetNodes()), 5),
		table(tableOf(view.ReservedIPs(res), view.AddressColumns), 6),
		table(tableOf(view.DNSRecords(res), view.RecordColumns(res)), 7),
		latest,
	}
}
