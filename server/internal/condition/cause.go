package condition

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/healthcheck"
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
		if cause, ok := condition.CauseOf(*c, problems); ok {
			c.Message += "; " + cause.Message
			c.Fix = cmp.Or(cause.Fix, c.Fix)
		}
		c.Message += describeFailedCheck(st, p)
		g := st.Generation(p.Name, release.CurrentRollout(st, p).Generation)
		switch {
		case g == nil || g.Number == 1 || now.Sub(cmp.Or(g.Completed, g.Created)) > recentDeploy:
		case g.Restored > 0:
			c.Message += fmt.Sprintf("; the pool was rolled back to generation %d at %s", g.Restored, prose.Time(g.Created))
		default:
			c.Message += "; " + describeGeneration(g) + " was deployed at " + prose.Time(g.Created)
			if c.Fix != "" && g.Trigger == inventory.TriggerTemplate {
				c.Fix += "; roll back with `doproxy rollback " + p.Name + "`"
			}
		}
	}
}

// addBootFailures says why a pool has no droplet yet, if they fail to start. During an attempt, no other condition does.
func addBootFailures(st *inventory.State, problems []inventory.Condition) {
	for i := range problems {
		c := &problems[i]
		p := st.Pools.Get(c.Pool)
		lacksDroplets := c.Type == inventory.EventPoolEmpty || c.Type == inventory.EventPoolDown
		if p == nil || !lacksDroplets {
			continue
		}
		if _, isExplained := condition.CauseOf(*c, problems); isExplained || p.Desired == 0 {
			continue
		}
		if f := BootFailure(st, p); f != nil {
			c.Message += "; " + f.GetMessage()
		}
	}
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
