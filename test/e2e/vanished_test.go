package e2e

import (
	"fmt"
	"net/http"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// TestRecordsVanish: the store loses the records of two droplets while one drains and DigitalOcean is down, and then the agent is killed.
// HAProxy keeps both servers, and the one that drained serves again when the other fails.
func TestRecordsVanish(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "2", "--store", "etcd", "--etcd-members", "1")
	c.isLocal = true
	c.follows(2)
	for range 2 { // one session on each droplet
		upgraded(t, c.Nodes[0].HTTP)
	}
	c.ok(0, "delete", "web-1", "--no-wait")
	c.shows(0, "web-1 drains in HAProxy", func(s *pb.GetStatusResponse) error {
		if s.Pools[0].Leaving != 1 || s.Nodes[0].AppliedRevision < s.InventoryRevision {
			return fmt.Errorf("%v", s)
		}
		return nil
	})
	if _, err := c.admin().SetFault(t.Context(), dosim.Fault{Kind: dosim.FaultError, Status: http.StatusServiceUnavailable}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.etcd().Delete(t.Context(), inventory.KeysOf("dev").Prefix()+"droplets/", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	c.says(0, `keeps servers of pool web in HAProxy.*web-0, web-1`)
	c.killed(0)
	c.restart(0)

	answersFrom := func(name string) {
		eventually(t, name+" answers", func() error {
			response, err := http.Get(c.Nodes[0].HTTP)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if from := response.Header.Get("X-Droplet-Name"); from != name || response.StatusCode != http.StatusOK {
				return fmt.Errorf("%s from %q", response.Status, from)
			}
			return nil
		})
	}
	answersFrom("web-0")
	if _, err := c.admin().SetDroplet(t.Context(), c.dropletID("web-0"), dosim.DropletChange{Unhealthy: new(true)}); err != nil {
		t.Fatal(err)
	}
	answersFrom("web-1")
}
