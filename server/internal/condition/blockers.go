package condition

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// Blockers are what keeps all work, or the work on a pool if it is not nil, from being
// done, the most important first.
func Blockers(st *inventory.State, p *inventory.Pool) (out []inventory.Condition) {
	add := func(c inventory.Condition) {
		c.Key = string(c.Type)
		out = append(out, c)
	}
	if st.Err != nil {
		add(inventory.Condition{Type: inventory.EventStoreUnreachable, Since: st.Since,
			Message: "this node cannot reach the store and shows its last known state: " + st.Err.Error()})
	}
	if st.Leader.Name == "" {
		add(inventory.Condition{Type: inventory.EventNoLeader, Message: "the cluster has no leader: an election takes a few seconds"})
	}
	if st.Pause != nil {
		add(inventory.Condition{Type: inventory.EventClusterPaused, Since: st.Pause.Since, Message: phrase.Paused(st.Pause, ""),
			Fix: inventory.ResumeFix("")})
	}
	if p != nil {
		out = append(out, poolBlockers(p)...)
	}
	return out
}

// poolBlockers are what keeps the work on one pool alone from being done.
func poolBlockers(p *inventory.Pool) (out []inventory.Condition) {
	add := func(c inventory.Condition) {
		c.Key = string(c.Type)
		out = append(out, c)
	}
	if p.Paused != nil {
		add(inventory.Condition{Type: inventory.EventPoolPaused, Pool: p.Name, Since: p.Paused.Since, Message: phrase.Paused(p.Paused, p.Name),
			Fix: inventory.ResumeFix(p.Name)})
	}
	if p.Reason != "" {
		message := p.Reason
		if p.Stopped.IsZero() && p.RetryAt.After(time.Now()) {
			message = fmt.Sprintf("creates are in backoff until %s: %s", p.RetryAt.UTC().Format("15:04:05Z"), p.Reason)
		}
		if p.FailedGeneration != 0 {
			message = fmt.Sprintf("generation %d only: %s", p.FailedGeneration, message)
		}
		add(inventory.Condition{Type: inventory.EventPoolBackoff, Pool: p.Name, Since: p.Stopped, Message: message, Fix: p.BackoffFix()})
	}
	return out
}

// Reported are those of the leader that still hold.
func Reported(st *inventory.State) (out []inventory.Condition) {
	if st.Report != nil {
		for _, c := range st.Report.Conditions {
			if !isStaleStall(st, c) {
				out = append(out, c)
			}
		}
	}
	return out
}

// ReportedFor are the conditions of the leader that are about a pool.
func ReportedFor(st *inventory.State, pool string) []inventory.Condition {
	return slices.DeleteFunc(Reported(st), func(c inventory.Condition) bool { return c.Pool != pool })
}

// isStaleStall says whether a condition is that a rollout stalls which has ended, or gone on, since. The leader's next report
// lacks it.
func isStaleStall(st *inventory.State, c inventory.Condition) bool {
	r := st.Rollouts.Get(c.Pool)
	return c.Type == fleet.EventRolloutStalled && r != nil && (c.Since.Before(r.Since) || c.Since.Before(r.Progressed))
}

// Delaying are the reported conditions of a pool without those that delay nothing: droplets that are replaced or ejected for their
// health as they should be.
func Delaying(st *inventory.State, pool string) []inventory.Condition {
	return slices.DeleteFunc(ReportedFor(st, pool), func(c inventory.Condition) bool {
		return c.Type == fleet.EventHealing || c.Type == fleet.EventEjected
	})
}

// CloudBlockers are what keeps the leader from making droplets of any pool, as it has reported.
func CloudBlockers(st *inventory.State) []inventory.Condition {
	all := slices.DeleteFunc(Reported(st), func(c inventory.Condition) bool {
		isOfCloud := c.Type == inventory.EventThrottled || c.Type == fleet.EventBudgetCreate || c.Type == fleet.EventHeld
		return c.Pool != "" || !isOfCloud
	})
	return append(all, cloudFailure(st)...)
}

// cloudFailure is that DigitalOcean does not answer the leader, or refuses what it asks; none if it answers.
func cloudFailure(st *inventory.State) []inventory.Condition {
	if st.Report == nil || st.Report.CloudError == "" {
		return nil
	}
	return []inventory.Condition{{Key: string(inventory.EventCloudUnavailable), Type: inventory.EventCloudUnavailable,
		Message: "the leader cannot list resources at DigitalOcean: " + st.Report.CloudError}}
}

// FailingHAProxies are the nodes that do not run the last changes because their HAProxy has a
// problem.
func FailingHAProxies(nodes []*inventory.Node) (out []inventory.Condition) {
	for _, n := range nodes {
		c := inventory.Condition{Key: "behind " + n.Name, Type: inventory.EventNodeBehind, Node: n.Name}
		switch {
		case n.Error != "":
			c.Message = fmt.Sprintf("node %s: %s", n.Name, n.Error)
		case n.HAProxy != "running":
			c.Message = fmt.Sprintf("node %s: its HAProxy is %s", n.Name, n.HAProxy)
		default:
			continue
		}
		out = append(out, c)
	}
	return out
}

// RejectingNodes are the nodes whose HAProxy has a problem, if that is why droplets of the pool cannot be healthy: none was given them.
func RejectingNodes(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	nodes := st.SortedNodes()
	isUnchecked := func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Booting && d.Status == "active" && !slices.ContainsFunc(nodes, func(n *inventory.Node) bool {
			s, isReported := n.Servers[d.Name]
			return isReported && s.Health != inventory.Unchecked
		})
	}
	if !slices.ContainsFunc(st.PoolDroplets(p.Name), isUnchecked) {
		return nil
	}
	return FailingHAProxies(nodes)
}

// DescribeFirst says what the most important condition is, and what can be done about it;
// empty if there is none.
func DescribeFirst(conditions []inventory.Condition) string {
	if len(conditions) == 0 {
		return ""
	}
	return Describe(conditions[0])
}

// Describe writes a condition where there is room for one text only.
func Describe(c inventory.Condition) string {
	if c.Fix == "" {
		return c.Message
	}
	return c.Message + "; " + c.Fix
}
