package operationservice

import (
	"cmp"
	"slices"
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

// rolloutGoal is what the wait for a rollout includes.
type rolloutGoal int

const (
	untilSize           rolloutGoal = iota // enough droplets serve
	untilFirstContainer                    // any container serves, because until then a release with nothing to replace may still fail
)

// rolloutWait follows a pool's rollout, and then its size until the goal is reached.
type rolloutWait struct {
	follower  progress.RolloutFollower
	isCurrent bool // the caller has named no generation
	goal      rolloutGoal
	size      waits
}

// newRolloutWait returns the wait for a generation. Zero selects the current one.
func (s *Service) newRolloutWait(pool string, generation int64, goal rolloutGoal) *rolloutWait {
	follower := progress.RolloutFollower{Store: s.Store, Views: s.Views, Pool: pool, Generation: generation}
	return &rolloutWait{follower: follower, isCurrent: generation == 0, goal: goal, size: s.sizeWaits(pool)}
}

func (w *rolloutWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	pool := w.follower.Pool
	m, next, err := w.follower.Progress(st, now)
	if m == nil {
		return status{next: next, err: err}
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
		return status{op: op, next: explainDrain(op, st, st.Pools.Get(pool), now, next), err: err}
	}
	if g := st.Generation(pool, w.follower.Generation); w.isCurrent && g != nil && g.Trigger == inventory.TriggerRevert {
		// The last requested template failed.
		return status{op: op, next: next, err: progress.SupersededBy(pool, g.Number-1, g, st.Generation(pool, g.Number-1))}
	}
	if w.goal == untilFirstContainer && !awaitsFirstContainer(st, p) {
		return status{op: op}
	}
	// A rollout with nothing to replace is complete before any droplet serves.
	sized, next, err := w.size.progress(st, now)
	if p := sized.GetProgress(); p.GetServing() < p.GetTotal() {
		return status{op: sized, next: next, err: err}
	}
	return status{op: op}
}

func awaitsFirstContainer(st *inventory.State, p *inventory.Pool) bool {
	isServing := func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }
	return p.Template.Container != nil && !slices.ContainsFunc(st.PoolDroplets(p.Name), isServing)
}

// awaitsStallReport reports whether a rollout has just stalled, and the leader has yet to report why.
func awaitsStallReport(m *pb.WatchRolloutResponse, now time.Time) bool {
	stall := m.GetRollout().GetStallTime()
	if stall == nil || len(m.GetConditions()) > 0 {
		return false
	}
	return now.Sub(stall.AsTime()) < stallReportWait
}
