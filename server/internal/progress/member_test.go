package progress_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/progress"
)

func TestMemberDrain(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		age           time.Duration // of the drain
		server        inventory.ServerState
		isSilentInDNS bool
		isDone        bool
		want          string
	}{
		"idle":                   {isDone: true},
		"open session":           {server: inventory.ServerState{Sessions: 2}, want: "open sessions on lb-1: 2"},
		"replaced worker":        {server: inventory.ServerState{Replaced: 1}, want: "before a reload"},
		"resumed after deadline": {age: time.Hour, server: inventory.ServerState{Sessions: 2}, isDone: true, want: "has passed"},
		"not applied":            {age: time.Hour, server: inventory.ServerState{IsUsed: true}, want: "has not applied"},
		"silent node in DNS":     {age: time.Hour, isSilentInDNS: true, want: "lb-2 is unresponsive"},
	} {
		st := &inventory.State{}
		st.Pools.Set("shop", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "shop"}})
		u := &inventory.Upstream{Pool: "shop", ID: 1, Name: "app", Phase: inventory.Draining, IsDrained: true, Since: now.Add(-c.age)}
		st.Upstreams.Set(u.Key(), u)
		st.Nodes.Set("lb-1",
			&inventory.Node{Name: "lb-1", HAProxy: "running", Servers: map[string]inventory.ServerState{u.Server().Name: c.server}})
		st.Members.Set("lb-2", &inventory.Member{Name: "lb-2", Silent: now.Add(-2 * time.Hour)})
		if c.isSilentInDNS {
			st.DNS.Set("shop.test", &inventory.DNSRecords{Records: []inventory.DNSRecord{{Node: "lb-2", Leaving: true}}})
		}
		op, _, err := (&progress.MemberFollower{Pool: "shop", ID: "1"}).Operation(st, now)
		if err != nil || (op.GetState() == pb.Operation_STATE_SUCCEEDED) != c.isDone || !strings.Contains(op.GetMessage(), c.want) {
			t.Errorf("%s: %v, %v; want done %t and %q", name, op, err, c.isDone, c.want)
		}
	}
}
