package edit

import (
	"context"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// RestartDeadlines restarts rollout.healthy_deadline of a pool's rollout, or of all rollouts if pool is empty. It follows a change that
// may unblock them, so that the next command does not report a stall from before it. That change stands even if this fails.
func (e *Editor) RestartDeadlines(ctx context.Context, pool string) {
	known := e.Store.Mirror.State()
	for name := range known.Rollouts.All() {
		if pool != "" && name != pool || !hasHealthyDeadline(known, name) {
			continue
		}
		_, err := txn.Run(ctx, e.Store, txn.Mutation{Target: "rollout " + name}, func(st *inventory.State) (d txn.Decision[bool], err error) {
			if hasHealthyDeadline(st, name) {
				d.Txn.Add(inventory.Put(e.Store.Keys, release.WithProgress(st.Rollouts.Get(name), timing.StampNow())))
			}
			return d, nil
		})
		if err != nil {
			e.Logger.Warn("cannot restart the deadline of a rollout", "pool", name, "error", err)
			return
		}
	}
}

// ResumeReplacements adds the end of a pool's stop for max_age and rebalancing to a transaction, if it has one.
func (e *Editor) ResumeReplacements(st *inventory.State, pool string, tx *inventory.Txn) {
	if r := release.ResumeReplacements(st.Rollouts.Get(pool)); r != nil {
		tx.Add(inventory.Put(e.Store.Keys, r))
	}
}

// RestartChangedDeadlines calls RestartDeadlines for what an Apply changed. Applying the same file again restarts nothing.
func (e *Editor) RestartChangedDeadlines(ctx context.Context, responses []*pb.ApplyResponse) {
	for _, r := range responses {
		if ChangesLimits(r.GetSettings()) {
			e.RestartDeadlines(ctx, "")
			return
		}
		if c := r.GetPool(); ChangesRunningRollout(c) {
			e.RestartDeadlines(ctx, api.ID(c.GetPool().GetName()))
		}
	}
}

// ChangesLimits reports whether a settings change affects a limit.
func ChangesLimits(c *pb.SettingsChange) bool {
	return slices.ContainsFunc(c.GetChanges(), func(f *pb.FieldChange) bool { return strings.HasPrefix(f.GetField(), "limits.") })
}

// ChangesRunningRollout reports whether a pool changed without beginning a new rollout.
func ChangesRunningRollout(c *pb.PoolChange) bool {
	return len(c.GetChanges()) > 0 && c.GetGeneration() == 0 && !c.GetCreated()
}

// hasHealthyDeadline reports whether a pool has a rollout in progress that is past its canary and needs no operator.
func hasHealthyDeadline(st *inventory.State, pool string) bool {
	p := st.Pools.Get(pool)
	if p == nil || release.AwaitsCanary(st.Rollouts.Get(pool)) {
		return false
	}
	state := release.StateOf(st, p)
	return !state.HasEnded() && !state.NeedsOperator()
}
