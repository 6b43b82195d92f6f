package inventory

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestOpenDropletsNeedUpgradedNodes covers an older leader, which would apply the pool's firewall to them.
func TestOpenDropletsNeedUpgradedNodes(t *testing.T) {
	st := NewState()
	st.Pools.Set("web", &Pool{PoolSpec: PoolSpec{Name: "web"}, OpenDroplets: []int64{7}})
	if diff := cmp.Diff([]string{"open_droplets of pool web"}, st.FeaturesBeyond(MinLevel)); diff != "" {
		t.Errorf("ignored features (-want +got):\n%s", diff)
	}
}
