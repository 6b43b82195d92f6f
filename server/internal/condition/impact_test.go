package condition

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// impactOn returns what a caller is told of clients while DigitalOcean is down. shop is healthy, lb-1 runs, and lb-2 is unresponsive.
func impactOn(caller auth.Identity, change func(*inventory.State)) string {
	st := newGroup()
	st.Droplets.Set("shop-0", &inventory.Droplet{Name: "shop-0", Pool: "shop", Phase: inventory.Serving})
	st.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "running", Features: inventory.KnownFeatures()})
	st.Members.Set("lb-2", &inventory.Member{Name: "lb-2"})
	change(st)

	all := Problems(st, nil, time.Now())
	c := &pb.Condition{Type: string(condition.TokenRejected), Message: "it is rejected"}
	return prose.FirstSentence(newImpact(st, all, caller.Covers, time.Now()).lead(c))
}

func assign(a inventory.Assignment) func(*inventory.State) {
	return func(st *inventory.State) { st.Assignments.Set(netip.MustParseAddr("203.0.113.7"), &a) }
}

func TestClientsAreServedOnlyOnEvidence(t *testing.T) {
	const doubt = "clients of the reserved IP on lb-2 may get errors"
	inDNS := func(st *inventory.State) {
		st.DNS.Set("shop.test", &inventory.DNSRecords{Records: []inventory.DNSRecord{{Node: "lb-1"}, {Node: "lb-2"}}})
	}
	for name, test := range map[string]struct {
		change func(*inventory.State)
		want   string
	}{
		"working holder":      {assign(inventory.Assignment{Node: "lb-1", From: "lb-2", Verified: time.Now()}), clientsAreServed},
		"unresponsive holder": {assign(inventory.Assignment{Node: "lb-2", Verified: time.Now()}), doubt},
		"unconfirmed move":    {assign(inventory.Assignment{Node: "lb-1", From: "lb-2"}), doubt},
		"no holder":           {assign(inventory.Assignment{}), noKnownOutage},
		"still in DNS":        {inDNS, "clients that DNS sends to lb-2 may get errors"},
		"unknown entry":       {func(*inventory.State) {}, noKnownOutage},
	} {
		if got := impactOn(admin, test.change); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestImpactNamesOnlyVisiblePools(t *testing.T) {
	closeJobs := func(st *inventory.State) {
		assign(inventory.Assignment{Node: "lb-1", Verified: time.Now()})(st)
		st.Pools.Get("jobs").Backend.Maintenance = &inventory.Maintenance{Enabled: true}
	}
	got := []string{impactOn(admin, closeJobs), impactOn(auth.Identity{Role: inventory.RoleViewer, Pools: []string{"shop"}}, closeJobs)}
	if want := []string{"in pool jobs, clients get the maintenance page", clientsAreServed}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
