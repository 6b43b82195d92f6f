package etcd_test

import (
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// A follower that hangs with its connections open fails no renewal. A lease has time for only three.
//
//test:race
func TestAMemberThatHangsIsAvoided(t *testing.T) {
	t.Parallel()
	cluster := inventorytest.StartEtcd(t, 3)
	store := dial(t, cluster.Endpoints...)
	lease, err := store.Grant(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	put(t, store, 1)
	await(t, start(t, store), "one droplet", has(1))
	follower(t, cluster).Stop()
	var failed []error
	for range 12 {
		if err := store.Renew(t.Context(), lease); err != nil {
			failed = append(failed, err)
		}
	}
	if len(failed) > 0 {
		t.Errorf("%d of 12 renewals failed, want none: %v", len(failed), failed)
	}
}

func follower(t *testing.T, cluster *inventorytest.Etcd) *inventorytest.Member {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return cluster.Members[slices.IndexFunc(cluster.Endpoints, func(endpoint string) bool {
		status, err := client.Status(t.Context(), endpoint)
		if err != nil {
			t.Fatal(err)
		}
		return status.Leader != status.Header.MemberId
	})]
}
