package condition

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/inventory"
)

// TestStandingConditions: what follows from the inventory counts once, also if the leader reports it.
func TestStandingConditions(t *testing.T) {
	since := time.Unix(1_800_000_000, 0)
	node := func(name string, sessions int) *inventory.Node {
		return &inventory.Node{Name: name, HAProxy: "running", Drained: true, Sessions: sessions}
	}
	st := &inventory.State{
		Settings: &inventory.Settings{}, Leader: inventory.Leader{Name: "lb-1"},
		Pools: inventory.MapOf(map[string]*inventory.Pool{
			"web": {PoolSpec: inventory.PoolSpec{Name: "web"}, Paused: &inventory.Pause{Since: since}},
		}),
		Members: inventory.MapOf(map[string]*inventory.Member{
			"lb-1": {Name: "lb-1", Drained: since}, "lb-2": {Name: "lb-2", Drained: since}, "lb-3": {Name: "lb-3", Silent: since},
		}),
		Nodes: inventory.MapOf(map[string]*inventory.Node{"lb-1": node("lb-1", 0), "lb-2": node("lb-2", 3)}),
		Report: &inventory.Report{CloudError: "401", Conditions: []inventory.Condition{
			{Key: "paused web", Type: inventory.EventPoolPaused, Pool: "web", Since: since},
		}},
	}
	check := func(want ...string) {
		t.Helper()
		var got []string
		for _, c := range Active(st) {
			got = append(got, string(c.Type)+" "+c.Pool+c.Node)
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%q stand, want %q", got, want)
		}
	}
	check("cloud.unavailable ", "node.draining lb-2", "node.silent lb-3", "pool.paused web")
	st.Err = errors.New("out of reach")
	check("store.unreachable ")
}

// TestDiagnosisOfEarlierTerm: what a leader found before an outage of the store counts only while the nodes still find it.
func TestDiagnosisOfEarlierTerm(t *testing.T) {
	const earlierTerm, term = 10, 20
	for name, test := range map[string]struct {
		written    inventory.Revision
		isRepaired bool
		want       int
	}{
		"the fault has ended":      {earlierTerm, true, 0},
		"the fault lasts":          {earlierTerm, false, 2},
		"this leader has reported": {term + 1, true, 2},
	} {
		own := inventory.Uplink{API: inventory.APISilent, IsIdle: true}
		if test.isRepaired {
			own = inventory.Uplink{API: inventory.APIResponds}
		}
		witness := inventory.Uplink{API: inventory.APIResponds, Peers: map[string]bool{"lb-2": test.isRepaired}}
		st := &inventory.State{
			Leader: inventory.Leader{Name: "lb-1", Created: term},
			Nodes:  inventory.MapOf(map[string]*inventory.Node{"lb-1": {Name: "lb-1", Uplink: witness}, "lb-2": {Name: "lb-2", Uplink: own}}),
			Report: &inventory.Report{Node: "lb-1", Mod: test.written},
		}
		for _, kind := range []inventory.EventType{"node.no_internet", "node.no_api"} {
			st.Report.Conditions = append(st.Report.Conditions, inventory.Condition{Type: kind, Node: "lb-2"})
		}

		if got := Reported(st); len(got) != test.want {
			t.Errorf("%s: got the conditions %v, want %d", name, got, test.want)
		}
	}
}

// TestStoreAccessError: only a store that may be down leads to disaster recovery.
func TestStoreAccessError(t *testing.T) {
	denied := &storeaccess.Error{Err: errors.New("permission denied"), Fix: "grant the permission"}
	for err, want := range map[error]string{
		fmt.Errorf("listing: %w", denied): denied.Fix,
		inventory.ErrUnavailable: "run `doproxy status` on another load balancer: if the store works there, repair this node's private " +
			"network; otherwise restart the store's members; if most are lost, see `doproxy help docs/disaster-recovery.md`",
	} {
		if got := Active(&inventory.State{Err: err})[0].Fix; got != want {
			t.Errorf("%v: got the fix %q, want %q", err, got, want)
		}
	}
}

func TestLostQuorumOfLaunchedEtcd(t *testing.T) {
	members := inventory.MapOf(map[string]*inventory.Member{"shop-lb-1": {Name: "shop-lb-1", LaunchedAs: "shop"}})
	got := Active(&inventory.State{Err: inventory.ErrUnavailable, Members: members})[0].Fix
	if want := "`doproxy launch --name shop`"; !strings.Contains(got, want) {
		t.Errorf("got the fix %q, want %q in it", got, want)
	}
}
