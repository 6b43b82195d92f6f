package condition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// recentDeploy is for how long after its rollout a deploy is a suspect.
const recentDeploy = time.Hour

// addCauses adds what is known of the cause to the problems that a pool's clients have, and gives each its best fix.
func addCauses(st *inventory.State, problems []inventory.Condition, now time.Time) {
	for i := range problems {
		c := &problems[i]
		if p := st.Pools.Get(c.Pool); p != nil && condition.Of(c.Type).Has(condition.ClientImpact) {
			addCause(st, p, c, problems, now)
		}
	}
}

func addCause(st *inventory.State, p *inventory.Pool, c *inventory.Condition, problems []inventory.Condition, now time.Time) {
	// Droplets that do not start prolong an outage, but do not make the serving ones fail.
	isBlameless := c.Type != inventory.EventPoolDown && hasIdleRelease(st, p)
	cause, _ := condition.CauseOf(*c, problems)
	if isBlameless && isFailedTrial(st, p, cause) {
		cause = inventory.Condition{}
	}
	if cause.Type == "" {
		cause = cloudCause(st, p, problems)
	}

	check, result := describeFailedCheck(st, p)
	isCrashing := cause.Type == condition.DropletCrashLoop
	if isCrashing { // that is why the check fails
		check = ""
	}
	why := cmp.Or(cause.Detail, cause.Message)
	if cause.Type == condition.AutoscalerLimited { // overloaded droplets fail their check too
		addSentences(c, why, check)
		keepRelease(c)
	} else {
		addSentences(c, check, why)
	}
	fix := remedyOf(st, cause)
	if healthcheck.IsRateLimited(result) && !isCrashing { // new droplets would soon fail in the same way
		fix = remedy{"rate-limit/" + p.Name, healthcheck.Fix(result)}
	}
	setFix(c, cmp.Or(fix, remedyOf(st, *c)))
	if isBlameless {
		return
	}

	addSentences(c, describeRecentDeploy(st, p, now))
	if cause.Type == condition.AutoscalerLimited {
		adviseBeyondLimit(st, p, c, now)
	}
	// Those fixes only say where to look, while any other cause knows its remedy.
	if lacksRemedy := fix.text == "" || isCrashing; lacksRemedy && c.Fix != "" {
		adviseOnRelease(st, p, c, now)
	}
}

// addSentences continues a condition's message with the sentences that are not empty.
func addSentences(c *inventory.Condition, sentences ...string) {
	more := prose.Sentences(sentences...)
	c.Message = prose.Sentences(c.Message, more)
	if c.Detail != "" {
		c.Detail = prose.Sentences(c.Detail, more)
	}
}

// recentGeneration returns a pool's latest generation if that may be at fault, or nil.
func recentGeneration(st *inventory.State, p *inventory.Pool, now time.Time) *inventory.Generation {
	g := st.Generation(p.Name, release.CurrentRollout(st, p).Generation)
	if g == nil || g.Number == 1 || now.Sub(cmp.Or(g.Completed, g.Created)) > recentDeploy {
		return nil
	}
	return g
}

func describeRecentDeploy(st *inventory.State, p *inventory.Pool, now time.Time) string {
	g := recentGeneration(st, p, now)
	if g == nil {
		return ""
	}
	if g.Restored > 0 {
		return fmt.Sprintf("the pool was rolled back to generation %d at %s", g.Restored, prose.Time(g.Created))
	}
	if changed := describeSecretChange(st, g); changed != "" {
		return fmt.Sprintf("generation %d changed only %s at %s", g.Number, changed, prose.Time(g.Created))
	}
	return describeGeneration(g) + " was deployed at " + prose.Time(g.Created)
}

// adviseOnRelease replaces a problem's fix with the best one after a recent deploy, or after a rollback that fails.
func adviseOnRelease(st *inventory.State, p *inventory.Pool, c *inventory.Condition, now time.Time) {
	g := recentGeneration(st, p, now)
	r := release.CurrentRollout(st, p)
	if g == nil || isUnreachable(st, p) { // where nodes differ, the network is at fault
		return
	}
	if release.IsInOutage(r) { // the previous release fails too
		if release.MayHaveCausedOutage(st, p, r) {
			c.Fix = release.OutageFix(st, p, c.Fix)
		}
		return
	}
	if g.Trigger == inventory.TriggerTemplate && release.LastGood(st, r) != nil {
		adviseOnDeploy(st, p, c, now)
		return
	}

	target := release.ReturnTarget(st, r)
	if release.UndoesOnlyJobs(st, p, target) {
		keepRelease(c)
		return
	}
	if c.Type == inventory.EventPoolErrors && target != nil && failsRequests(st, r, now) {
		c.Fix = release.ReturnAdvice(st, r)
		c.Parameters = map[string]string{condition.ParameterGeneration: fmt.Sprint(g.Number)}
		if !release.UndoesOnlySecrets(p, target) { // no button brings back a replaced secret
			c.Parameters[condition.ParameterRollbackTo] = fmt.Sprint(target.Number)
		}
	}
}

// adviseRollback returns the fix after a deploy. If a rollback brings back a credential, which may be revoked by now, or may reject the
// site's name, it comes only after a look at the cause.
func adviseRollback(st *inventory.State, p *inventory.Pool, inspect string) string {
	rollback := "roll back with " + release.UndoCommand(st, p)
	if release.RollbackCaveat(st, p, release.LastGood(st, release.CurrentRollout(st, p))) == "" {
		return rollback
	}
	return inspect + ". Only if the change is at fault, " + rollback
}

// isUnreachable reports whether most nodes find all of a pool's servers down, and another node does not.
func isUnreachable(st *inventory.State, p *inventory.Pool) bool {
	return !hasHealthyServer(st, p) && len(reachOf(st, p.Name).missing) > 0
}

// failsRequests reports whether a rollout has ended with failing requests, or only its new droplets fail them.
func failsRequests(st *inventory.State, r *inventory.Rollout, now time.Time) bool {
	if !release.IsInProgress(r) {
		return release.IsSuspect(r, now)
	}
	failing := slices.DeleteFunc(slices.Clone(st.PoolDroplets(r.Pool)), func(d *inventory.Droplet) bool { return !serving.IsFailing(st, d) })
	return len(failing) > 0 && !slices.ContainsFunc(failing, func(d *inventory.Droplet) bool { return !release.IsNew(st, r, d) })
}

// hasIdleRelease reports whether a pool is deploying a release that has neither served nor started its release command.
func hasIdleRelease(st *inventory.State, p *inventory.Pool) bool {
	r := release.CurrentRollout(st, p)
	g := st.Generation(p.Name, r.Generation)
	if g == nil || g.Restored > 0 || !release.IsInProgress(r) || g.FailureReason == string(release.Crashed) {
		return false
	}
	run := cmp.Or(st.Pools.Get(p.Template.Source()), p).CurrentRelease()
	if run.State != inventory.ReleasePending && !run.Since.Before(g.Created) {
		return false
	}
	return !release.HasNewServed(st, r)
}

// isFailedTrial reports whether a condition only says that the droplets of a pool's latest generation do not start.
func isFailedTrial(st *inventory.State, p *inventory.Pool, c inventory.Condition) bool {
	return condition.Of(c.Type).Has(condition.FailedStart) && p.FailedGeneration == release.CurrentRollout(st, p).Generation
}

// addCreateFailures says why a pool gets no droplets, and how to fix that.
func addCreateFailures(st *inventory.State, problems []inventory.Condition) {
	for i := range problems {
		c := &problems[i]
		switch p := st.Pools.Get(c.Pool); {
		case p == nil:
		case c.Type == inventory.EventPoolBackoff:
			setFix(c, cmp.Or(remedyOf(st, *c), createFix(st, p)))
		case p.Desired > 0 && (c.Type == inventory.EventPoolEmpty || c.Type == inventory.EventPoolDown):
			explainMissingDroplets(st, p, c, problems)
		}
	}
}

// explainMissingDroplets completes pool.empty or pool.down. During an attempt, no other condition says that the last one has failed.
func explainMissingDroplets(st *inventory.State, p *inventory.Pool, c *inventory.Condition, problems []inventory.Condition) {
	cause, hasCause := condition.CauseOf(inventory.Condition{Type: inventory.EventPoolDown, Pool: p.Name}, problems)
	blocksCreates := hasCause && condition.Of(cause.Type).Family == condition.Creation
	switch {
	case hasCause && c.Type == inventory.EventPoolDown: // addCauses has quoted it
	case failsToStart(st, p):
		addSentences(c, BootFailure(st, p).GetMessage())
	case blocksCreates:
		addSentences(c, cmp.Or(cause.Detail, cause.Message))
	}
	if count, _ := CountServing(st, p.Name); count == 0 && (blocksCreates || !hasCause) {
		setFix(c, cmp.Or(remedyOf(st, cause), createFix(st, p), remedyOf(st, *c)))
	}
}

// describeFailedCheck returns a sentence about the first serving droplet that fails its health check, and that check's result.
// Both are empty if there is none.
func describeFailedCheck(st *inventory.State, p *inventory.Pool) (sentence, result string) {
	nodes := st.SortedNodes()
	for _, d := range st.PoolServers(p.Name) {
		if d.HealthFailure != nil { // describeWorkers says more
			continue
		}
		for _, n := range nodes {
			s := n.Health(d)
			if why := healthcheck.Describe(s.Check, 0); why != "" && s.Health == inventory.Down && d.Phase == inventory.Serving {
				return serverNoun(p) + " " + api.Hostname(d) + " fails its health check: " + why, s.Check
			}
		}
	}
	return "", ""
}

func describeGeneration(g *inventory.Generation) string {
	if c := g.Template.Container; c != nil {
		return fmt.Sprintf("generation %d (%s)", g.Number, c.Image)
	}
	return fmt.Sprintf("generation %d", g.Number)
}
