package etcd_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

func awaitStatus(t *testing.T, store *etcd.Store, want string, isWanted func(etcdhealth.Status) bool) etcdhealth.Status {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		got := store.Status(t.Context())
		if isWanted(got) {
			return got
		}
		if time.Now().After(end) {
			t.Fatalf("got %+v, want %s", got, want)
		}
	}
}

func TestStatusFollowsMembers(t *testing.T) {
	t.Parallel()
	check := func(store *etcd.Store, want string, tolerates int, hasQuorum bool) {
		t.Helper()
		got := awaitStatus(t, store, want, func(s etcdhealth.Status) bool {
			var states []string
			for _, m := range s.Members {
				states = append(states, m.Name+":"+string(m.State))
			}
			return strings.Join(states, " ") == want
		})
		if got.Tolerates() != tolerates || got.HasQuorum() != hasQuorum {
			t.Errorf("%s: got tolerance %d and quorum %t, want %d and %t", want, got.Tolerates(), got.HasQuorum(), tolerates, hasQuorum)
		}
	}
	cluster := inventorytest.StartEtcd(t, 3)
	all := dial(t, cluster.Endpoints...)
	byName := dial(t, cluster.Endpoints[0], strings.Replace(cluster.Endpoints[2], "127.0.0.1", "localhost", 1))
	check(all, "m0:healthy m1:healthy m2:healthy", 1, true)
	check(byName, "m0:healthy m1:unlisted m2:healthy", 0, true)

	cluster.Members[2].Kill()
	check(all, "m0:healthy m1:healthy m2:unreachable", 0, true)
	check(byName, ":unreachable m0:healthy m1:unknown m2:unknown", 0, true)

	cluster.Members[1].Kill()
	check(all, "m0:no_leader m1:unreachable m2:unreachable", 0, false)
}

// The old version's status has no quota.
func TestStatusWithLeastPrivilege(t *testing.T) {
	t.Parallel()
	for _, cluster := range []*inventorytest.Etcd{inventorytest.StartEtcd(t, 1), inventorytest.StartOldEtcd(t)} {
		root := enableAuth(t, cluster)
		store := dialAs(t, cluster, "secret")
		got := awaitStatus(t, store, "a leader with a size and a quota of 2 GiB", func(s etcdhealth.Status) bool {
			m := s.Members[0]
			return m.IsLeader && m.Size > 0 && m.Quota == 2<<30
		})

		if _, err := etcdserverpb.NewMaintenanceClient(root.ActiveConnection()).Alarm(t.Context(), &etcdserverpb.AlarmRequest{
			Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: got.Members[0].ID, Alarm: etcdserverpb.AlarmType_NOSPACE,
		}); err != nil {
			t.Fatal(err)
		}
		awaitStatus(t, store, "the alarm NOSPACE", func(s etcdhealth.Status) bool { return slices.Equal(s.Alarms, []string{"NOSPACE"}) })
		awaitStatus(t, dialAs(t, cluster, "wrong"), "an unknown state because of the password", func(s etcdhealth.Status) bool {
			return s.Members[0].State == etcdhealth.Unknown && strings.Contains(s.Members[0].Error, "password")
		})
	}
}
