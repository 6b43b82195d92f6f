package operationservice

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/progress"
)

// countMembers fills in the progress of a pool with members. It is done when exactly the selected members serve, except drained ones.
func countMembers(m *pb.Progress, st *inventory.State, p *inventory.Pool, reports *api.Reports) {
	entries := map[string]bool{}
	for _, d := range st.PoolServers(p.Name) {
		u := d.Upstream
		if u == nil || u.IsRemoved || !u.IsSelectedBy(p) {
			m.Droplets = append(m.Droplets, reports.Droplet(d))
			continue
		}
		entries[u.Entry()] = true
		if u.IsDrained {
			continue
		}
		m.Total++
		if getsRequests(p, d, reports) || p.IsInMaintenance() {
			m.Serving++
		} else {
			m.Droplets = append(m.Droplets, reports.Droplet(d))
		}
	}
	m.Total += int32(max(0, max(1, len(p.Members.Addresses))-len(entries)))
	m.Done = m.Serving == m.Total && len(m.Droplets) == 0
}

// sizeOperation describes the progress of a pool's droplets or members.
func sizeOperation(m *pb.Progress) *pb.Operation {
	op := api.SizeOperation(m)
	if m.GetPool().GetMembers() != nil {
		op.Title = "Checking the members of " + api.ID(m.GetPool().GetName())
		op.Message = fmt.Sprintf("serving %d/%d", m.GetServing(), m.GetTotal())
		op.Stages = []*pb.OperationStage{{Name: "serving", Count: m.GetServing(), Total: new(m.GetTotal())}}
		op.Items, op.MoreItems = nil, 0
	}
	return op
}

// checkMembers is check for a pool with members, which no healing repairs.
func (w *healthWait) checkMembers(st *inventory.State, p *inventory.Pool, m *pb.Progress, now time.Time) (time.Time, error) {
	if w.downSince.IsZero() || m.GetServing() > w.mostServing {
		w.downSince, w.mostServing = now, m.GetServing()
	}
	end := w.downSince.Add(progress.MemberDeadline(p))
	if m.GetServing() == m.GetTotal() { // only removed members are left
		end = end.Add(time.Duration(p.Policy.WithDefaults().DrainDeadline))
	}
	if now.Before(end) {
		return end, nil
	}
	why, fix := fmt.Sprintf("%d of %d members are serving", m.GetServing(), m.GetTotal()), ""
	if name, result := firstDown(st, p); name != "" {
		why, fix = why+"; "+name+" fails its health check: "+healthcheck.Describe(result, 0), healthcheck.MemberFix(result)
	}
	for _, c := range condition.Delaying(st, p.Name) {
		why, fix = why+"; "+c.Message, cmp.Or(c.Fix, fix)
	}
	return time.Time{}, api.OperationStalled(why, cmp.Or(fix, "see `doproxy status`"))
}
