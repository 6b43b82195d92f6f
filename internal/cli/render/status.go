package render

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// StatusTable formats the cluster status for a terminal.
func StatusTable(st output.Style, now time.Time, res *doproxyv1.GetStatusResponse) string {
	return strings.Join(output.JoinSections(st, StatusSections(st, now, res), 0), "\n") + "\n"
}

// StatusSections returns the sections of the status, problems first. On a small screen, events are trimmed first and pools last.
func StatusSections(st output.Style, now time.Time, res *doproxyv1.GetStatusResponse) []output.Section {
	res = output.Sanitized(res)
	head := []string{"cluster " + st.Bold(output.OrDash(res.GetCluster())), "leader " + st.Bold(output.OrNone(output.NodeID(res.GetLeader()))),
		fmt.Sprintf("revision %d", res.GetRevision())}
	if res.GetStore() != "" {
		head = append(head, "store "+res.GetStore())
	}
	if res.GetHealth() != nil {
		verdict := view.Verdict(res, nil)
		head[0] += ": " + st.Tone(verdict.Tone, verdict.Text)
	}
	pools := noPools
	if len(res.GetPools()) > 0 {
		pools = st.Table(now, output.TableOf(res.GetPools(), view.PoolColumns), true)
	}
	latest := output.NewSection(view.Each(res.GetEvents(), func(e *doproxyv1.Event) string { return EventLine(st, e) + "\n" }), 8)
	latest.KeepTail = true
	notes := output.NewSection(poolNotes(st, now, res.GetPools(), res.GetConditions()), 5)
	notes.Attached = true
	table := func(t view.Table, cut int) output.Section {
		if len(t.Rows) == 0 {
			return output.Section{}
		}
		return output.NewSection(st.Table(now, t, true), cut)
	}
	return []output.Section{
		output.NewSection(st.Text(strings.Join(head, "  ·  ")+"\n"+view.UsageText(res)), 0),
		output.NewSection(st.Findings(now, view.Findings(now, res, nil)), 2),
		table(output.TableOf(res.GetNodes(), view.NodeColumns(res.GetInventoryRevision())), 3),
		output.NewSection(pools, 1), notes,
		table(view.Regions(res.GetNodes()), 5),
		table(output.TableOf(view.ReservedIPs(res), view.AddressColumns), 6),
		table(output.TableOf(view.DNSRecords(res), view.RecordColumns(res)), 7),
		latest,
	}
}
