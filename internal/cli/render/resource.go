package render

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolStatus shows a pool and its servers as their listings do, followed by their problems.
func PoolStatus(st output.Style, now time.Time, p *doproxyv1.Pool, servers []*doproxyv1.Droplet, isTable bool) string {
	p = output.Sanitized(p)
	pools, conditions := []*doproxyv1.Pool{p}, p.GetConditions()
	findings := st.Findings(now, view.WithDroplets(view.PoolFindings(p), servers, p))
	columns, line := view.DropletColumns(servers), view.DropletLine
	if p.GetMembers() != nil {
		columns, line = view.PoolMemberColumns(servers), view.PoolMemberLine
	}
	if !isTable {
		return PoolsPlain(now, pools) + view.Each(servers, func(d *doproxyv1.Droplet) string { return line(output.Sanitized(d)) }) + findings
	}

	head := st.Table(now, output.TableOf(pools, view.PoolColumns), true) + poolNotes(st, now, pools, conditions)
	if len(servers) == 0 {
		return output.JoinParagraphs(head, findings)
	}
	return output.JoinParagraphs(head, st.Table(now, output.TableOf(servers, columns), true), findings)
}

// Details describes a droplet or a node in full, one field per line, followed by its problems.
func Details(st output.Style, now time.Time, m proto.Message, findings []view.Finding) string {
	return output.JoinParagraphs(fieldsText(st, m), st.Findings(now, findings))
}
