package change

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Request is what a call asked of one pool.
type Request struct {
	HasChanges bool `json:"has_changes,omitempty"` // the call changed any pool or setting
	HasDesired bool `json:"has_desired,omitempty"` // it sets this pool's size
	IsDeploy   bool `json:"deploy,omitempty"`      // it sets only the template
	HasImage   bool `json:"has_image,omitempty"`   // it deploys an image together with the whole pool
	IsRestore  bool `json:"restore,omitempty"`
	SkipsGuard bool `json:"-"`
	// AwaitsServingOnly means that the server waits for none of its own verdicts after the steps of ForPool.
	AwaitsServingOnly bool `json:"-"`
	// HasForcedMove means that it gives the pool clients that a test had kept away.
	HasForcedMove bool `json:"-"`
	// IsOutsideTrial means that the call asks for no staged backend option. ForPool sets it for a deploy.
	IsOutsideTrial bool `json:"outside_trial,omitempty"`

	// ForPool takes these from the response.
	Generation int64 `json:"generation,omitempty"`
	IsCreated  bool  `json:"created,omitempty"`
	IsChanged  bool  `json:"changed,omitempty"`
	IsResized  bool  `json:"resized,omitempty"`
}

// IsChanged reports whether a call created or changed a pool.
func IsChanged(res *pb.PoolChange) bool { return res.GetCreated() || len(res.GetChanges()) > 0 }

// ForPool returns the steps until the cluster serves a pool as requested. An unchanged pool may have some too: an earlier call may have
// stored a change that is still in progress, or that failed. stored is the pool right after the call.
func ForPool(r Request, res *pb.PoolChange, stored *pb.Pool) []Step {
	r.Generation = res.GetGeneration()
	r.IsCreated = res.GetCreated()
	r.IsChanged = IsChanged(res)
	r.IsResized = slices.ContainsFunc(res.GetChanges(), func(c *pb.FieldChange) bool { return c.GetField() == "desired" })
	// A call can change a staged option without naming it, as health_host follows hosts.
	r.IsOutsideTrial = (r.IsOutsideTrial || r.IsDeploy) && !ChangesStagedField(res)

	steps := r.steps(stored)
	if r.Deploys() { // the source's rollout includes them, but an earlier call may have completed it
		for _, linked := range res.GetLinkedPools() {
			steps = append(steps, Step{Kind: Linked, Pool: api.ID(stored.GetName()), Subject: api.ID(linked), Generation: r.Generation})
		}
	}
	return steps
}

func (r Request) steps(p *pb.Pool) (steps []Step) {
	pool := api.ID(p.GetName())
	if pause := pauseOf(p); pause != nil {
		steps = append(steps, Step{Kind: Note, Pool: pool, Subject: pool + ": " + api.ConditionText(pause)})
	}
	if !r.IsChanged && isSettled(p) {
		return steps
	}
	runsOtherRelease := hasCondition(p, condition.PoolDiverged) && p.GetActiveRollout() == nil
	if r.IsRestore && runsOtherRelease { // its size is not awaited, because the backup's release may no longer start
		return append(steps, Step{Kind: Backend, Pool: pool}, Step{Kind: Healthy, Pool: pool})
	}

	generation, notes := r.generationToAwait(p)
	steps = append(steps, notes...)
	switch {
	case generation > 0:
		steps = append(steps, Step{Kind: releaseKind(p), Pool: pool, Subject: pool, Generation: generation})
	case r.isHeldByPause(p):
		note := deferral(pool, "its droplets do not match the file yet, and stay as they are until the pause ends.")
		return append(steps, note, Step{Kind: Backend, Pool: pool})
	}
	return append(steps, r.applyStep(p))
}

func deferral(pool, text string) Step {
	return Step{Kind: Note, Pool: pool, Subject: pool + ": " + text, Defers: true}
}

// Deploys reports whether the call is a deploy, alone or together with the whole pool.
func (r Request) Deploys() bool { return r.IsDeploy || r.HasImage }

// isUnrelated reports whether the call changed something, but not this pool's release. A deploy, or a file that changes nothing, may be
// the retry of the very change that a pause holds.
func (r Request) isUnrelated() bool {
	if r.Deploys() || !r.HasChanges {
		return false
	}
	return r.Generation == 0 && !r.IsCreated
}

// generationToAwait returns the generation whose rollout the call waits for, or 0. A note says why it leaves a paused one alone.
func (r Request) generationToAwait(p *pb.Pool) (int64, []Step) {
	pool := api.ID(p.GetName())
	switch rollout := p.GetActiveRollout(); {
	case r.Generation > 0:
		return r.Generation, nil
	case r.acceptsPause(rollout.GetPause()):
		text := fmt.Sprintf("the rollout of generation %d is still paused: %s. %s.",
			rollout.GetGeneration(), api.RolloutPauseText(rollout.GetPause()), prose.Capitalize(api.RolloutPauseFix(pool, rollout.GetPause())))
		return 0, []Step{deferral(pool, text)}
	case rollout.GetPause() != nil, pauseOf(p) == nil, !r.isUnrelated():
		return rollout.GetGeneration(), nil
	}
	return 0, nil
}

// acceptsPause reports whether the call succeeds although a rollout that it did not begin is paused. It does not if the release failed.
func (r Request) acceptsPause(pause *pb.RolloutPause) bool {
	switch inventory.PauseReason(pause.GetReason()) {
	case inventory.PausedManualStart:
		return true
	case inventory.PausedByRequest:
		return r.isUnrelated()
	case inventory.PausedInconclusive:
		return r.IsChanged
	}
	return false
}

// isHeldByPause reports whether a pause of the pool or the cluster holds droplets that the call did not ask to change.
func (r Request) isHeldByPause(p *pb.Pool) bool {
	if pauseOf(p) == nil || p.GetMembers() != nil {
		return false
	}
	leavesDroplets := r.isUnrelated() && !r.IsResized
	return leavesDroplets && !hasDesiredDroplets(p)
}

func (r Request) applyStep(p *pb.Pool) Step {
	step := Step{Kind: Apply, Pool: api.ID(p.GetName()), Want: Want{Template: digest(p.GetTemplate())}, IsOutsideTrial: r.IsOutsideTrial}
	if p.GetActiveRollout() == nil && p.GetServing() == 0 {
		step.Again = &r // it grows from zero with its previous template, and only then tries the requested one
	}
	if r.IsDeploy {
		return step
	}

	if r.IsOutsideTrial {
		step.Want.Immediate = digest(immediatePart(p.GetBackend()))
	} else {
		step.Want.Backend = digest(p.GetBackend())
	}
	step.Want.Members = digest(p.GetMembers())
	if r.HasDesired {
		step.Want.AtLeast = p.GetDesired()
	}
	return step
}

// forLinked returns the steps for a linked pool's rollout, which may be nil. A pool that failed before the deploy does not block it.
func (s Step) forLinked(r *pb.Rollout) []Step {
	switch {
	case r == nil:
		return nil
	case r.GetState() != string(release.PriorOutage):
		return []Step{{Kind: Release, Pool: s.Pool, Subject: s.Subject, Generation: r.GetGeneration()}}
	case s.Generation > 0: // the source's rollout has reported it
		return nil
	}
	return []Step{{Kind: Warning, Pool: s.Pool, Defers: true, Subject: fmt.Sprintf(
		"pool %s does not run this release yet, because its droplets already failed before: see `doproxy rollout status %[1]s`", s.Subject)}}
}

// releaseKind returns PartialRelease if a pool has adopted droplets that may not run its template, and that no rollout replaces.
func releaseKind(p *pb.Pool) Kind {
	if hasCondition(p, condition.PoolDiverged, condition.PoolUnverified) {
		return PartialRelease
	}
	return Release
}

func isSettled(p *pb.Pool) bool {
	if p.GetMembers() != nil || hasCondition(p, inventory.EventFirewallPending) {
		return false
	}
	awaitsRoutes := hasCondition(p, condition.RoutePending, condition.RouteBlocked)
	rejectsName := hasCondition(p, condition.RedirectBlocked) || p.GetTrafficProblem().GetType() == string(condition.HostRejected)
	return hasDesiredDroplets(p) && isBackendApplied(p) && !awaitsRoutes && !rejectsName
}

// hasDesiredDroplets reports whether a pool has exactly its desired droplets, all healthy and up to date.
func hasDesiredDroplets(p *pb.Pool) bool {
	isSteady := p.GetActiveRollout() == nil && p.GetUnhealthy()+p.GetStarting()+p.GetLeaving() == 0
	return isSteady && p.GetServing() == p.GetDesired()
}

// isBackendApplied reports whether every HAProxy runs a pool's stored backend.
func isBackendApplied(p *pb.Pool) bool {
	isStaged := p.GetStagedBackend() != nil && p.GetStagedBackend().GetRevertTime() == nil
	return !isStaged && len(p.GetLaggingNodes()) == 0
}

// pauseOf returns the pause condition of the pool or the cluster, or nil.
func pauseOf(p *pb.Pool) *pb.Condition {
	return findCondition(p, inventory.EventPoolPaused, inventory.EventClusterPaused)
}

func hasCondition(p *pb.Pool, types ...inventory.EventType) bool {
	return findCondition(p, types...) != nil
}

func findCondition(p *pb.Pool, types ...inventory.EventType) *pb.Condition {
	for _, c := range p.GetConditions() {
		if slices.Contains(types, inventory.EventType(c.GetType())) {
			return c
		}
	}
	return nil
}
