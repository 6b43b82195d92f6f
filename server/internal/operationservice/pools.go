package operationservice

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/view"
)

// loadTimeout is how long HAProxy may take to load a change, including queued ones.
const loadTimeout = 30 * time.Second

// stallReportWait is how long a stalled operation waits for the leader to report the cause.
const stallReportWait = 10 * time.Second

// poolOperation waits for a pool's desired size, and for whatever else the kind of operation requires.
func (s *Service) poolOperation(pool, kind string) operation {
	hadToWait := false
	var health healthWait
	var loading time.Time // since when only HAProxy updates are pending
	op := func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error) {
		p, err := s.Store.FindPool(st, pool, "")
		if err != nil {
			return nil, next, err
		}
		progress := poolProgress(st, p, kind)
		if hadToWait && progress.Done && kind != api.OperationRebalance {
			if end := health.slowNodeDeadline(st, p, now); now.Before(end) {
				progress.Done = false
				return sizeOperation(progress), end, nil
			}
		}
		if kind == api.OperationRebalance {
			m = api.RebalanceOperation(progress)
		} else {
			m = sizeOperationDuringReload(st, p, progress)
		}
		hadToWait = hadToWait || !progress.Done
		if kind == api.OperationApply {
			staged := st.StagedBackends.Get(pool)
			switch {
			case staged != nil && !staged.Reverted.IsZero():
				return m, next, api.BackendReverted(api.PoolName(pool), staged.Reason)
			case staged != nil && progress.Done:
				m.Title, m.Message = "Changing the backend of "+pool, stagedText(st, staged)
				m.State, m.Stages = pb.Operation_STATE_RUNNING, nil
				m.Wait, next = stagedWait(st, staged, now)
				return m, next, nil
			}
			behind := view.LaggingNodes(st, p)
			if len(behind) == 0 { // the leader may write the pool again, which gets a timeout of its own
				loading = time.Time{}
			}
			if progress.Done && len(behind) > 0 {
				m.State = pb.Operation_STATE_RUNNING
				if loading.IsZero() {
					loading = now
				}
				next = loading.Add(loadTimeout)
			}
			if err := api.ChangeRefused(api.PoolName(pool), behind, progress, !next.IsZero() && !now.Before(next)); err != nil {
				return m, next, err
			}
		}
		if !hadToWait {
			m.Message = ""
		}
		if kind == api.OperationRebalance && p.Rebalance != nil {
			return m, next, replacementsStopped(st, p, now)
		}
		if progress.Done {
			return m, next, nil
		}
		if err := s.sizeBlocked(st, p); err != nil {
			return m, next, err
		}
		next, err = health.check(st, p, progress, now)
		return m, explainDrain(m, st, p, now, next), err
	}
	if kind == api.OperationApply {
		return withRename(pool, withTrialEvidence(pool, withFirewall(pool, withRouteMove(pool, withKilledWorkers(op, pool)))))
	}
	return withKilledWorkers(op, pool)
}

// poolProgress returns a pool's progress toward its desired size, and the droplets that it waits for.
func poolProgress(st *inventory.State, p *inventory.Pool, kind string) *pb.Progress {
	reports := api.ReportsOf(st, nil)
	conditions := slices.Concat(condition.Blockers(st, p), condition.ReportedFor(st, p.Name), condition.RejectingNodes(st, p))
	conditions = condition.TrialBackoffLast(st, p, append(conditions, condition.CloudBlockers(st)...))
	if p.Members == nil { // routes wait for the droplets, and not the reverse
		conditions = slices.DeleteFunc(conditions, condition.IsOfRouteMove)
	}
	m := &pb.Progress{Pool: view.PoolSummary(st, p), Total: int32(progress.AwaitedSize(st, p)), NodesLive: int32(len(reports.Nodes)),
		Conditions: api.ConditionsToProto(condition.DelayingFirst(conditions, kind))}
	m.Pool.StartFailure = view.StartFailure(st, p)
	if p.Members != nil {
		countMembers(m, st, p, reports)
		awaitsRoutes := len(p.PendingRoutes) > 0 && kind != api.OperationApply // an apply has withRouteMove
		m.Done = m.Done && !awaitsRoutes
		return m
	}
	isLeaving := p.Desired == 0 && len(st.PoolKept(p.Name)) > 0
	for _, d := range st.PoolDroplets(p.Name) {
		isServing := getsRequests(p, d, reports)
		if !isServing {
			m.Droplets = append(m.Droplets, reports.Droplet(d))
		}
		if d.Phase.Leaving() {
			isLeaving = isLeaving || !isReplacedButUndeletable(d, conditions)
			continue
		}
		m.Requested++
		if d.Phase == inventory.Serving || d.Status == "active" {
			m.Active++
		}
		if d.Phase == inventory.Serving && !failsCheck(p, d, reports) {
			m.Healthy++
		}
		if isServing {
			m.Serving++
		}
	}
	r := st.Rollouts.Get(p.Name)
	isRegionOut := slices.ContainsFunc(conditions, func(c inventory.Condition) bool {
		return c.Type == fleet.EventRegionOutage || c.Type == fleet.EventRegionBack
	})
	if release.IsInProgress(r) || p.Rebalance != nil || isRegionOut { // droplets are being replaced
		m.Done = m.Serving >= m.Total && !isScaleInPaused(st, p, int(m.Requested), conditions)
	} else {
		m.Done = !isLeaving && m.Requested == m.Total && m.Serving == m.Total
	}
	m.Done = m.Done && (kind != api.OperationRebalance || p.Rebalance == nil)
	return m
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
	isRejection := func(c inventory.Condition) bool { return c.Type == fleet.EventDropletRefused && c.Droplet == d.Name }
	return d.ReasonType != inventory.ReasonRemoved && d.ReasonType != inventory.ReasonSurplus && slices.ContainsFunc(conditions, isRejection)
}

// sizeBlocked returns an error if the pool cannot reach its desired size without an operator.
func (s *Service) sizeBlocked(st *inventory.State, p *inventory.Pool) error {
	if c := condition.NoCandidate(st); c != nil {
		return api.OperationStalled(c.Message, c.Fix)
	}
	droplets, made, serving := st.PoolDroplets(p.Name), 0, 0
	isKept := !slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool { return !d.Protected })
	if len(droplets) > p.Desired && isKept {
		return api.SurplusProtected(api.PoolName(p.Name), int32(p.Desired), int32(len(droplets)))
	}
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

// stagedText says what a changed backend waits for.
func stagedText(st *inventory.State, staged *inventory.StagedBackend) string {
	if st.Nodes.Len() == 1 {
		return "testing the backend change"
	}
	if staged.Node == "" {
		return "the backend change is staged on one load balancer first"
	}
	return staged.Node + " is testing the backend change; the other load balancers follow if it stays healthy"
}

func (s *Service) awaitSize(pool string) operation { return s.poolOperation(pool, api.OperationSize) }

// rolloutOperation follows a pool's rollout, and then size until enough droplets serve. A zero generation selects the current one.
func (s *Service) rolloutOperation(pool string, generation int64, size operation) operation {
	f := progress.RolloutFollower{Store: s.Store, Views: s.Views, Pool: pool, Generation: generation}
	wasFollowed := false
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := f.Progress(st, now)
		if m == nil {
			return nil, next, err
		}
		if awaitsStallReport(m, now) {
			next = m.GetRollout().GetStallTime().AsTime().Add(stallReportWait)
		} else if err == nil {
			err = view.WithLog(withSplit(api.RolloutStopped(m), st, pool), m.GetRollout().GetStartFailure().GetLog())
		}
		op := api.RolloutOperation(m)
		// Only the details get these, because they delay nothing.
		p := st.Pools.Get(pool)
		warnings := append(release.GroupKillWarnings(st, p, now), release.GroupExitWarnings(st, p)...)
		m.Conditions = append(m.Conditions, api.ConditionsToProto(warnings)...)
		wasFollowed = wasFollowed || op.State != pb.Operation_STATE_SUCCEEDED
		err = cmp.Or(err, outageError(st, p, wasFollowed, now))
		if err != nil || op.State != pb.Operation_STATE_SUCCEEDED {
			return op, explainDrain(op, st, st.Pools.Get(pool), now, next), err
		}
		if g := st.Generation(pool, f.Generation); generation == 0 && g != nil && g.Trigger == inventory.TriggerRevert {
			return op, next, progress.SupersededBy(pool, g.Number-1, g, st.Generation(pool, g.Number-1)) // the last requested template failed
		}
		// A rollout with nothing to replace is complete before any droplet serves.
		sized, next, err := size(st, now)
		if p := sized.GetProgress(); p.GetServing() < p.GetTotal() {
			return sized, next, err
		}
		return op, time.Time{}, nil
	}
}

// awaitsStallReport reports whether a rollout has just stalled, and the leader has yet to report why.
func awaitsStallReport(m *pb.WatchRolloutResponse, now time.Time) bool {
	stall := m.GetRollout().GetStallTime()
	if stall == nil || len(m.GetConditions()) > 0 {
		return false
	}
	return now.Sub(stall.AsTime()) < stallReportWait
}
