package incident

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestNodeSilenceDoesNotMuteFailedFailover(t *testing.T) {
	for _, tt := range []struct {
		kind  inventory.EventType
		nodes int
		want  bool
	}{
		{"node.silent", 3, true},
		{"haproxy.down", 3, true},
		{condition.IngressStays, 3, false},
		{condition.IngressFailing, 3, false},
		{condition.IngressDiffers, 3, false},
		{condition.DNSKept, 3, false},
		{condition.DNSFailing, 3, false},
		{condition.IngressStays, 1, true},
	} {
		v := control.View{State: &inventory.State{}, Now: time.Now()}
		for i := range tt.nodes {
			v.State.Members.Set(fmt.Sprint("lb-", i+1), &inventory.Member{})
		}
		v.State.Members.Get("lb-1").Silence = &inventory.Silence{Until: v.Now.Add(time.Hour)}

		if got := isSilenced(v, inventory.Condition{Type: tt.kind, Node: "lb-1"}); got != tt.want {
			t.Errorf("%s with %d nodes: got silenced %t, want %t", tt.kind, tt.nodes, got, tt.want)
		}
	}
}

func TestFailingAddressIsOneIncident(t *testing.T) {
	for _, target := range []string{"lb-1", "lb-2"} {
		c := inventory.Condition{Type: condition.IngressFailing, Node: target}
		c.Parameters = map[string]string{inventory.ParameterAddress: "203.0.113.7"}
		if got, want := keyOf(c), "ingress.failing/203.0.113.7"; got != want {
			t.Errorf("%s: got the key %q, want %q", target, got, want)
		}
	}
}
