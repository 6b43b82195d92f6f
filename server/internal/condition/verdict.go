package condition

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Problems returns the conditions behind the verdict and incidents, most severe first, and a site's before a worker's.
// local are those that only this node knows.
func Problems(st *inventory.State, local []inventory.Condition, now time.Time) []inventory.Condition {
	active := slices.Concat(OfHealth(st, now), local, FoldWaitingNames(st, Active(st)))
	all := slices.DeleteFunc(slices.Clone(active), func(c inventory.Condition) bool {
		if c.Type == inventory.EventNodeDrained && isRetiring(st, c.Node) { // load_balancer.changing reports it
			return true
		}
		if hasRollbackEnded(st, c, now) {
			return true
		}
		_, isSymptom := condition.CauseOf(c, active)
		return isSymptom && !condition.Of(c.Type).Has(condition.ClientImpact)
	})
	addCauses(st, all, now)
	addCreateFailures(st, all)
	slices.SortStableFunc(all, func(a, b inventory.Condition) int {
		return cmp.Or(compareSeverity(a, b), problem.CompareWorkersLast(st, a.Pool, b.Pool))
	})
	return all
}

// compareSeverity sorts the most severe first. A capped outage precedes other warnings, so that it still leads its symptoms.
func compareSeverity(a, b inventory.Condition) int {
	return cmp.Or(
		cmp.Compare(condition.CappedSeverity(b), condition.CappedSeverity(a)),
		cmp.Compare(condition.SeverityOf(b.Type), condition.SeverityOf(a.Type)),
	)
}

// judge returns the verdict that follows from problems, which are sorted by severity.
func judge(problems []*pb.Problem) (state pb.Health_State, summary string) {
	count := 0
	for _, p := range problems {
		if p.GetCondition().GetSeverity() > pb.Severity_SEVERITY_INFO {
			count++
		}
	}
	if count == 0 {
		return pb.Health_STATE_HEALTHY, "no problems"
	}

	worst := problems[0].GetCondition()
	summary = worst.GetMessage()
	if name := cmp.Or(worst.GetPool(), worst.GetNode()); name != "" {
		summary = path.Base(name) + ": " + summary
	}
	if count > 1 {
		summary += fmt.Sprintf(" (and %d more)", count-1)
	}
	if worst.GetSeverity() == pb.Severity_SEVERITY_CRITICAL {
		return pb.Health_STATE_CRITICAL, summary
	}
	return pb.Health_STATE_WARNING, summary
}
