package operationservice

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestDropletsKeepServingDuringReload also checks that the wait goes on, because only a health check proves a droplet.
func TestDropletsKeepServingDuringReload(t *testing.T) {
	for want, change := range map[string]func(*inventory.State){
		"serving 2/2 on 1 node; waiting for health checks after a reload": func(*inventory.State) {},
		"serving 1/2": func(st *inventory.State) { st.Droplets.Get("web-0").UnhealthySince = moment },
		"serving 0/2": func(st *inventory.State) { st.Nodes.Get("lb-1").HAProxy = "failed" },
	} {
		st := stateOfPool(inventory.Pool{Desired: 2}, inventory.Serving, inventory.Serving)
		unchecked := inventory.ServerState{Health: inventory.Unchecked}
		st.Nodes.Get("lb-1").Servers = map[string]inventory.ServerState{"web-0": unchecked, "web-1": unchecked}
		change(st)

		m, _, err := newService().parsePoolOperation("web", api.OperationSize).progress(st, moment)
		if err != nil {
			t.Fatal(err)
		}
		if got := m.GetMessage(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
		if got := m.GetState(); got != pb.Operation_STATE_RUNNING {
			t.Errorf("%s: got %v, want a running operation", want, got)
		}
	}
}
