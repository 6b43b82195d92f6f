package balancers

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// TestIncompleteListChangesNothing: it may also hide an unrecorded load balancer, whose name would be used again.
func TestIncompleteListChangesNothing(t *testing.T) {
	run(t, func(w *world) {
		w.expectDroplets(5*time.Minute, "1 2 3")
		_, err := w.admin.SetFault(w.t.Context(), dosim.Fault{
			Method: "GET", Path: "/v2/droplets", Kind: dosim.FaultEdit, Set: map[string]any{"droplets": []any{}, "meta.total": 0},
		})
		w.check(err)
		w.resize()
		w.awaitCondition("list of load balancers is incomplete")
		w.expectDroplets(5*time.Minute, "1 2 3")
		w.check(w.admin.ClearFaults(w.t.Context()))
		w.awaitFull(3, large)
	})
}

// TestListThatOmitsLiveNodeIsIncomplete: its HAProxy may be restarting, while all other nodes are down.
func TestListThatOmitsLiveNodeIsIncomplete(t *testing.T) {
	s := &inventory.State{Machines: &inventory.Machines{Cluster: "test"}}
	s.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1", HAProxy: "failed"})
	droplet := cloud.Droplet{Droplet: inventory.Droplet{Name: "lb-1"}, Tags: []string{provision.Tag("test")}}
	if !isWronglyUnlisted(s, droplet) {
		t.Error("got a complete list, want an incomplete one")
	}
}
