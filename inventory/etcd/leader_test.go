package etcd_test

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// startLeaderless returns the endpoint of a member that accepts clients, and reaches no peer.
func startLeaderless(t *testing.T) string {
	t.Helper()
	cluster := inventorytest.StartEtcd(t, 2)
	cluster.Members[1].Kill()
	client, err := clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints[:1]})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	eventually(t, "the member has no leader", func() bool {
		status, err := client.Status(t.Context(), cluster.Endpoints[0])
		return err == nil && status.Leader == 0
	})
	return cluster.Endpoints[0]
}

// An agent that restarts must have its lease and its report back before the old ones expire.
func TestAMemberWithoutALeaderFailsNoCall(t *testing.T) {
	t.Parallel()
	healthy, leaderless := inventorytest.StartEtcd(t, 1).Endpoints[0], startLeaderless(t)
	for range 8 {
		store := dial(t, leaderless, healthy)
		lease, err := store.Grant(t.Context(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{{Key: "/report", Lease: lease}}}); err != nil {
			t.Fatal(err)
		}
		if err := store.Renew(t.Context(), lease); err != nil {
			t.Fatal(err)
		}
		if err := store.Revoke(t.Context(), lease); err != nil {
			t.Fatal(err)
		}
	}
}
