package release

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestOlderVersionsHaveNoFirstRelease(t *testing.T) {
	st := inventory.NewState()
	old := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "shop"}}
	st.Pools.Set(old.Name, old)
	next := *old
	next.Rollout = &inventory.RolloutPolicy{Checks: &[]inventory.RolloutCheck{{Path: "/"}}}
	if got := Begin(st, Intent{Pool: &next, IsRetry: true}, time.Now()).Pool.FirstRelease; got != nil {
		t.Errorf("a stored pool gets %+v, want no first release", got)
	}
}
