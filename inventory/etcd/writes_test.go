package etcd_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/internal/testutil/poll"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// TestReadOnly: an etcd that can be read and takes no changes is known as such, in
// its own words, without anybody writing; and known as repaired.
//
//test:tier full (slow)
func TestReadOnly(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, words  string
		args         []string
		user         string
		fail, repair func(*testing.T, *inventorytest.Etcd, *clientv3.Client)
	}{
		{
			name: "full", words: "database space exceeded", args: []string{"--quota-backend-bytes", "1048576"},
			fail: func(t *testing.T, _ *inventorytest.Etcd, c *clientv3.Client) {
				var err error
				for i := 0; err == nil && i < 1000; i++ {
					_, err = c.Put(t.Context(), "/large", strings.Repeat("x", 100_000))
				}
				if err == nil {
					t.Fatal("it is never full")
				}
			},
			// As in docs/troubleshooting.md.
			repair: func(t *testing.T, e *inventorytest.Etcd, c *clientv3.Client) {
				r, err := c.Get(t.Context(), "/large")
				if err == nil {
					_, err = c.Compact(t.Context(), r.Header.Revision, clientv3.WithCompactPhysical())
				}
				if err == nil {
					_, err = c.Defragment(t.Context(), e.Endpoints[0])
				}
				if err == nil {
					_, err = c.AlarmDisarm(t.Context(), &clientv3.AlarmMember{})
				}
				if err != nil {
					t.Fatal(err)
				}
			},
		},
		{
			name: "corrupt", words: "corrupt",
			fail: func(t *testing.T, e *inventorytest.Etcd, c *clientv3.Client) {
				status, err := c.Status(t.Context(), e.Endpoints[0])
				if err != nil {
					t.Fatal(err)
				}
				if _, err := etcdserverpb.NewMaintenanceClient(c.ActiveConnection()).Alarm(t.Context(), &etcdserverpb.AlarmRequest{
					Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: status.Header.MemberId, Alarm: etcdserverpb.AlarmType_CORRUPT,
				}); err != nil {
					t.Fatal(err)
				}
			},
			repair: func(t *testing.T, _ *inventorytest.Etcd, c *clientv3.Client) {
				if _, err := c.AlarmDisarm(t.Context(), &clientv3.AlarmMember{}); err != nil {
					t.Fatal(err)
				}
			},
		},
		{
			name: "a role that may read", words: "permission denied", user: "doproxy",
			fail: func(t *testing.T, _ *inventorytest.Etcd, c *clientv3.Client) {
				_, err := c.UserRevokeRole(t.Context(), "doproxy", "rw")
				if err == nil {
					_, err = c.UserGrantRole(t.Context(), "doproxy", "r")
				}
				if err != nil {
					t.Fatal(err)
				}
			},
			repair: func(t *testing.T, _ *inventorytest.Etcd, c *clientv3.Client) {
				if _, err := c.UserGrantRole(t.Context(), "doproxy", "rw"); err != nil {
					t.Fatal(err)
				}
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel() // it waits for a probe
			cluster := inventorytest.StartEtcd(t, 1, test.args...)
			config := etcd.Config{Endpoints: cluster.Endpoints}
			var root *clientv3.Client
			if test.user != "" {
				root = enableAuth(t, cluster)
				config.Username, config.Password = test.user, "secret"
			} else {
				var err error
				if root, err = clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints}); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { root.Close() })
			}
			store, err := etcd.Dial(config)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { store.Close() })
			writes := inventory.NewWriteMonitor(store, store, keys, quiet)
			m := start(t, writes)
			run(t, writes.Run)
			rev := put(t, writes, 1)
			await(t, m, "one droplet", has(1))

			test.fail(t, cluster, root)
			eventually(t, "a write fails", func() bool { _, err := writes.Failure(); return err != nil })
			if _, err := writes.Failure(); !errors.Is(err, inventory.ErrRejected) || !strings.Contains(err.Error(), test.words) {
				t.Errorf("the failure is %v", err)
			}
			if s := m.State(); s.Err != nil || s.Droplets.Len() != 1 {
				t.Errorf("it can be read no more: %v", s.Err)
			}
			test.repair(t, cluster, root)
			eventually(t, "writes succeed again", func() bool { _, err := writes.Failure(); return err == nil })
			if l, err := store.List(t.Context(), keys.Prefix()); err != nil || len(l.KVs) != 1 || l.KVs[0].Mod != rev {
				t.Errorf("probes left something: %+v, %v", l, err)
			}
		})
	}
}

func run(t *testing.T, do func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); _ = do(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })
}

var eventually = poll.Pace{Interval: 50 * time.Millisecond, Timeout: time.Minute}.Until
