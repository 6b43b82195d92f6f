package condition

import (
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForIncidents returns Problems as pages, which are read alone. Each says what clients get, and a symptom of a release has its fix.
func ForIncidents(st *inventory.State, local []inventory.Condition, now time.Time) []inventory.Condition {
	all := Problems(st, local, now)
	shown := api.ConditionsToProto(all)
	causes := releaseCauses(st, shown)
	effects := newImpact(st, all, func(string) bool { return true }, now)
	for i, c := range shown {
		all[i].Message = effects.lead(c)
		if isFixedByCause(st, c, causes) {
			all[i].Fix = causes[c].GetFix()
		}
	}
	return all
}

// isFixedByCause reports whether the fix of a release replaces a condition's own.
func isFixedByCause(st *inventory.State, c *pb.Condition, causes problem.Causes) bool {
	cause := causes[c]
	if cause == nil || isFailedStart(cause) {
		return false
	}
	p := st.Pools.Get(api.ID(c.GetPool()))
	needsOwnFix := p.RefusedField != "" || p.Desired == 0
	return cause.GetPool() != c.GetPool() || !needsOwnFix
}

// StartFix is the fix for containers that do not start, unless that has stopped a rollout.
func StartFix(pool string) string {
	return "deploy a fixed image or configuration, or retry now with `doproxy resume " + pool + "`"
}

// createFix says how to end failures that a pool keeps retrying, or returns "".
func createFix(st *inventory.State, p *inventory.Pool) string {
	retry := "`doproxy resume " + p.Name + "`"
	switch {
	case release.StateOf(st, p) == release.Failed, p.CurrentRelease().State.NeedsOperator(): // resuming the pool retries neither
		return ""
	case failsToStart(st, p):
		return StartFix(p.Name)
	case p.Failures == 0 || p.Reason == "":
		return ""
	case isSoldOut(p.Reason):
		return "change template.size or template.region and run `doproxy apply -f FILE`, or retry now with " + retry
	}
	return "correct the cause; " + retry + " then retries immediately"
}

// failsToStart reports whether a pool's latest failure is that of a container.
func failsToStart(st *inventory.State, p *inventory.Pool) bool {
	f := BootFailure(st, p)
	return f != nil && (p.Reason == "" || strings.Contains(p.Reason, f.GetMessage()))
}

// isSoldOut recognizes DigitalOcean's known messages for a lack of capacity. A pool stores only the message.
func isSoldOut(reason string) bool {
	return strings.Contains(reason, " is not available") || strings.Contains(reason, " is unavailable")
}
