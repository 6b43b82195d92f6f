package applycmd

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// awaitApplied waits until the cluster serves every pool of a file. That includes unchanged pools: an earlier run may have stored a
// change that is still in progress, or that failed.
func awaitApplied(s *session.Session, done applyResult) error {
	verb, survey := s.Op, newPoolSurvey(s, len(done.pools))
	stored := make([]*doproxyv1.Pool, len(done.pools))
	for i, res := range done.pools { // before the first wait, during which others may change them
		var err error
		if stored[i], err = survey.pool(res.GetPool().GetName()); err != nil {
			return progress.WaitError(s, err, progress.StatusHint)
		}
	}
	hasChanges, summaries := done.hasChanges() && !done.isDeploy, newSummaries(s, done)
	for i, res := range done.pools {
		subject := " " + output.PoolID(res.GetPool().GetName())
		s.Op = strings.TrimSuffix(verb, subject) + subject // a command whose only argument is the pool has named it
		asked := request{hasChanges: hasChanges, hasDesired: done.hasDesired[res.GetPool().GetName()], isDeploy: done.isDeploy}
		if err := awaitPool(s, survey, res, stored[i], asked); err != nil {
			return err
		}
		s.Print(summaries(res))
	}
	if done.isDeploy { // the source's rollout includes them, but an earlier run may have completed it
		for _, linked := range done.pools[0].GetLinkedPools() {
			p, err := s.Pool(linked, false)
			if r := p.GetActiveRollout(); r != nil {
				err = awaitLinked(s, done.pools[0], r)
			}
			if err != nil {
				return err
			}
		}
	}
	warnIgnoredSettings(s)
	return nil
}

// awaitLinked waits for the rollout of a linked pool. One that failed before the deploy does not block it, and is reported instead.
func awaitLinked(s *session.Session, source *doproxyv1.PoolChange, r *doproxyv1.Rollout) error {
	switch {
	case r.GetState() != string(release.PriorOutage):
		last, hasResult, err := awaitRollout(s, view.RolloutPool(r), r.GetGeneration(), false)
		if hasResult {
			progress.ShowRolledOut(s, last)
		}
		return err
	case source.GetGeneration() == 0: // otherwise the source's rollout has reported it
		s.Warnf("pool %s does not run this release yet, because its droplets already failed before: see `doproxy rollout status %[1]s`",
			output.Sanitize(view.RolloutPool(r)))
	}
	return nil
}

// request is what a command asked of a pool.
type request struct {
	hasChanges bool // the file changed anything at all
	hasDesired bool // it sets this pool's size
	isDeploy   bool // it sets only the template
}

// overriddenField returns a field of the request that another change has replaced between two versions of the pool, or "".
func (r request) overriddenField(stored, now *doproxyv1.Pool) string {
	switch {
	case !proto.Equal(now.GetTemplate(), stored.GetTemplate()):
		return "template"
	case r.isDeploy:
	case !proto.Equal(now.GetBackend(), stored.GetBackend()):
		return "backend"
	case !proto.Equal(now.GetMembers(), stored.GetMembers()):
		return "members"
	case r.hasDesired && !progress.IsAutoscaled(now) && now.GetDesired() < stored.GetDesired():
		return "desired"
	}
	return ""
}

// warnIgnoredSettings names the settings that have no effect with the nodes' custom HAProxy templates.
func warnIgnoredSettings(s *session.Session) {
	nodes, _ := s.Nodes() // the warning is not worth failing the command for
	for _, n := range nodes {
		if warning := n.GetTemplateWarning(); warning != "" {
			s.Warnf("%s: %s", output.Sanitize(view.ID(n.GetName())), output.Sanitize(warning))
		}
	}
}

// awaitPool waits for one pool of a file, and updates res. stored is the pool right after the apply.
func awaitPool(s *session.Session, survey *poolSurvey, res *doproxyv1.PoolChange, stored *doproxyv1.Pool, asked request) error {
	pool, isChanged := output.PoolID(output.Sanitize(stored.GetName())), res.GetCreated() || len(res.GetChanges()) > 0
	pause := pauseOf(stored)
	if pause != nil {
		s.Print(pool + ": " + api.ConditionText(output.Sanitized(pause)) + "\n")
	}
	if err := repeatOutage(s, res, stored); err != nil {
		return err
	}
	if !isChanged && isSettled(stored) {
		return nil
	}
	if strings.HasPrefix(s.Op, "restore") && isDiverged(stored) && stored.GetActiveRollout() == nil {
		survey.isStale = true
		return awaitDiverged(s, stored)
	}
	// A file that changes nothing may be the retry of the very change that a pause holds, so it is never unrelated.
	isUnrelated := asked.hasChanges && res.GetGeneration() == 0 && !res.GetCreated()
	generation := generationToAwait(s, res, stored, isUnrelated)
	isResized := slices.ContainsFunc(res.GetChanges(), func(c *doproxyv1.FieldChange) bool { return c.GetField() == "desired" })
	isHeldByPause := pause != nil && stored.GetMembers() == nil && isUnrelated && !isResized && !hasDesiredDroplets(stored)
	if generation == 0 && isHeldByPause {
		s.Print(pool + ": its droplets do not match the file yet, and stay as they are until the pause ends.\n")
		_, err := progress.FollowWith(s, progress.PollPool(s, stored.GetName(), progress.BackendOnly), "", nil, progress.StatusHint)
		survey.isStale = true
		return err
	}

	overridden := func(now *doproxyv1.Pool) string { return asked.overriddenField(stored, now) }
	err := awaitDroplets(s, survey, res, stored, generation, overridden)
	if err == nil && stored.GetActiveRollout() == nil && stored.GetServing() == 0 && res.GetPool().GetActiveRollout() != nil {
		// The pool grew from zero with its previous template, and only now tries the one in the file.
		return awaitPool(s, survey, res, res.GetPool(), asked)
	}
	return err
}

// repeatOutage returns the error of an earlier run that took the site down, while that lasts.
func repeatOutage(s *session.Session, res *doproxyv1.PoolChange, stored *doproxyv1.Pool) error {
	if res.GetGeneration() > 0 || stored.GetActiveRollout() != nil || !hasOutage(stored) {
		return nil
	}
	_, err := progress.FollowRollout(s, output.PoolID(output.Sanitize(stored.GetName())), 0)
	return err
}

func isSettled(p *doproxyv1.Pool) bool {
	return p.GetMembers() == nil && hasDesiredDroplets(p) && isBackendApplied(p) && !awaitsFirewall(p)
}

// generationToAwait returns the generation whose rollout an apply waits for, or 0. It prints why it leaves a paused one alone.
func generationToAwait(s *session.Session, res *doproxyv1.PoolChange, stored *doproxyv1.Pool, isUnrelated bool) int64 {
	pool, isChanged := output.PoolID(output.Sanitize(stored.GetName())), res.GetCreated() || len(res.GetChanges()) > 0
	switch rollout := stored.GetActiveRollout(); {
	case res.GetGeneration() > 0:
		return res.GetGeneration()
	case isPauseAcceptable(rollout.GetPause(), isUnrelated, isChanged):
		s.Print(fmt.Sprintf("%s: the rollout of generation %d is still paused: %s. Continue with `doproxy rollout resume %s`.\n", pool,
			rollout.GetGeneration(), api.RolloutPauseText(output.Sanitized(rollout.GetPause())), pool))
	case rollout.GetPause() != nil || pauseOf(stored) == nil || !isUnrelated:
		return rollout.GetGeneration()
	}
	return 0
}

// awaitDroplets waits for the rollout of a generation, unless that is 0, and then for the pool's droplets. It updates res.
func awaitDroplets(s *session.Session, survey *poolSurvey, res *doproxyv1.PoolChange, stored *doproxyv1.Pool, generation int64,
	overridden func(*doproxyv1.Pool) string,
) (err error) {
	if generation > 0 {
		survey.isStale = true
		return awaitRelease(s, res, stored, generation, overridden)
	}
	if applied := survey.appliedPool(stored.GetName()); applied != nil {
		res.Pool, err = progress.ConfirmPool(s, res.GetPool(), applied, overridden)
		return err
	}
	res.Pool, err = progress.FollowPoolUnless(s, api.OperationApply, res.GetPool(), overridden)
	return err
}

// awaitRelease is awaitDroplets with a rollout. A brief view has one result for both, which comes last.
func awaitRelease(s *session.Session, res *doproxyv1.PoolChange, stored *doproxyv1.Pool, generation int64,
	overridden func(*doproxyv1.Pool) string,
) error {
	done, hasResult, err := awaitRollout(s, output.PoolID(output.Sanitize(stored.GetName())), generation, keepsAdopted(stored))
	if err != nil {
		return err
	}
	showsLast := hasResult && s.Style.Brief
	if hasResult && !showsLast {
		progress.ShowRolledOut(s, done)
	}

	follow := progress.FollowPoolUnless
	if showsLast || done.GetGuard().GetVerdict() == string(inventory.VerdictFailed) { // serving errors is no success
		follow = progress.AwaitPoolUnless
	}
	if res.Pool, err = follow(s, api.OperationApply, res.GetPool(), overridden); err == nil && showsLast {
		progress.ShowRolledOut(s, done)
	}
	return err
}

// isPauseAcceptable reports whether apply succeeds although a rollout that it did not begin is paused. It does not if the release failed.
func isPauseAcceptable(pause *doproxyv1.RolloutPause, isUnrelated, isPoolChanged bool) bool {
	switch inventory.PauseReason(pause.GetReason()) {
	case inventory.PausedManualStart:
		return true
	case inventory.PausedByRequest:
		return isUnrelated
	case inventory.PausedInconclusive:
		return isPoolChanged
	}
	return false
}

// pauseOf returns the pause condition of the pool or the cluster, or nil.
func pauseOf(p *doproxyv1.Pool) *doproxyv1.Condition {
	for _, c := range p.GetConditions() {
		if t := inventory.EventType(c.GetType()); t == inventory.EventPoolPaused || t == inventory.EventClusterPaused {
			return c
		}
	}
	return nil
}

// hasDesiredDroplets reports whether a pool has exactly its desired droplets, all healthy and up to date.
func hasDesiredDroplets(p *doproxyv1.Pool) bool {
	return p.GetActiveRollout() == nil && p.GetServing() == p.GetDesired() && p.GetUnhealthy()+p.GetStarting()+p.GetLeaving() == 0
}

func awaitsFirewall(p *doproxyv1.Pool) bool {
	return slices.ContainsFunc(p.GetConditions(), func(c *doproxyv1.Condition) bool {
		return inventory.EventType(c.GetType()) == inventory.EventFirewallPending
	})
}

// isBackendApplied reports whether every HAProxy runs a pool's stored backend.
func isBackendApplied(p *doproxyv1.Pool) bool {
	staged := p.GetStagedBackend()
	return (staged == nil || staged.GetRevertTime() != nil) && len(p.GetLaggingNodes()) == 0
}

// noteOmittedPools names the cluster's pools that a file with pools does not have, since removing one from the file does not delete it.
func noteOmittedPools(s *session.Session, done applyResult) {
	if len(done.pools) == 0 {
		return
	}
	all, _ := s.Pools() // the note is not worth failing the command for
	var names []string
	for _, p := range all {
		if !slices.ContainsFunc(done.pools, func(in *doproxyv1.PoolChange) bool { return in.GetPool().GetName() == p.GetName() }) {
			names = append(names, output.PoolID(p.GetName()))
		}
	}
	const most = 10
	if more := len(names) - most; more > 0 {
		names = append(names[:most], fmt.Sprintf("%d more", more))
	}
	if len(names) > 0 {
		s.Noticef("not in the file: %s. Omitted pools keep running; to remove one, run `doproxy pool delete NAME`",
			view.List(names))
	}
}

// awaitRollout waits for the rollout of a template change, unless it requires a manual start. isPartial says that it leaves adopted
// droplets as they are. hasResult says that the caller is to show the rollout's result.
func awaitRollout(s *session.Session, pool string, generation int64, isPartial bool) (r *doproxyv1.Rollout, hasResult bool, err error) {
	m, err := progress.FollowRollout(s, pool, generation)
	r = m.GetRollout()
	switch {
	case r.GetPause().GetReason() == render.PausedManualStart:
		pool = view.RolloutPool(output.Sanitized(r)) // it may be a linked one
		s.Print(fmt.Sprintf("%s: its droplets are replaced once you run `doproxy rollout resume %s`.\n", pool, pool))
		return r, false, nil
	case err != nil:
		return r, false, err
	case isPartial:
		s.Print(fmt.Sprintf("%s: generation %d is stored, but adopted droplets were not replaced: see `doproxy status`.\n", pool, generation))
		return r, false, nil
	}
	return r, r.GetUpdated()+r.GetProtected() > 0 || view.IsUntried(r), nil
}
