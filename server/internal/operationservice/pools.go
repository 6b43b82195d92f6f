package server

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// loadTimeout is how long a HAProxy may take to load a change, with others before it.
const loadTimeout = 30 * time.Second

// stallReportWait is how long a stalled operation waits for the leader to report the cause.
const stallReportWait = 10 * time.Second

// poolOperation follows a pool to what it wants: as many droplets, and what else the kind of operation is about.
func (s *Server) poolOperation(pool, kind string) operation {
	hadToWait := false
	var health healthWait
	var loading time.Time // since when all is done but for HAProxies that are to take the change
	return func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error) {
		p, err := s.poolToChange(st, pool, "")
		if err != nil {
			return nil, next, err
		}
		progress := poolProgress(st, p, kind)
		if hadToWait && progress.Done && kind != api.OperationRebalance {
			if end := health.slowNodeDeadline(st, p, now); now.Before(end) {
				progress.Done = false
				return api.SizeOperation(progress), end, nil
			}
		}
		if kind == api.OperationRebalance {
			m = api.RebalanceOperation(progress)
		} else {
			m = api.SizeOperation(progress)
		}
		hadToWait = hadToWait || !progress.Done
		if kind == api.OperationApply {
			staged := st.StagedBackends.Get(pool)
			switch {
			case staged != nil && !staged.Reverted.IsZero():
				return m, next, api.BackendReverted(api.PoolName(pool), staged.Reason)
			case staged != nil && progress.Done:
				m.Title, m.Message = "Changing the backend of "+pool, stagedText(staged)
				m.State, m.Stages = pb.Operation_STATE_RUNNING, nil
				return m, next, nil
			}
			behind := laggingNodes(st, p)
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
		if progress.Done || kind == api.OperationRebalance && p.Rebalance != nil {
			return m, next, nil
		}
		if err := s.sizeBlocked(st, p); err != nil {
			return m, next, err
		}
		next, err = health.check(st, p, progress, now)
		return m, next, err
	}
}

// poolProgress is a pool's way to what it wants, in the form of a create's progress. It names the droplets of which something is
// waited for.
func poolProgress(st *inventory.State, p *inventory.Pool, kind string) *pb.Progress {
	reports, conditions := api.ReportsOf(st, nil), slices.Concat(blockers(st, p), reportedOf(st, p.Name), refusalsOf(st, p))
	conditions = trialBackoffLast(st, p, append(conditions, cloudBlockers(st)...))
	m := &pb.Progress{Pool: summaryOf(st, p), Total: int32(awaitedSize(st, p)), NodesLive: int32(len(reports.Nodes)),
		Conditions: api.ConditionsToProto(delayingFirst(conditions, kind))}
	isLeaving := false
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
	if r != nil && r.Phase != inventory.RolloutComplete || p.Rebalance != nil || isRegionOut { // others come and go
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

// awaitedSize returns how many droplets a pool gets regardless of its rollout. Growth that came with a template waits for that template.
func awaitedSize(st *inventory.State, p *inventory.Pool) int {
	return min(p.Desired, st.StableDesired(p))
}

// isReplacedButUndeletable reports whether the cloud rejects the delete of a droplet that no request asked to remove. The pool serves
// what was requested without it.
func isReplacedButUndeletable(d *inventory.Droplet, conditions []inventory.Condition) bool {
	isRejection := func(c inventory.Condition) bool { return c.Type == fleet.EventDropletRefused && c.Droplet == d.Name }
	return d.ReasonType != inventory.ReasonRemoved && d.ReasonType != inventory.ReasonSurplus && slices.ContainsFunc(conditions, isRejection)
}

// delayingFirst returns the conditions of a pool, last those beside which it gets as many droplets as it wants: people see only the first
// while work comes along. That a rebalance waits delays nothing but that.
func delayingFirst(conditions []inventory.Condition, kind string) (sorted []inventory.Condition) {
	var symptoms, others []inventory.Condition
	for _, c := range conditions {
		switch c.Type {
		case fleet.EventRebalanceWaiting:
			if kind == api.OperationRebalance {
				others = append(others, c)
			}
		case fleet.EventRegionOutage, fleet.EventRegionBack, fleet.EventVariantRefused:
			others = append(others, c)
		case fleet.EventRolloutStalled, fleet.EventCheckFailing: // a limit says more about why droplets are missing
			symptoms = append(symptoms, c)
		default:
			sorted = append(sorted, c)
		}
	}
	return slices.Concat(sorted, symptoms, others)
}

// trialBackoffLast moves a pool's backoff to the end of its conditions if that only delays a generation which the pool can do without.
func trialBackoffLast(st *inventory.State, p *inventory.Pool, all []inventory.Condition) []inventory.Condition {
	i := slices.IndexFunc(all, func(c inventory.Condition) bool { return c.Type == inventory.EventPoolBackoff })
	if i < 0 || st.HoldsGrowthBack(p) {
		return all
	}
	return slices.Concat(all[:i], all[i+1:], all[i:i+1])
}

// sizeBlocked returns why a pool does not come to the size that it wants until somebody acts; nil if it may.
func (s *Server) sizeBlocked(st *inventory.State, p *inventory.Pool) error {
	droplets, made := st.PoolDroplets(p.Name), 0
	isKept := !slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool { return !d.Protected })
	if len(droplets) > p.Desired && isKept {
		return api.SurplusProtected(api.PoolName(p.Name), int32(p.Desired), int32(len(droplets)))
	}
	for _, d := range droplets {
		if d.ID != 0 && !d.Phase.Leaving() {
			made++
		}
	}
	if made >= awaitedSize(st, p) {
		return nil
	}
	pool := summaryOf(st, p)
	pool.ActiveRollout = s.activeRollout(st, p)
	return api.CreatesBlocked(pool)
}

// stagedText says what a changed backend waits for.
func stagedText(staged *inventory.StagedBackend) string {
	if staged.Node == "" {
		return "the backend change is staged on one load balancer first"
	}
	return staged.Node + " is testing the backend change; the other load balancers follow if it stays healthy"
}

// rolloutOperation follows a pool's rollout. generation is zero for the present one.
func (s *Server) rolloutOperation(pool string, generation int64) operation {
	f := rolloutFollower{server: s, pool: pool, generation: generation}
	size := s.poolOperation(pool, api.OperationSize)
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := f.progress(st, now)
		if m == nil {
			return nil, next, err
		}
		if stall := m.GetRollout().GetStallTime(); stall != nil && len(m.GetConditions()) == 0 && now.Sub(stall.AsTime()) < stallReportWait {
			next = stall.AsTime().Add(stallReportWait)
		} else if err == nil {
			err = api.RolloutStopped(m)
		}
		op := api.RolloutOperation(m)
		if err != nil || op.State != pb.Operation_STATE_SUCCEEDED {
			return op, next, err
		}
		if g := st.Generation(pool, f.generation); generation == 0 && g != nil && g.Trigger == inventory.TriggerRevert {
			return op, next, overtaken(pool, g.Number-1, g, st.Generation(pool, g.Number-1)) // the last requested template failed
		}
		// A rollout with nothing to replace is complete before any droplet serves.
		sized, next, err := size(st, now)
		if p := sized.GetProgress(); p.GetServing() < p.GetTotal() {
			return sized, next, err
		}
		return op, time.Time{}, nil
	}
}
