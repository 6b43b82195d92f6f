package warning

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForRisks names what a pool of a state loses, exposes or sets without effect, and the line that accepts it.
func ForRisks(st *inventory.State, p *inventory.Pool) []*pb.PoolWarning {
	return lists.Map(conflict.FindRisks(st, p), riskWarning)
}

// ForNewRisks is ForRisks without those that the stored pool has too.
func ForNewRisks(st *inventory.State, next *inventory.Pool) []*pb.PoolWarning {
	var known []conflict.Conflict
	if before := st.Pools.Get(next.Name); before != nil {
		known = conflict.FindRisks(st, before)
	}
	all := conflict.FindRisks(conflict.StateAfter(st, nil, []*inventory.Pool{next}), next)
	return lists.Map(slices.DeleteFunc(all, func(c conflict.Conflict) bool { return slices.Contains(known, c) }), riskWarning)
}

func riskWarning(c conflict.Conflict) *pb.PoolWarning {
	return &pb.PoolWarning{Field: c.Field, Message: c.Text()}
}

// ForLowerMin warns when a lower min leaves a pool without autoscaling at its size. before is nil for a new pool. hourlyCost returns
// that of next, or zero if it is unknown.
func ForLowerMin(before, next *inventory.Pool, hourlyCost func() inventory.MicroDollars) []*pb.PoolWarning {
	if before == nil || next.Min >= before.Min || next.Autoscaling.ChangesSize() {
		return nil
	}
	if next.Desired != before.Desired || next.Desired <= next.Min {
		return nil
	}

	size := prose.Count(next.Desired, "droplet")
	if cost := hourlyCost(); cost > 0 {
		size += fmt.Sprintf(", at %s an hour", cost)
	}
	return []*pb.PoolWarning{{Field: "min", Message: fmt.Sprintf(
		"without autoscaling the pool keeps its %s. To shrink it, run `doproxy scale %s %d`", size, next.Name, next.Min)}}
}
