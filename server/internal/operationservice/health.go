package operationservice

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// failsCheck reports whether a serving droplet is down on more nodes than it is up. A pool in maintenance needs no healthy droplet.
func failsCheck(p *inventory.Pool, d *inventory.Droplet, reports *api.Reports) bool {
	return d.Phase == inventory.Serving && !p.IsInMaintenance() && reports.CountDown(d) > reports.CountUp(d)
}

// getsRequests reports whether every node has a droplet in service, and health checks confirm that it works.
func getsRequests(p *inventory.Pool, d *inventory.Droplet, reports *api.Reports) bool {
	isChecked := p.IsInMaintenance() || reports.AreUsual(d) || reports.CountUp(d) > 0
	return d.Phase == inventory.Serving && reports.CountServing(d) == len(reports.Nodes) && isChecked && !failsCheck(p, d, reports)
}

// healthWait ends a wait for droplets that no boot deadline bounds: those that served and are down, and those that no HAProxy accepts.
type healthWait struct {
	downSince, rejectedSince, slowSince time.Time
	mostServing                         int32
}

// check returns an error once the wait is over, and otherwise when that will be. The time is zero if nothing is wrong.
func (w *healthWait) check(st *inventory.State, p *inventory.Pool, m *pb.Progress, now time.Time) (time.Time, error) {
	if rejecting := condition.RejectingNodes(st, p); len(rejecting) > 0 && len(rejecting) == st.Nodes.Len() {
		if w.rejectedSince.IsZero() {
			w.rejectedSince = now
		}
		if end := w.rejectedSince.Add(loadTimeout); now.Before(end) {
			return end, nil
		}
		return time.Time{}, api.OperationStopped(api.PoolName(p.Name),
			"no HAProxy accepts the pool's new droplets: "+condition.DescribeFirst(rejecting),
			"correct the pool or the load balancer's configuration, then run the command again")
	}
	w.rejectedSince = time.Time{}
	if p.Members != nil {
		return w.checkMembers(st, p, m, now)
	}
	name, result := firstDown(st, p)
	if name == "" || m.GetServing() >= m.GetTotal() {
		w.downSince = time.Time{}
		return time.Time{}, nil
	}
	if w.downSince.IsZero() || m.GetServing() > w.mostServing {
		w.downSince, w.mostServing = now, m.GetServing()
	}
	deadline := p.Rollout.WithDefaults().HealthyDeadline
	if end := w.downSince.Add(time.Duration(deadline)); now.Before(end) {
		return end, nil
	}
	why := fmt.Sprintf("%d of %d droplets are serving, with no progress for %s: %s fails its health check", m.GetServing(), m.GetTotal(),
		deadline, name)
	if result != "" {
		why += ": " + healthcheck.Describe(result, 0)
	}
	return time.Time{}, api.OperationStalled(why, healthcheck.Fix(result), "`doproxy status` says whether the droplet will be replaced")
}

// slowNodeDeadline returns until when to wait for a node that has no healthy droplet of the pool yet, or zero if there is no such node.
// Droplets serve once most nodes agree, and the others respond with 503 until their own checks pass. A node that takes longer than that
// is cut off, which failover handles.
func (w *healthWait) slowNodeDeadline(st *inventory.State, p *inventory.Pool, now time.Time) time.Time {
	droplets := st.PoolServers(p.Name)
	for n := range st.Nodes.Values() {
		isUp := func(d *inventory.Droplet) bool { return n.Health(d).Health == inventory.Up }
		if len(droplets) == 0 || p.IsInMaintenance() || n.HAProxy != "running" || slices.ContainsFunc(droplets, isUp) {
			continue
		}
		if w.slowSince.IsZero() {
			w.slowSince = now
		}
		const reportDelay = 3 * time.Second
		b := p.Backend.WithDefaults()
		return w.slowSince.Add(time.Duration(b.Rise+1)*time.Duration(b.CheckInterval) + reportDelay)
	}
	return time.Time{}
}

// firstDown returns a serving droplet of the pool that fails its health check, and the check's result if a node reports one.
func firstDown(st *inventory.State, p *inventory.Pool) (name, result string) {
	reports := api.ReportsOf(st, nil)
	for _, d := range st.PoolServers(p.Name) {
		if !failsCheck(p, d, reports) {
			continue
		}
		for _, n := range reports.Nodes {
			if check := n.Health(d).Check; healthcheck.Describe(check, 0) != "" {
				return api.Hostname(d), check
			}
		}
		return api.Hostname(d), ""
	}
	return "", ""
}
