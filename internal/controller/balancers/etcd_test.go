package balancers

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

func TestObstacleOfTheStoreBuysNothing(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.obstacle = Obstacle{Why: "etcd does not respond on shop-lb-1"} })
		w.destroy("shop-lb-2")
		w.awaitCondition("shop-lb-2 was deleted, but etcd does not respond on shop-lb-1")
		w.expectDroplets(20*time.Minute, "1 3")

		w.edit(func() { w.obstacle = Obstacle{} })
		w.expectDroplets(5*time.Minute, "1 3 4")
	})
}

func TestPlannedChangeNamesTheObstacleOfTheStore(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() {
			w.obstacle = Obstacle{Why: "etcd does not respond on shop-lb-1"}
			w.nodes["shop-lb-1"].isMemberDown = true
		})
		w.resize()
		w.awaitCondition("cannot add or remove load balancers: etcd does not respond on shop-lb-1")
	})
}

func TestSuccessorIsToldWhomItReplaces(t *testing.T) {
	run(t, func(w *world) {
		w.destroy("shop-lb-2")
		w.expectDroplets(2*time.Minute, "1 3 4")
		w.edit(func() {
			if diff := cmp.Diff([]string{"shop-lb-2"}, w.lost); diff != "" {
				w.t.Errorf("the lost machines (-want +got):\n%s", diff)
			}
		})
	})
}

func TestOutdatedNodesGetNoNewMember(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() {
			w.features = inventory.MinLevel
			w.nodes["shop-lb-1"].sessions++ // so that it reports again
		})
		w.destroy("shop-lb-2")
		w.awaitCondition("shop-lb-1 runs an older version of doproxy")
		w.expectDroplets(20*time.Minute, "1 3")
	})
}

func TestLeaderWaitsForLaunch(t *testing.T) {
	run(t, func(w *world) {
		w.edit(func() { w.membersErr = &etcd.MembersLockedError{Holder: "launch"} })
		w.destroy("shop-lb-2")
		w.awaitCondition("launch is changing etcd's members")
		w.expectDroplets(20*time.Minute, "1 3")

		w.edit(func() { w.membersErr = nil })
		w.expectDroplets(5*time.Minute, "1 3 4")
	})
}

func TestUnstartedMemberBelongsToTheNewMachine(t *testing.T) {
	p := &planner{input: input{seen: &observation{store: inventory.Membership{Members: []inventory.StoreMember{{Voter: true}}}}}}
	for want, m := range map[string]inventory.Machine{"": {Name: "old"}, "new": {Name: "new", Bootstrap: []byte("keys")}} {
		if got, _ := p.storeMember(m); got.Node != want {
			t.Errorf("%s: got the member %q, want %q", m.Name, got.Node, want)
		}
	}
}

// openEtcd returns a store that knows only one member.
func openEtcd(t *testing.T, m *inventorytest.Member) *Etcd {
	client, err := etcd.Dial(etcd.Config{Endpoints: []string{m.ClientURL}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return &Etcd{Client: client, LaunchedAs: "shop"}
}

// awaitMembers waits for the members' names, in order. One that does not respond ends in "!".
func awaitMembers(t *testing.T, e *Etcd, want ...string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		all, err := e.Members(t.Context())
		var got []string
		for _, m := range all.Members {
			got = append(got, m.Node+map[bool]string{false: "!"}[m.Healthy])
		}
		slices.Sort(got)
		diff := cmp.Diff(want, got)
		if diff == "" {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the members (-want +got):\n%s%v", diff, err)
		}
	}
}

func TestEtcdRemovesOnlyWhatKeepsTheQuorum(t *testing.T) {
	t.Parallel()
	cluster := inventorytest.StartEtcd(t, 3)
	e := openEtcd(t, cluster.Members[0])
	awaitMembers(t, e, "m0", "m1", "m2")

	// A member that never starts blocks other removals, and goes with the machine that was being added.
	if err := insist(t.Context(), func() error { return e.Client.AddMember(t.Context(), "http://"+freeport.Address(t)) }); err != nil {
		t.Fatal(err)
	}
	awaitMembers(t, e, "!", "m0", "m1", "m2")
	if err := e.Remove(t.Context(), "m1", false); err == nil || !strings.Contains(err.Error(), "`doproxy launch --name shop`") {
		t.Fatalf("got %v, want a rejection that names launch", err)
	}
	if err := e.Remove(t.Context(), "m3", false); err != nil {
		t.Fatal(err)
	}

	cluster.Members[0].Kill() // the only configured endpoint
	awaitMembers(t, e, "m0!", "m1", "m2")
	for lost, want := range map[string]string{"m0": "", "m1": "etcd does not respond on m0"} {
		if got, err := e.CheckAddition(t.Context(), []string{lost}); got.Why != want || err != nil {
			t.Errorf("with %s lost: got %q and %v, want %q", lost, got.Why, err, want)
		}
	}
	if err := e.Remove(t.Context(), "m0", false); err != nil {
		t.Fatal(err)
	}
	awaitMembers(t, e, "m1", "m2")
	if got := e.Client.UnreachableEndpoints(); len(got) > 0 {
		t.Errorf("got the unreachable endpoints %v, want none", got)
	}
}

func TestEtcdChangesNothingWhileLaunchHoldsTheLock(t *testing.T) {
	t.Parallel()
	cluster := inventorytest.StartEtcd(t, 2)
	e, launch := openEtcd(t, cluster.Members[0]), openEtcd(t, cluster.Members[1])
	lock, err := launch.Client.LockMembers(t.Context(), "launch")
	if err != nil {
		t.Fatal(err)
	}

	_, listErr := e.Members(t.Context())
	for _, got := range []error{listErr, e.Remove(t.Context(), "m1", false)} {
		if !errors.As(got, new(*etcd.MembersLockedError)) {
			t.Errorf("got %v, want a MembersLockedError", got)
		}
	}
	if err := lock.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitMembers(t, e, "m0", "m1")
}
