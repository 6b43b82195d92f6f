package view

import (
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/inventory/inventorytest"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestColumnsOfManyNodes: a cell of the table of droplets takes no longer the more nodes there are.
func TestColumnsOfManyNodes(t *testing.T) {
	fill := func(nodes int) func() {
		d := &pb.Droplet{Hostname: "web-1"}
		for i := range nodes {
			d.Health = append(d.Health, &pb.ServerHealth{Node: fmt.Sprintf("nodes/lb-%03d", i), Health: "up"})
		}
		columns := DropletColumns([]*pb.Droplet{d})
		return func() {
			for range 20 {
				for _, c := range columns {
					c.Cell(d)
				}
			}
		}
	}
	if few, many := inventorytest.ProcessorTime(fill(30)), inventorytest.ProcessorTime(fill(900)); many > 100*few {
		t.Errorf("a row takes %s with 30 nodes and %s with 900", few, many)
	}
}

func TestRollbackExplainsOnlyLeavingDroplets(t *testing.T) {
	rollback := []Finding{{Type: "rollout.reverted", About: "pools/shop"}}
	for phase, want := range map[pb.Phase]int{pb.Phase_PHASE_DELETING: 1, pb.Phase_PHASE_DRAINING: 1, pb.Phase_PHASE_BOOTING: 2} {
		got := WithDroplets(rollback, []*pb.Droplet{{Pool: "pools/shop", Phase: phase, Reason: "unable to start"}})
		if len(got) != want {
			t.Errorf("%s: got %v, want %d problems", phase, got, want)
		}
	}
}
