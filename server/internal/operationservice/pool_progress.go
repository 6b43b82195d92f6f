package operationservice

import (
	"slices"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/view"
)

// poolProgress returns a pool's progress toward its desired size, and the droplets that it waits for.
func poolProgress(views *view.Builder, st *inventory.State, p *inventory.Pool, kind string) *pb.Progress {
	reports := api.ReportsOf(st, nil)
	conditions := poolConditions(st, p)
	m := &pb.Progress{
		Pool: views.Summary(st, p), Total: int32(progress.AwaitedSize(st, p)), NodesLive: int32(len(reports.Nodes)),
		Conditions: api.ConditionsToProto(condition.DelayingFirst(conditions, kind)),
	}
	m.Pool.StartFailure = view.StartFailure(st, p)

	if p.Members != nil {
		countMembers(m, st, p, reports)
		awaitsRoutes := len(p.PendingRoutes) > 0 && kind != api.OperationApply // an apply has a routeWait
		m.Done = m.Done && !awaitsRoutes
		return m
	}

	countDroplets(m, st, p, reports)
	awaitsRebalance := kind == api.OperationRebalance && p.Rebalance != nil
	m.Done = !awaitsRebalance && hasReachedSize(m, st, p, conditions)
	return m
}

// poolConditions returns the conditions that may explain why a pool has not reached its size.
func poolConditions(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	conditions := condition.TrialBackoffLast(st, p, slices.Concat(
		condition.Blockers(st, p), condition.ReportedFor(st, p.Name), condition.RejectingNodes(st, p), condition.CloudBlockers(st),
	))
	if p.Members == nil { // routes wait for the droplets, and not the reverse
		return slices.DeleteFunc(conditions, condition.IsOfRouteMove)
	}
	return conditions
}

// countDroplets counts a pool's droplets by how far they have come, and lists those that get no requests.
func countDroplets(m *pb.Progress, st *inventory.State, p *inventory.Pool, reports *api.Reports) {
	for _, d := range st.PoolDroplets(p.Name) {
		if getsRequests(p, d, reports) {
			m.Serving++
		} else {
			m.Droplets = append(m.Droplets, reports.Droplet(d))
		}
		if d.Phase.Leaving() {
			continue
		}

		m.Requested++
		if d.Phase == inventory.Serving || d.Status == "active" {
			m.Active++
		}
		if d.Phase == inventory.Serving && !failsCheck(p, d, reports) {
			m.Healthy++
		}
	}
}

// hasReachedSize reports whether the counted droplets are the desired ones. While droplets are being replaced, more may exist.
func hasReachedSize(m *pb.Progress, st *inventory.State, p *inventory.Pool, conditions []inventory.Condition) bool {
	isRegionOut := slices.ContainsFunc(conditions, func(c inventory.Condition) bool {
		return c.Type == catalog.RegionOutage || c.Type == catalog.RegionBack
	})
	isReplacing := release.IsInProgress(st.Rollouts.Get(p.Name)) || p.Rebalance != nil || isRegionOut
	if isReplacing {
		return m.Serving >= m.Total && !isScaleInPaused(st, p, int(m.Requested), conditions)
	}

	isExact := m.Requested == m.Total && m.Serving == m.Total
	return isExact && !awaitsDeletion(st, p, conditions)
}

// awaitsDeletion reports whether a pool still has a droplet that must be gone before its size counts as reached.
func awaitsDeletion(st *inventory.State, p *inventory.Pool, conditions []inventory.Condition) bool {
	if p.Desired == 0 && len(st.PoolKept(p.Name)) > 0 {
		return true
	}
	return slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool {
		return d.Phase.Leaving() && !isReplacedButUndeletable(d, conditions)
	})
}

// isScaleInPaused reports whether a pause keeps droplets that a request asked to remove. size is how many the pool has.
func isScaleInPaused(st *inventory.State, p *inventory.Pool, size int, conditions []inventory.Condition) bool {
	hasSurplus := p.ScaleInAllowance > 0 && size > max(p.Desired, st.StableDesired(p))
	return hasSurplus && slices.ContainsFunc(conditions, func(c inventory.Condition) bool {
		return c.Type == inventory.EventPoolPaused || c.Type == inventory.EventClusterPaused
	})
}

// isReplacedButUndeletable reports whether the cloud rejects the delete of a droplet that no request asked to remove. The pool serves
// what was requested without it.
func isReplacedButUndeletable(d *inventory.Droplet, conditions []inventory.Condition) bool {
	isRejection := func(c inventory.Condition) bool { return c.Type == catalog.DropletRefused && c.Droplet == d.Name }
	return d.ReasonType != inventory.ReasonRemoved && d.ReasonType != inventory.ReasonSurplus && slices.ContainsFunc(conditions, isRejection)
}

// sizeBlocked returns an error if the pool cannot reach its desired size without an operator.
func (s *Service) sizeBlocked(st *inventory.State, p *inventory.Pool) error {
	if c := condition.NoCandidate(st); c != nil {
		return api.OperationStalled(c.Message, c.Fix)
	}
	droplets := st.PoolDroplets(p.Name)
	isKept := !slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool { return !d.Protected })
	if len(droplets) > p.Desired && isKept {
		if len(st.OpenDroplets(p)) > 0 {
			return api.SurplusOpen(p.Name, p.Desired, len(droplets))
		}
		return api.SurplusProtected(api.PoolName(p.Name), int32(p.Desired), int32(len(droplets)))
	}

	var made, serving int
	for _, d := range droplets {
		if d.ID != 0 && !d.Phase.Leaving() {
			made++
		}
		if d.Phase == inventory.Serving {
			serving++
		}
	}
	if err := view.StartError(st, p); err != nil && serving < p.Desired {
		return err
	}
	if made >= progress.AwaitedSize(st, p) {
		return nil
	}
	pool := view.PoolSummary(st, p)
	pool.ActiveRollout = s.Views.ActiveRollout(st, p)
	return view.WithLog(api.CreatesBlocked(pool), view.StartFailure(st, p).GetLog())
}
