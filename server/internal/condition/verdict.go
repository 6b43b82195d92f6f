package condition

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/node"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// explainedBy lists, for a type, the conditions of the same pool or node that make it redundant.
var explainedBy = map[inventory.EventType][]inventory.EventType{
	fleet.EventNodeSilent:           {inventory.EventNodeRestarting, inventory.EventNodeDrained},
	inventory.EventHAProxyDown:      {inventory.EventNodeRestarting, inventory.EventNodeDrained},
	inventory.EventNodeBehind:       {inventory.EventNodeRestarting, inventory.EventHAProxyDown, node.EventHAProxyRefused},
	inventory.EventPoolBackoff:      {fleet.EventPoolStopped},
	inventory.EventCloudUnavailable: {fleet.EventTokenRejected},
	fleet.EventPaused:               {inventory.EventClusterPaused},
}

// Problems returns the conditions behind the verdict and incidents, most severe first. local are those that only this node knows.
func Problems(st *inventory.State, local []inventory.Condition, now time.Time) []inventory.Condition {
	type subject struct {
		kind       inventory.EventType
		pool, node string
	}
	all, active := slices.Concat(OfHealth(st, now), local, FoldWaitingNames(st, Active(st))), map[subject]bool{}
	for _, c := range all {
		active[subject{c.Type, c.Pool, c.Node}] = true
	}
	all = slices.DeleteFunc(all, func(c inventory.Condition) bool {
		if c.Type == inventory.EventNodeDrained && isRetiring(st, c.Node) { // load_balancer.changing reports it
			return true
		}
		return slices.ContainsFunc(explainedBy[c.Type], func(t inventory.EventType) bool { return active[subject{t, c.Pool, c.Node}] })
	})
	addCauses(st, all, now)
	slices.SortStableFunc(all, func(a, b inventory.Condition) int {
		return cmp.Compare(condition.SeverityOf(b.Type), condition.SeverityOf(a.Type))
	})
	return all
}

// Verdict returns the health that follows from problems, which are sorted by severity.
func Verdict(problems []*pb.Condition) *pb.Health {
	h := &pb.Health{State: pb.Health_STATE_HEALTHY, Summary: "no problems", Problems: problems}
	count := 0
	for _, c := range problems {
		if c.GetSeverity() > pb.Severity_SEVERITY_INFO {
			count++
		}
	}
	if count == 0 {
		return h
	}
	worst := problems[0]
	h.State, h.Summary = pb.Health_STATE_WARNING, worst.GetMessage()
	if worst.GetSeverity() == pb.Severity_SEVERITY_CRITICAL {
		h.State = pb.Health_STATE_CRITICAL
	}
	if name := cmp.Or(worst.GetPool(), worst.GetNode()); name != "" {
		h.Summary = path.Base(name) + ": " + h.Summary
	}
	if count > 1 {
		h.Summary += fmt.Sprintf(" (and %d more)", count-1)
	}
	return h
}
