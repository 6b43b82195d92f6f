package rolloutservice

import (
	"fmt"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// Values of ResumeRolloutRequest.release_command.
const (
	retryCommand = "retry"
	skipCommand  = "skip"
)

// resolveRelease returns the pool with an operator's decision about its release command, and a suffix for the event. The suffix is empty
// if there was nothing to decide.
func resolveRelease(c *rolloutChange, choice string) (next *inventory.Pool, decided string, err error) {
	release, pool := c.pool.CurrentRelease(), c.pool.Name
	switch {
	case choice != "" && choice != retryCommand && choice != skipCommand:
		return nil, "", api.Invalid("release_command", choice, "must be retry or skip")
	case release.State == inventory.ReleaseUnknown && choice == "":
		return nil, "", apierror.RolloutPrecondition(api.ReasonRolloutPending, pool,
			release.Message+": "+api.ReleaseFix(pool, string(release.State)))
	case release.State.NeedsOperator():
	case choice == "":
		return new(*c.pool), "", nil
	case release.ID == "":
		return nil, "", apierror.RolloutPrecondition(api.ReasonRolloutNotPaused, pool, "pool "+pool+" has no release command to "+choice)
	default:
		return nil, "", apierror.RolloutPrecondition(api.ReasonRolloutNotPaused, pool, fmt.Sprintf(
			"cannot %s the release command of pool %s: its state is %s, not failed or unknown", choice, pool, release.State))
	}
	state, decided := inventory.ReleasePending, ": the release command runs again"
	if choice == skipCommand {
		state, decided = inventory.ReleaseSkipped, ": the release command is skipped"
	}
	next = new(*c.pool)
	next.SetRelease(inventory.Release{ID: release.ID, State: state, Since: c.now, Runner: release.Runner})
	return next, decided, nil
}
