package condition

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/nocloud"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/phrase"
)

// Blockers returns what blocks the cluster and, unless it is nil, a pool. The most important comes first.
func Blockers(st *inventory.State, p *inventory.Pool) (out []inventory.Condition) {
	add := func(c inventory.Condition) {
		c.Key = string(c.Type)
		out = append(out, c)
	}
	if st.Err != nil {
		add(unreachableStore(st))
	}
	if c := NoCandidate(st); c != nil {
		add(*c)
	} else if st.Leader.Name == "" {
		add(inventory.Condition{Type: inventory.EventNoLeader, Message: "the cluster has no leader: an election takes a few seconds"})
	}
	if st.Pause != nil {
		add(inventory.Condition{Type: inventory.EventClusterPaused, Since: st.Pause.Since, Message: phrase.Paused(st.Pause, ""),
			Fix: inventory.ResumeFix("")})
	}
	if p != nil {
		out = append(out, poolBlockers(st, p)...)
	}
	return out
}

// unreachableStore describes st.Err. It advises disaster recovery only if the store may be down.
func unreachableStore(st *inventory.State) inventory.Condition {
	if fix := storeaccess.Fix(st.Err); fix != "" {
		return inventory.Condition{Type: inventory.EventStoreUnreachable, Since: st.Since, Fix: fix,
			Message: "this node cannot use the store, so it shows its last known state: " + st.Err.Error()}
	}

	restore := "restart the store's members; if most are lost, see `doproxy help docs/disaster-recovery.md`"
	if name := launchedetcd.Name(st); name != "" {
		restore = launchedetcd.QuorumFix(name, "the load balancers that are down")
	}
	return inventory.Condition{Type: inventory.EventStoreUnreachable, Since: st.Since,
		Message: "the quorum is lost or this node cannot reach the store, so it shows its last known state: " + st.Err.Error(),
		Fix: "run `doproxy status` on another load balancer: if the store works there, repair this node's private network; otherwise " +
			restore}
}

// NoCandidate returns a condition if no election can succeed, or nil.
func NoCandidate(st *inventory.State) *inventory.Condition {
	mayLead := func(m *inventory.Member) bool { return !m.NeverLead }
	if st.Leader.Name != "" || st.Members.Len() == 0 || slices.ContainsFunc(slices.Collect(st.Members.Values()), mayLead) {
		return nil
	}
	return &inventory.Condition{Type: inventory.EventNoLeader, Message: "no node may lead, because all have never_lead set",
		Fix: "in a node's doproxy.yml, replace never_lead with token_file, or with no_cloud to run without DigitalOcean, and restart its agent"}
}

// poolBlockers returns what blocks only this pool.
func poolBlockers(st *inventory.State, p *inventory.Pool) (out []inventory.Condition) {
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
		add(inventory.Condition{Type: inventory.EventPoolBackoff, Pool: p.Name, Since: p.Stopped, Message: message, Fix: backoffFix(st, p)})
	}
	return out
}

func backoffFix(st *inventory.State, p *inventory.Pool) string {
	if cloud.IsDropletLimit(p.Reason) && release.NeedsRoom(st, p) {
		return "to continue within the limit, " + release.NoRoomAdvice + ", and run `doproxy apply -f FILE`"
	}
	return p.BackoffFix()
}

// Reported returns the leader's conditions that still apply.
func Reported(st *inventory.State) []inventory.Condition {
	return reportedOf(st, func(string) bool { return true })
}

// reportedOf is Reported for the pools that are selected. The conditions of the whole cluster have the pool "".
func reportedOf(st *inventory.State, isSelected func(pool string) bool) (out []inventory.Condition) {
	if st.Report == nil {
		return nil
	}
	for _, c := range st.Report.Conditions {
		if isSelected(c.Pool) && !isStale(st, c) {
			out = append(out, condition.Cap(st, c))
		}
	}
	return out
}

// FindReported returns the leader's condition of a type for a pool, or nil.
func FindReported(st *inventory.State, pool string, t inventory.EventType) *inventory.Condition {
	for _, c := range ReportedFor(st, pool) {
		if c.Type == t {
			return &c
		}
	}
	return nil
}

// ReportedFor returns the leader's conditions for a pool.
func ReportedFor(st *inventory.State, pool string) []inventory.Condition {
	return reportedOf(st, func(name string) bool { return name == pool })
}

// isStale reports whether the inventory has overtaken a condition of the leader's report.
func isStale(st *inventory.State, c inventory.Condition) bool {
	if c.Type == inventory.EventCloudUnavailable || c.Type == inventory.EventCallFailing {
		return st.Report.CloudError != "" // cloudFailure speaks for all calls
	}
	return isStaleStall(st, c) || isStaleRelease(st, c) || eligibility.IsStaleDiagnosis(st, c)
}

// isStaleStall reports whether c is the stall of a rollout that has since ended or progressed.
func isStaleStall(st *inventory.State, c inventory.Condition) bool {
	r := st.Rollouts.Get(c.Pool)
	return c.Type == condition.RolloutStalled && r != nil && (c.Since.Before(r.Since) || c.Since.Before(r.Progressed))
}

func isOfRelease(c inventory.Condition) bool {
	return c.Type == condition.ReleaseFailed || c.Type == condition.ReleaseUnknown
}

// isStaleRelease reports whether c is about a failed rollout or release command that has since been retried, skipped or superseded.
func isStaleRelease(st *inventory.State, c inventory.Condition) bool {
	p := st.Pools.Get(c.Pool)
	if p == nil {
		return false
	}
	if r := st.Rollouts.Get(c.Pool); c.Type == condition.RolloutFailed {
		return r != nil && !release.StateOf(st, p).NeedsOperator()
	}
	return isOfRelease(c) && !p.CurrentRelease().State.NeedsOperator()
}

// Delaying returns a pool's reported conditions, except those that delay nothing, such as healing, ejection, OOM kills and jobs, and a
// failed release command, which the rollout itself shows.
func Delaying(st *inventory.State, pool string) []inventory.Condition {
	return slices.DeleteFunc(ReportedFor(st, pool), func(c inventory.Condition) bool {
		progress := condition.Of(c.Type).Progress
		return progress == condition.Concurrent || progress == condition.Unrelated
	})
}

// DelayingRollout is Delaying for a rollout in progress. It omits route moves, and the droplets that already failed before the rollout,
// which replaces them.
func DelayingRollout(st *inventory.State, r *inventory.Rollout) []inventory.Condition {
	return slices.DeleteFunc(Delaying(st, r.Pool), func(c inventory.Condition) bool {
		failedBefore := condition.Of(c.Type).Has(condition.FailingDroplets) && c.Since.Before(r.Started)
		return failedBefore || IsOfRouteMove(c)
	})
}

// IsOfRouteMove reports whether a condition is about routes that have yet to move to its pool.
func IsOfRouteMove(c inventory.Condition) bool {
	return c.Type == condition.RoutePending || c.Type == condition.RouteBlocked
}

// CloudBlockers returns the reported cloud problems that block creates in every pool.
func CloudBlockers(st *inventory.State) []inventory.Condition {
	all := slices.DeleteFunc(ReportedFor(st, ""), func(c inventory.Condition) bool {
		return !condition.Of(c.Type).Has(condition.BlocksAllCreates)
	})
	return append(all, cloudFailure(st)...)
}

// serverErrorStatus finds a 5xx status in Report.CloudError, which is stored only as text. It selects nothing but the wording.
var serverErrorStatus = regexp.MustCompile(`\bstatus (5\d\d)\b`)

// cloudFailure returns a condition if the leader's calls to DigitalOcean fail.
func cloudFailure(st *inventory.State) []inventory.Condition {
	if st.Report == nil || st.Report.CloudError == "" {
		return nil
	}

	c := inventory.Condition{
		Key: string(inventory.EventCloudUnavailable), Type: inventory.EventCloudUnavailable,
		Message: "the leader cannot list resources at DigitalOcean: " + st.Report.CloudError + ". Scaling, healing and failover may wait",
		Fix:     "check the leader's connection to DigitalOcean, and " + cloud.StatusPageFix,
	}
	if status := serverErrorStatus.FindStringSubmatch(st.Report.CloudError); status != nil {
		c.Message = "DigitalOcean's API returns " + status[1] + ". Scaling, healing and failover wait"
		c.Fix = cloud.StatusPageFix
	}
	return []inventory.Condition{c}
}

// missingTokens returns a condition for each node that could not manage the cluster's resources as its leader.
func missingTokens(st *inventory.State) (out []inventory.Condition) {
	for _, name := range st.NodesWithoutCloud() {
		if len(nocloud.Unsupported(st)) > 0 {
			out = append(out, ofNode(inventory.EventCloudUnavailable, name, time.Time{},
				"no_cloud is set, but the cluster uses DigitalOcean: scaling, healing and failover stop while this node leads", nocloud.Fix))
		}
	}
	return out
}

// FailingHAProxies returns a condition for each node whose HAProxy is stopped or has an error.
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

// RejectingNodes returns FailingHAProxies if the pool has an active droplet that no node checks.
func RejectingNodes(st *inventory.State, p *inventory.Pool) []inventory.Condition {
	nodes := st.SortedNodes()
	isUnchecked := func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Booting && d.Status == "active" && !slices.ContainsFunc(nodes, func(n *inventory.Node) bool {
			s, isReported := n.Servers[d.Name]
			return isReported && s.Health != inventory.Unchecked
		})
	}
	if !slices.ContainsFunc(st.PoolServers(p.Name), isUnchecked) {
		return nil
	}
	return FailingHAProxies(nodes)
}

// DescribeFirst describes the most important condition, or returns "".
func DescribeFirst(conditions []inventory.Condition) string {
	if len(conditions) == 0 {
		return ""
	}
	return Describe(conditions[0])
}

// Describe joins a condition's message and fix.
func Describe(c inventory.Condition) string {
	if c.Fix == "" {
		return c.Message
	}
	return c.Message + "; " + c.Fix
}
