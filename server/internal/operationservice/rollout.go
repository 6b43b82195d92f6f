package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/view"
)

// stallReportWait is how long a stalled operation waits for the leader to report the cause.
const stallReportWait = 10 * time.Second

// withFailedLogFix names the command for the log of a pool's current release, if an error is about its failure.
func withFailedLogFix(err error, st *inventory.State, pool string) error {
	p := st.Pools.Get(pool)
	if release.StateOf(st, p) != release.Failed && !p.CurrentRelease().State.NeedsOperator() {
		return err
	}
	return view.WithLogFix(err, st.Generation(pool, release.CurrentRollout(st, p).Generation))
}

// rolloutOperation follows a pool's rollout, and then size until enough droplets serve. A zero generation selects the current one.
func (s *Service) rolloutOperation(pool string, generation int64, size operation) operation {
	f := progress.RolloutFollower{Store: s.Store, Views: s.Views, Pool: pool, Generation: generation}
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
		err = withFailedLogFix(err, st, pool)
		op := api.RolloutOperation(m)
		// Only the details get these, because they delay nothing.
		p := st.Pools.Get(pool)
		warnings := append(release.GroupKillWarnings(st, p, now), release.GroupExitWarnings(st, p)...)
		m.Conditions = append(m.Conditions, api.ConditionsToProto(warnings)...)
		err = cmp.Or(err, priorOutageError(st, p, now))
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
