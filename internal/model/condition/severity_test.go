package condition_test

import (
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestCap(t *testing.T) {
	st := inventory.NewState()
	st.Pools.Set("staging", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "staging", MaxSeverity: "warning"}})
	linked := inventory.Template{Container: &inventory.Container{From: "staging"}}
	st.Pools.Set("linked", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "linked", Template: linked}})

	for _, tt := range []struct {
		kind inventory.EventType
		pool string
		want condition.Severity
	}{
		{inventory.EventPoolDown, "staging", condition.Warning},
		{inventory.EventPoolErrors, "staging", condition.Warning},
		{condition.HostRejected, "staging", condition.Warning},
		{condition.SecretsLost, "staging", condition.Warning},
		{condition.FirewallBlocked, "staging", condition.Warning},
		{condition.FirewallBlocked, "", condition.Critical},
		{inventory.EventPoolDown, "linked", condition.Critical},
		{inventory.EventPoolDown, "deleted", condition.Critical},
		{inventory.EventHAProxyDown, "staging", condition.Critical},
		{inventory.EventStoreUnreachable, "staging", condition.Critical},
		{condition.TokenRejected, "staging", condition.Critical},
	} {
		if got := condition.CappedSeverity(condition.Cap(st, inventory.Condition{Type: tt.kind, Pool: tt.pool})); got != tt.want {
			t.Errorf("%s of pool %q: got %s, want %s", tt.kind, tt.pool, got, tt.want)
		}
	}
}
