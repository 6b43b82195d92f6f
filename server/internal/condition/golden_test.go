package condition

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/condition/conditiontest"
	"github.com/doproxy/doproxy/inventory"
)

func TestGoldenAnswers(t *testing.T) {
	places := map[int]string{-1: "omitted", 1: "second", 2: "last"}
	conditiontest.Check(t, func(kind inventory.EventType) conditiontest.Answers {
		c := inventory.Condition{Key: "asked", Type: kind}
		st := &inventory.State{Report: &inventory.Report{Conditions: []inventory.Condition{c}}}
		sorted := DelayingFirst([]inventory.Condition{c, {Type: condition.LimitMax}, {Type: condition.RolloutStalled}}, api.OperationRebalance)
		return conditiontest.Answers{
			"place in progress":  places[slices.IndexFunc(sorted, func(other inventory.Condition) bool { return other.Key == c.Key })],
			"delays nothing":     len(Delaying(st, "")) == 0,
			"page adds impact":   newImpact(st, nil, admin.Covers, time.Time{}).lead(api.ConditionToProto(c)) != "",
			"blocks all creates": len(CloudBlockers(st)) > 0,
		}
	})
}
