package condition

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// remedy is a fix with its inventory.Condition.FixKey. The zero value is no fix.
type remedy struct{ key, text string }

// remedyOf returns the fix of a condition. Its key is the condition's type and pool, unless the fix was taken from elsewhere.
func remedyOf(st *inventory.State, c inventory.Condition) remedy {
	if c.Fix == "" {
		return remedy{}
	}
	if c.FixKey != "" {
		return remedy{c.FixKey, c.Fix}
	}

	key := path.Join(string(c.Type), c.Pool)
	if p := st.Pools.Get(c.Pool); p != nil && c.Type == inventory.EventPoolBackoff {
		key = path.Join(key, p.RefusedField) // each field needs another change
	}
	return remedy{key, c.Fix}
}

func setFix(c *inventory.Condition, r remedy) {
	c.Fix = r.text
	c.FixKey = r.key
}

// ForIncidents returns Problems as pages, which are read alone. Each says what clients get, and a symptom of a release has its fix.
func ForIncidents(st *inventory.State, local []inventory.Condition, now time.Time) []inventory.Condition {
	all := Problems(st, local, now)
	shown := api.ConditionsToProto(all)
	causes := releaseCauses(st, shown)
	effects := newImpact(st, all, func(string) bool { return true }, now)
	for i, c := range shown {
		all[i].Message = effects.lead(c)
		all[i].Detail = "" // a page names no pool elsewhere
		source := all[i]
		if isFixedByCause(st, c, causes) {
			source = all[slices.Index(shown, causes[c])]
		}
		setFix(&all[i], remedyOf(st, source))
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

// createFix says how to end failures that a pool keeps retrying. It may return no fix.
func createFix(st *inventory.State, p *inventory.Pool) remedy {
	retry := "`doproxy resume " + p.Name + "`"
	switch {
	case release.StateOf(st, p) == release.Failed, p.CurrentRelease().State.NeedsOperator(): // resuming the pool retries neither
		return remedy{}
	case failsToStart(st, p):
		return remedy{"start/" + p.Name, StartFix(p.Name)}
	case p.Failures == 0 || p.Reason == "":
		return remedy{}
	case isSoldOut(p.Reason):
		const move = "change template.size or template.region and run `doproxy apply -f FILE`"
		return remedy{"sold-out/" + p.Name, move + ", or retry now with " + retry}
	}
	return remedy{"retry/" + p.Name, "correct the cause; " + retry + " then retries immediately"}
}

// failsToStart reports whether a pool's latest failure is that of a container.
func failsToStart(st *inventory.State, p *inventory.Pool) bool {
	if p.Reason == "" {
		return BootFailure(st, p) != nil
	}
	if p.BootFailure == nil {
		return false
	}
	// In the records of older versions, only a rejected field shows that a create has failed since.
	return !p.BootFailure.IsSuperseded && p.RefusedField == ""
}

// isSoldOut recognizes DigitalOcean's known messages for a lack of capacity. A pool stores only the message.
func isSoldOut(reason string) bool {
	return strings.Contains(reason, " is not available") || strings.Contains(reason, " is unavailable")
}
