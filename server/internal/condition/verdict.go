package condition

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Problems returns the conditions behind the verdict and incidents, most severe first. local are those that only this node knows.
func Problems(st *inventory.State, local []inventory.Condition, now time.Time) []inventory.Condition {
	active := slices.Concat(OfHealth(st, now), local, FoldWaitingNames(st, Active(st)))
	all := slices.DeleteFunc(slices.Clone(active), func(c inventory.Condition) bool {
		if c.Type == inventory.EventNodeDrained && isRetiring(st, c.Node) { // load_balancer.changing reports it
			return true
		}
		_, isSymptom := condition.CauseOf(c, active)
		return isSymptom && !condition.Of(c.Type).Has(condition.ClientImpact)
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
