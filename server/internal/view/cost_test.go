package view

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// During a replacement, a launched etcd has one member more than it keeps.
func TestSizesOfLaunchedEtcd(t *testing.T) {
	st := inventory.NewState()
	st.Members = inventory.MapOf(map[string]*inventory.Member{
		"lb-1": {Name: "lb-1", LaunchedAs: "shop", Size: "small"},
		"lb-2": {Name: "lb-2", LaunchedAs: "shop", Size: "small"},
	})
	for isDisabled, want := range map[bool][]string{true: {"small", "small"}, false: {"large"}} {
		st.Machines = &inventory.Machines{}
		st.Settings = &inventory.Settings{LoadBalancers: &inventory.LoadBalancers{Count: 1, Size: "large", Disabled: isDisabled}}
		if got := loadBalancerSizes(st); !slices.Equal(got, want) {
			t.Errorf("disabled %t: got %q, want %q", isDisabled, got, want)
		}
	}
}
