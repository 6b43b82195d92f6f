package condition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// recentDeploy is for how long after its rollout a deploy is a suspect.
const recentDeploy = time.Hour

// addCauses adds what is known of the cause to the problems that a pool's clients have.
func addCauses(st *inventory.State, problems []inventory.Condition, now time.Time) {
	for i := range problems {
		c := &problems[i]
		p := st.Pools.Get(c.Pool)
		if p == nil || !condition.Of(c.Type).Has(condition.ClientImpact) {
			continue
		}
		// Droplets that do not start prolong an outage, but do not make the serving ones fail.
		isBlameless := c.Type != inventory.EventPoolDown && hasIdleRelease(st, p)
		if cause, ok := condition.CauseOf(*c, problems); ok && (!isBlameless || !isFailedTrial(st, p, cause)) {
			c.Message += "; " + cause.Message
			c.Fix = cmp.Or(cause.Fix, c.Fix)
		}
		c.Message += describeFailedCheck(st, p)
		if !isBlameless {
			addRecentDeploy(st, p, c, now)
		}
	}
}

func addRecentDeploy(st *inventory.State, p *inventory.Pool, c *inventory.Condition, now time.Time) {
	g := st.Generation(p.Name, release.CurrentRollout(st, p).Generation)
	switch {
	case g == nil || g.Number == 1 || now.Sub(cmp.Or(g.Completed, g.Created)) > recentDeploy:
	case g.Restored > 0:
		c.Message += fmt.Sprintf("; the pool was rolled back to generation %d at %s", g.Restored, prose.Time(g.Created))
	default:
		what := describeGeneration(g) + " was deployed"
		if changed := describeSecretChange(st, g); changed != "" {
			what = fmt.Sprintf("generation %d changed only %s", g.Number, changed)
		}
		c.Message += "; " + what + " at " + prose.Time(g.Created)
		canRollBack := g.Trigger == inventory.TriggerTemplate && release.LastGood(st, release.CurrentRollout(st, p)) != nil
		if c.Fix != "" && canRollBack {
			c.Fix += "; roll back with " + problem.RollbackCommand(st, p)
		}
	}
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
	return !slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool {
		return release.IsNew(st, r, d) && (d.Phase == inventory.Serving || !d.Served.IsZero())
	})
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
			c.Fix = cmp.Or(c.Fix, createFix(st, p))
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
		c.Message += "; " + BootFailure(st, p).GetMessage()
	case blocksCreates:
		c.Message += "; " + cause.Message
	}
	if serving, _ := CountServing(st, p.Name); serving == 0 && (blocksCreates || !hasCause) {
		fix := cmp.Or(cause.Fix, createFix(st, p))
		c.Fix = joinFixes(fix, c.Fix)
	}
}

// joinFixes puts a fix before another one, unless that includes it. Either may be empty.
func joinFixes(first, second string) string {
	if strings.Contains(second, first) {
		return second
	}
	return strings.TrimSuffix(first+"; "+second, "; ")
}

// describeFailedCheck returns a clause about the first serving droplet that fails its health check, or "".
func describeFailedCheck(st *inventory.State, p *inventory.Pool) string {
	nodes := st.SortedNodes()
	for _, d := range st.PoolServers(p.Name) {
		for _, n := range nodes {
			s := n.Health(d)
			if why := healthcheck.Describe(s.Check, 0); why != "" && s.Health == inventory.Down && d.Phase == inventory.Serving {
				return "; " + api.Hostname(d) + " fails its health check: " + why
			}
		}
	}
	return ""
}

func describeGeneration(g *inventory.Generation) string {
	if c := g.Template.Container; c != nil {
		return fmt.Sprintf("generation %d (%s)", g.Number, c.Image)
	}
	return fmt.Sprintf("generation %d", g.Number)
}
