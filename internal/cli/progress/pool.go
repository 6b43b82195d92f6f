package progress

import (
	"fmt"
	"strconv"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// PoolReadyText returns the final message for a pool. wanted is its desired size at the start of the wait.
func PoolReadyText(pool *doproxyv1.Pool, wanted int32) string {
	name, has := output.PoolID(output.Sanitize(pool.GetName())), "has "+view.Counted(pool.GetDesired(), "droplet")+", all serving"
	if pool.GetMembers() != nil {
		return fmt.Sprintf("Success: %s has %d of %s serving.\n", name, pool.GetServing(), view.Counted(view.PoolSize(pool), "member"))
	}
	if pool.GetStopped() {
		return fmt.Sprintf("%s is stopped for maintenance, and will have %s afterwards.\n", name, view.Counted(pool.GetDesired(), "droplet"))
	}
	if pool.GetActiveRollout() != nil && pool.GetServing() != pool.GetDesired() {
		return fmt.Sprintf("%s has %s serving, and will have %d after its rollout.\n", name, view.Counted(pool.GetServing(), "droplet"),
			pool.GetDesired())
	}
	if pool.GetWorker() && pool.GetUnhealthy() > 0 { // their health command is waived
		return fmt.Sprintf("%s has %s (%d unhealthy).\n", name, view.Counted(pool.GetDesired(), "droplet"), pool.GetUnhealthy())
	}
	switch pool.GetDesired() {
	case 0:
		has = "has no droplets"
	case 1:
		has = "has 1 droplet, which is serving"
	}
	if pool.GetDesired() != wanted {
		return fmt.Sprintf("%s %s. Its desired size is no longer %d: see the events in doproxy status.\n", name, has, wanted)
	}
	return fmt.Sprintf("Success: %s %s.\n", name, has)
}

// FollowPool waits until a pool reaches its desired state, and returns it. kind is the operation's kind.
func FollowPool(s *session.Session, kind string, pool *doproxyv1.Pool) (*doproxyv1.Pool, error) {
	now, err := AwaitPoolUnless(s, kind, pool, func(*doproxyv1.Pool) string { return "" })
	if err == nil {
		s.Print(PoolReadyText(now, pool.GetDesired()))
	}
	return now, err
}

// AwaitPoolUnless is like FollowPool, but prints no final message, and fails if overridden names a field that another change has replaced.
func AwaitPoolUnless(
	s *session.Session, kind string, pool *doproxyv1.Pool, overridden func(*doproxyv1.Pool) string,
) (*doproxyv1.Pool, error) {
	id := output.PoolID(pool.GetName())
	if _, err := Follow(s, "pools."+id+"."+kind, StatusHint); err != nil {
		return nil, err
	}
	now, err := s.Pool(pool.GetName(), false)
	if err != nil {
		return nil, WaitError(s, err, StatusHint)
	}
	if field := overridden(now); field != "" {
		return nil, s.Fail(change.PoolOverridden(id, field).GRPCStatus().Err())
	}
	return now, nil
}

// IsAutoscaled reports whether the autoscaler sets a pool's size.
func IsAutoscaled(p *doproxyv1.Pool) bool { return api.SpecFromProto(p).Autoscaling.ChangesSize() }

// FollowRollout waits for the rollout of a generation, or the current one for 0, and returns its last state.
func FollowRollout(s *session.Session, pool string, generation int64) (*doproxyv1.WatchRolloutResponse, error) {
	name := "pools." + pool + "." + api.OperationRollout
	if generation > 0 {
		name += "." + strconv.FormatInt(generation, 10)
	}
	last, err := Follow(s, name, rolloutHint(pool))
	if err == nil {
		warnOfSideEffects(s, last.GetRollout())
	}
	return last.GetRollout(), err
}

func rolloutHint(pool string) string {
	return "resume waiting with `doproxy rollout status " + pool + " --follow`"
}

// ShowRolledOut prints the result of a complete rollout.
func ShowRolledOut(s *session.Session, r *doproxyv1.Rollout) {
	pool, image := view.RolloutPool(r), ""
	if warning := render.UnverifiedWarning(r); warning != "" && s.Style.Terminal {
		s.Warnf("%s: the %s", pool, warning)
	}
	if s.Style.Brief {
		// The image is not worth failing the command for. During another rollout, the template is that of the next release.
		if p, _ := s.Pool(api.PoolName(pool), false); p.GetActiveRollout() == nil {
			image = view.ImageName(p.GetTemplate())
		}
	}
	s.Print(render.RolledOutText(s.Style, r, image))
}

// warnOfSideEffects reports the containers that a rollout has killed, the workers that keep exiting, and the linked pools that it has not
// waited for because they failed before it.
func warnOfSideEffects(s *session.Session, m *doproxyv1.WatchRolloutResponse) {
	for _, c := range m.GetConditions() {
		if condition.Of(c.GetType()).Has(condition.WarnsAfterRollout) {
			s.Warnf("%s", api.ConditionText(output.Sanitized(c)))
		}
	}
}

// warnOfKilledWorkers reports the workers that a completed scale-in has killed. m may be nil.
func warnOfKilledWorkers(s *session.Session, m *doproxyv1.Progress) {
	for _, c := range m.GetConditions() {
		if c.GetType() == string(condition.RolloutContainersKilled) {
			s.Warnf("%s", api.ConditionText(output.Sanitized(c)))
		}
	}
}
