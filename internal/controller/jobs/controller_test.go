package jobs

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestAssignmentConflictsWithStopOfLinkedPool(t *testing.T) {
	st := inventory.NewState()
	c := controller{keys: inventory.KeysOf("test")}
	linked := inventory.Template{Container: &inventory.Container{From: "shop"}}
	st.Pools.Set("shop", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "shop"}, Mod: 7})
	st.Pools.Set("admin", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "admin", Template: linked}, Mod: 8})
	in := func(state inventory.JobState) *inventory.JobHistory {
		return &inventory.JobHistory{Pool: "shop", Job: "report", Runs: []inventory.JobRun{{ID: "a", State: state}}}
	}

	got := c.write(st, in(inventory.JobPending), in(inventory.JobRunning)).Writes.Guards
	for _, want := range []inventory.Guard{{Key: c.keys.Pool("shop"), Mod: 7}, {Key: c.keys.Pool("admin"), Mod: 8}} {
		if !slices.Contains(got, want) {
			t.Errorf("got the guards %v, want %v among them", got, want)
		}
	}
}
