package server

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// restartDeadlines restarts rollout.healthy_deadline of a pool's rollout, or of all rollouts if pool is empty. It follows a change that
// may unblock them, so that the next command does not report a stall from before it. That change stands even if this fails.
func (s *Server) restartDeadlines(ctx context.Context, pool string) {
	isRunning := func(r *inventory.Rollout) bool {
		return r != nil && r.Phase == inventory.RolloutProgressing && r.Paused == nil
	}
	for name, r := range s.mirror.State().Rollouts.All() {
		if pool != "" && name != pool || !isRunning(r) {
			continue
		}
		_, err := change(ctx, s, mutation{target: "rollout " + name}, func(st *inventory.State) (d decision[bool], err error) {
			if r := st.Rollouts.Get(name); isRunning(r) {
				next := *r
				next.Progressed = time.Now().UTC().Truncate(time.Millisecond)
				d.txn.Add(inventory.Put(s.keys, &next))
			}
			return d, nil
		})
		if err != nil {
			s.logger.Warn("cannot restart the deadline of a rollout", "pool", name, "error", err)
			return
		}
	}
}

// restartChangedDeadlines calls restartDeadlines for what an Apply changed. Applying the same file again restarts nothing.
func (s *Server) restartChangedDeadlines(ctx context.Context, responses []*pb.ApplyResponse) {
	for _, r := range responses {
		if changesLimits(r.GetSettings()) {
			s.restartDeadlines(ctx, "")
			return
		}
		if c := r.GetPool(); changesRunningRollout(c) {
			s.restartDeadlines(ctx, api.ID(c.GetPool().GetName()))
		}
	}
}

func changesLimits(c *pb.SettingsChange) bool {
	return slices.ContainsFunc(c.GetChanges(), func(f *pb.FieldChange) bool { return strings.HasPrefix(f.GetField(), "limits.") })
}

// changesRunningRollout reports whether a pool changed without beginning a new rollout.
func changesRunningRollout(c *pb.PoolChange) bool {
	return len(c.GetChanges()) > 0 && c.GetGeneration() == 0 && !c.GetCreated()
}
