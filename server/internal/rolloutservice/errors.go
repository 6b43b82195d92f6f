package rolloutservice

import (
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

func rolloutChanged(r *inventory.Rollout, want int64) error {
	return &api.Error{Code: codes.Aborted, Reason: api.ReasonRolloutChanged, Claim: api.NothingChanged,
		Metadata: map[string]string{"generation": fmt.Sprint(r.Generation)},
		Message: fmt.Sprintf("generation %d is outdated: pool %s is at generation %d (doproxy rollout status %[2]s)",
			want, r.Pool, r.Generation)}
}

func noRollout(r *inventory.Rollout) error {
	return apierror.RolloutPrecondition(api.ReasonNoRollout, r.Pool,
		fmt.Sprintf("there is nothing to pause: generation %d of pool %s is rolled out; to lock the pool, "+
			"run `doproxy rollout pause %[2]s`", r.Generation, r.Pool))
}

func rolloutNotPaused(r *inventory.Rollout) error {
	state := fmt.Sprintf("it is in progress (doproxy rollout status %s --follow)", r.Pool)
	if !release.IsInProgress(r) {
		state = fmt.Sprintf("generation %d is rolled out", r.Generation)
	}
	return apierror.RolloutPrecondition(api.ReasonRolloutNotPaused, r.Pool,
		fmt.Sprintf("the rollout of pool %s is not paused: %s; to resume a paused "+
			"pool, run `doproxy resume %[1]s`", r.Pool, state))
}

// rolloutPending rejects a restart that would roll out a template that is paused or in canary analysis.
func rolloutPending(st *inventory.State, r *inventory.Rollout, current release.State, canUndo bool) error {
	state, fix := "is paused", fmt.Sprintf("resume it with `doproxy rollout resume %s`", r.Pool)
	if !current.NeedsOperator() {
		state, fix = "is in canary analysis", fmt.Sprintf("wait for the result, promote it with `doproxy rollout promote %s`", r.Pool)
	}
	if canUndo {
		fix += ", or roll back with " + release.UndoCommand(st, st.Pools.Get(r.Pool))
	}
	return apierror.RolloutPrecondition(api.ReasonRolloutPending, r.Pool,
		fmt.Sprintf("the rollout of generation %d in pool %s %s, which a restart would "+
			"override: %s, then restart", r.Generation, r.Pool, state, fix))
}

func noCanary(r *inventory.Rollout, current release.State) error {
	state := fmt.Sprintf("generation %d is already rolling out to all droplets", r.Generation)
	switch {
	case current.HasEnded():
		state = fmt.Sprintf("generation %d is rolled out", r.Generation)
	case current.NeedsOperator():
		state = fmt.Sprintf("its rollout is paused; resume it with `doproxy rollout resume %s`", r.Pool)
	}
	return apierror.RolloutPrecondition(api.ReasonNoCanary, r.Pool, fmt.Sprintf("pool %s has no canary to promote: %s", r.Pool, state))
}
