package server_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
)

// storeAdmin is a store whose every answer is err, if that is set.
type storeAdmin struct {
	mu      sync.Mutex
	err     error
	members []inventory.StoreMember
	tokens  []inventory.JoinToken
	calls   []string
	// late is how many looks at the members after a step-down still see the former
	// leader; the read after these sees none.
	late int
}

func (a *storeAdmin) did(call string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls = append(a.calls, call)
	return a.err
}

func (a *storeAdmin) Init(context.Context, bool) (string, error) { return "01STORE", a.did("init") }
func (a *storeAdmin) Join(_ context.Context, token string, abandon bool) error {
	if abandon {
		token += ", abandoning"
	}
	return a.did("join " + token)
}
func (a *storeAdmin) Token(_ context.Context, ttl time.Duration) (string, time.Time, error) {
	return "secret", time.Unix(3600, 0).Add(ttl), a.did("token " + ttl.String())
}

func (a *storeAdmin) Tokens(context.Context) ([]inventory.JoinToken, error) {
	return slices.Clone(a.tokens), nil
}

func (a *storeAdmin) RevokeTokens(_ context.Context, ids ...string) ([]inventory.JoinToken, error) {
	isGone := func(t inventory.JoinToken) bool { return len(ids) == 0 || slices.Contains(ids, t.ID) }
	revoked := slices.DeleteFunc(slices.Clone(a.tokens), func(t inventory.JoinToken) bool { return !isGone(t) })
	a.tokens = slices.DeleteFunc(a.tokens, isGone)
	return revoked, a.did(fmt.Sprint("revoke ", ids))
}

func (a *storeAdmin) Members(context.Context) (inventory.Membership, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if slices.Contains(a.calls, "step down") {
		a.late--
		a.members[0].Leader, a.members[1].Leader = a.late >= 0, a.late < -1
		if a.late == -1 {
			return inventory.Membership{}, inventory.ErrUnavailable
		}
	}
	return inventory.Membership{Cluster: "01STORE", Members: slices.Clone(a.members), Tolerates: 1}, nil
}

func (a *storeAdmin) Remove(_ context.Context, node string, force bool) error {
	return a.did(fmt.Sprintf("remove %s %t", node, force))
}

func (a *storeAdmin) StepDown(context.Context) error { return a.did("step down") }

func (a *storeAdmin) RotateKeys(context.Context) error { return a.did("rotate keys") }

func voter(node string, healthy bool) inventory.StoreMember {
	return inventory.StoreMember{ID: node + "-a1", Node: node, Voter: true, Healthy: healthy, Leader: node == "lb1"}
}

func storeNode(t *testing.T, o server.Options) (*node, pb.StoreServiceClient) {
	c := newCluster(t, 0)
	c.options = o
	n := c.start("lb1")
	return n, pb.NewStoreServiceClient(n.conn)
}

// The inventory moves between a node's last read and its commit: what it left
// takes no change.
func TestChangeBesideAMove(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(webPool())
	c.before = sync.OnceFunc(func() {
		kv := must(inventory.Get(context.Background(), c.store, keys.Meta()))
		meta := must(inventory.Decode[inventory.Meta](keys, kv))
		_, op := inventory.PutMoved(keys, *meta, &inventory.Move{To: "raft", At: time.Now()})
		c.commit(inventory.Txn{Ops: []inventory.Op{op}})
	})
	n := c.start("lb2")
	if got, err := n.pools.ScalePool(t.Context(), &pb.ScalePoolRequest{Name: "pools/web", Target: &pb.ScalePoolRequest_Delta{Delta: 1}}); err == nil {
		t.Errorf("scaled: %v", got)
	}
	if p := c.pool("web"); p.Desired != 2 {
		t.Errorf("desired: %d", p.Desired)
	}
}

// Its inventory is out of reach too: the service works without.
func TestStoreOfANodeWithoutOne(t *testing.T) {
	n, store := storeNode(t, server.Options{})
	n.store.Partition()
	got := must(store.GetStore(t.Context(), &pb.GetStoreRequest{}))
	if got.Type != "etcd" || got.Node != "nodes/lb1" || got.Membership != nil || got.Error != "" {
		t.Errorf("store: %v", got)
	}
	for name, call := range map[string]func() error{
		"init":   func() error { _, err := store.InitStore(t.Context(), &pb.InitStoreRequest{}); return err },
		"join":   func() error { _, err := store.JoinStore(t.Context(), &pb.JoinStoreRequest{}); return err },
		"token":  func() error { _, err := store.CreateJoinToken(t.Context(), &pb.CreateJoinTokenRequest{}); return err },
		"remove": func() error { _, err := store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{}); return err },
		"step":   func() error { _, err := store.StepDown(t.Context(), &pb.StepDownRequest{}); return err },
		"rotate": func() error { _, err := store.RotateKeys(t.Context(), &pb.RotateKeysRequest{}); return err },
		"migrate": func() error {
			_, err := must(store.MigrateStore(t.Context(), &pb.MigrateStoreRequest{})).Recv()
			return err
		},
	} {
		err := call()
		wantProblem(t, err, codes.FailedPrecondition, api.ReasonRaftNotConfigured)
		if err == nil || !strings.Contains(err.Error(), "raft.address") {
			t.Errorf("%s does not name the key: %v", name, err)
		}
	}
}

func TestStoreErrors(t *testing.T) {
	admin := &storeAdmin{members: []inventory.StoreMember{voter("lb1", true), voter("lb2", true), voter("lb3", true)}}
	n, store := storeNode(t, server.Options{StoreName: "raft", StoreAdmin: admin})
	n.store.Partition() // none of this needs the inventory
	remove := func() error {
		_, err := store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: "nodes/lb2"})
		return err
	}
	for _, c := range []struct {
		err    error
		code   codes.Code
		reason string
		text   string // its end
	}{
		{fmt.Errorf("stepping down: %w", inventory.NotMember(errors.New("join anew"))), codes.Unavailable, api.ReasonStoreUnavailable, "= this node belongs to no store: join anew"},
		{inventory.Refuse("lb9 knows better"), codes.FailedPrecondition, api.ReasonStoreRefused, "= lb9 knows better"},
		{fmt.Errorf("removing lb2: %w", inventory.Refuse("it is busy")), codes.FailedPrecondition, api.ReasonStoreRefused, "= removing lb2: it is busy"},
		{fmt.Errorf("%w: no leader", inventory.ErrUnavailable), codes.Unavailable, api.ReasonOutcomeUnknown, "no leader; the change may still have been made: check doproxy cluster member list before retrying"},
		{errors.New("index out of range"), codes.Internal, api.ReasonInternal, "index out of range"},
	} {
		admin.err = c.err
		err := remove()
		wantProblem(t, err, c.code, c.reason)
		if err == nil || !strings.HasSuffix(err.Error(), c.text) {
			t.Errorf("%v became %v, want an end of %q", c.err, err, c.text)
		}
	}
	// A token whose making failed was not made: nobody has it.
	admin.err = inventory.ErrUnavailable
	_, err := store.CreateJoinToken(t.Context(), &pb.CreateJoinTokenRequest{})
	wantProblem(t, err, codes.Unavailable, api.ReasonStoreUnavailable)
}

func TestStoreMembers(t *testing.T) {
	admin := &storeAdmin{members: []inventory.StoreMember{voter("lb1", true), voter("lb3", false), voter("lb2", true)}}
	_, store := storeNode(t, server.Options{StoreName: "raft", StoreAdmin: admin})
	got := must(store.GetStore(t.Context(), &pb.GetStoreRequest{}))
	if m := got.Membership; got.Type != "raft" || m.GetCluster() != "01STORE" || len(m.Members) != 3 || m.Members[1].Node != "nodes/lb2" || m.FailureTolerance != 1 || m.Members[0].HealthTime != nil {
		t.Errorf("store: %v", got)
	}
	if r := must(store.InitStore(t.Context(), &pb.InitStoreRequest{})); r.Cluster != "01STORE" || r.Node != "nodes/lb1" {
		t.Errorf("init: %v", r)
	}
	if r := must(store.JoinStore(t.Context(), &pb.JoinStoreRequest{Token: " secret\n"})); len(r.Membership.GetMembers()) != 3 {
		t.Errorf("join: %v", r)
	}
	must(store.CreateJoinToken(t.Context(), &pb.CreateJoinTokenRequest{}))
	if r := must(store.CreateJoinToken(t.Context(), &pb.CreateJoinTokenRequest{Ttl: durationpb.New(time.Minute)})); r.Token != "secret" || r.ExpireTime.AsTime().Unix() != 3660 {
		t.Errorf("token: %v", r)
	}
	if r := must(store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: "nodes/lb3", ValidateOnly: true})); r.LosesQuorum || r.Remaining.FailureTolerance != 0 || len(r.Remaining.Members) != 2 || r.Removed.Healthy {
		t.Errorf("dry remove: %v", r)
	}
	shown := must(store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: "nodes/lb3", ValidateOnly: true})).Etag
	_, err := store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: "lb2-a1", Force: true, Etag: shown}) // others are left by it
	wantProblem(t, err, codes.Aborted, api.ReasonPlanChanged)
	must(store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: "nodes/lb3", Etag: shown}))
	if r := must(store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: "lb2-a1", Force: true})); !r.LosesQuorum {
		t.Errorf("forced remove: %v", r)
	}
	if r := must(store.StepDown(t.Context(), &pb.StepDownRequest{})); r.PreviousLeader != "nodes/lb1" || r.Leader != "nodes/lb3" {
		t.Errorf("step down: %v", r)
	}
	if r := must(store.RotateKeys(t.Context(), &pb.RotateKeysRequest{})); len(r.Membership.GetMembers()) != 3 {
		t.Errorf("rotate keys: %v", r)
	}
	want := "init, join secret, token 1h0m0s, token 1m0s, remove lb3 false, remove lb2-a1 true, step down, rotate keys"
	if got := strings.Join(admin.calls, ", "); got != want {
		t.Errorf("it did %s\nwant %s", got, want)
	}
}

// A node that is removed from the store is no longer in the status, unless it is a member anew.
func TestRemovedMemberIsForgotten(t *testing.T) {
	admin := &storeAdmin{members: []inventory.StoreMember{voter("lb1", true), voter("lb2", true), voter("lb3", true), {ID: "lb3-old", Node: "lb3"}}}
	c := newCluster(t, 0)
	c.options = server.Options{StoreName: "raft", StoreAdmin: admin}
	var txn inventory.Txn
	for _, name := range []string{"lb2", "lb3"} {
		txn.Add(inventory.Put(keys, &inventory.Member{Name: name, Silent: time.Unix(9, 0).UTC()}))
	}
	c.commit(txn)
	store := pb.NewStoreServiceClient(c.start("lb1").conn)
	for _, member := range []string{"lb3-old", "lb2"} {
		must(store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: member, Force: true}))
	}
	for name, isKept := range map[string]bool{"lb2": false, "lb3": true} {
		if kv := must(inventory.Get(t.Context(), c.store, keys.Member(name))); (len(kv.Value) > 0) != isKept {
			t.Errorf("%s: %s", name, kv.Value)
		}
	}
}

// Who led is not named as who leads now, however late it learns that it does not:
// after 3 s nobody is.
func TestStepDownOfALeaderThatBelievesItLeads(t *testing.T) {
	for late, want := range map[int]string{0: "nodes/lb2", 5: "nodes/lb2", 1000: ""} {
		synctest.Test(t, func(t *testing.T) {
			admin := &storeAdmin{late: late, members: []inventory.StoreMember{voter("lb1", true), voter("lb2", true), voter("lb3", true)}}
			_, store := storeNode(t, server.Options{StoreName: "raft", StoreAdmin: admin})
			began := time.Now()
			r := must(store.StepDown(t.Context(), &pb.StepDownRequest{}))
			if r.PreviousLeader != "nodes/lb1" || r.Leader != want || time.Since(began) > 3*time.Second {
				t.Errorf("it believes so for %d looks: %v after %s, want %q", late, r, time.Since(began), want)
			}
		})
	}
}

func TestStoreRefusesBeforeItAsks(t *testing.T) {
	admin := &storeAdmin{members: []inventory.StoreMember{voter("lb1", true), voter("lb2", true), voter("lb3", false)}}
	_, store := storeNode(t, server.Options{StoreName: "raft", StoreAdmin: admin})
	remove := func(node string, force bool) error {
		_, err := store.RemoveMember(t.Context(), &pb.RemoveMemberRequest{Node: node, Force: force})
		return err
	}
	wantProblem(t, remove("nodes/lb2", false), codes.FailedPrecondition, api.ReasonStoreRefused) // 1 of 2 would be left
	wantProblem(t, remove("nodes/lb9", true), codes.NotFound, api.ReasonNodeNotFound)
	wantProblem(t, remove("", false), codes.InvalidArgument, api.ReasonInvalid)
	wantProblem(t, remove("pools/lb1", false), codes.InvalidArgument, api.ReasonInvalid)
	_, err := store.JoinStore(t.Context(), &pb.JoinStoreRequest{Token: "\n"})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	_, err = store.CreateJoinToken(t.Context(), &pb.CreateJoinTokenRequest{Ttl: durationpb.New(time.Second)})
	wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	admin.members = []inventory.StoreMember{voter("lb1", true), {ID: "lb2-b2", Node: "lb2", Healthy: true}}
	wantProblem(t, remove("nodes/lb1", true), codes.FailedPrecondition, api.ReasonStoreRefused) // the only voter
	admin.members = append(admin.members, voter("lb2", false))
	err = remove("nodes/lb2", false)
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreRefused)
	if !strings.Contains(err.Error(), "lb2-b2, lb2-a1") {
		t.Errorf("it does not name the ids: %v", err)
	}
	if len(admin.calls) > 0 {
		t.Errorf("it did %v", admin.calls)
	}
}

// migrator waits for its end after it reported where it is, or ends at once.
type migrator struct {
	wait  bool
	err   error
	asked string
}

func (m *migrator) Migrate(ctx context.Context, do server.Migration, progress func(string)) (server.MigrateResult, error) {
	m.asked = fmt.Sprintf("%s %s %t", do.From, do.To, do.Abort)
	progress("copied 12 records")
	if m.wait {
		<-ctx.Done()
		return server.MigrateResult{}, ctx.Err()
	}
	return server.MigrateResult{Records: 12, Digest: "ab12", Held: time.Second, Next: []string{"Stop etcd."}}, m.err
}

func TestMigrate(t *testing.T) {
	m := &migrator{}
	n, store := storeNode(t, server.Options{Migrator: m})
	run := func(from, to string, abort bool) (lines []string, res *pb.Migration, err error) {
		stream := must(store.MigrateStore(t.Context(), &pb.MigrateStoreRequest{From: from, To: to, Abort: abort}))
		for {
			r, err := stream.Recv()
			if err != nil {
				return lines, res, err
			}
			if res = r.GetResult(); res != nil {
				return lines, res, nil
			}
			lines = append(lines, r.GetProgress())
		}
	}
	lines, res, err := run("etcd", "raft", false)
	if err != nil || strings.Join(lines, ", ") != "migrating the inventory from etcd to raft, copied 12 records" || m.asked != "etcd raft false" {
		t.Errorf("%v, %v, asked %s", lines, err, m.asked)
	}
	if res.GetRecords() != 12 || res.GetDigest() != "ab12" || res.GetDelay().AsDuration() != time.Second || len(res.GetNextSteps()) != 1 || res.GetTo() != "raft" {
		t.Errorf("result %v", res)
	}
	if _, res, _ := run("raft", "etcd", true); !res.GetAborted() || m.asked != "raft etcd true" {
		t.Errorf("abort: %v, asked %s", res, m.asked)
	}
	for _, bad := range [][2]string{{"", "raft"}, {"etcd", "etcd"}, {"etcd", "consul"}} {
		_, _, err := run(bad[0], bad[1], false)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
	m.err = inventory.Refuse("etcd has no inventory")
	_, _, err = run("etcd", "raft", false)
	wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreRefused)

	m.wait = true
	stream := must(store.MigrateStore(t.Context(), &pb.MigrateStoreRequest{From: "etcd", To: "raft"}))
	must(stream.Recv())
	must(stream.Recv())
	n.stop()
	_, err = stream.Recv()
	wantProblem(t, err, codes.Unavailable, api.ReasonShuttingDown)
	if err == nil || !strings.Contains(err.Error(), "was interrupted") {
		t.Errorf("it says that it goes on: %v", err)
	}
}

// TestAbandonUnread: a store that only this node is in may have droplets that the node cannot see.
func TestAbandonUnread(t *testing.T) {
	t.Parallel()
	admin := &storeAdmin{members: []inventory.StoreMember{voter("lb1", true)}}
	c := newCluster(t, 1)
	c.options = server.Options{StoreAdmin: admin}
	n := c.start("lb1")
	join := func() error {
		_, err := pb.NewStoreServiceClient(n.conn).JoinStore(t.Context(), &pb.JoinStoreRequest{Token: "secret", Abandon: true})
		return err
	}
	n.store.Partition()
	for n.mirror.State().Err == nil {
		time.Sleep(time.Millisecond)
	}
	wantProblem(t, join(), codes.FailedPrecondition, api.ReasonStoreRefused)
	if len(admin.calls) > 0 {
		t.Errorf("it did %v", admin.calls)
	}
	n.store.Heal()
	for n.mirror.State().Err != nil {
		time.Sleep(time.Millisecond)
	}
	if err := join(); err != nil {
		t.Errorf("a store without droplets is not given up: %v", err)
	}
}

// TestAbandonBesideOthers: only a node that is alone in its store is asked to scale
// its pools to 0 before it gives that up.
func TestAbandonBesideOthers(t *testing.T) {
	for members, refused := range map[int]bool{1: true, 3: false} {
		admin := &storeAdmin{members: []inventory.StoreMember{voter("lb2", true), voter("lb1", true), voter("lb3", true)}[:members]}
		c := newCluster(t, 1)
		c.apply(webPool())
		c.serving(2)
		c.options = server.Options{StoreAdmin: admin}
		n := c.start("lb2")
		_, err := pb.NewStoreServiceClient(n.conn).JoinStore(t.Context(), &pb.JoinStoreRequest{Token: "secret", Abandon: true})
		if refused {
			wantProblem(t, err, codes.FailedPrecondition, api.ReasonStoreRefused)
		}
		if asked := len(admin.calls) > 0; asked == refused {
			t.Errorf("%d members: the store is asked: %t, %v", members, asked, err)
		}
	}
}

// TestJoinTokens: who may still join can be seen, and stopped.
func TestJoinTokens(t *testing.T) {
	at := func(s int64) time.Time { return time.Unix(s, 0) }
	admin := &storeAdmin{tokens: []inventory.JoinToken{{ID: "a1", Expires: at(1), Node: "lb1"}, {ID: "b2", Expires: at(2), Node: "lb2"}, {ID: "c3", Expires: at(3)}}}
	_, store := storeNode(t, server.Options{StoreName: "raft", StoreAdmin: admin})
	list := must(store.ListJoinTokens(t.Context(), &pb.ListJoinTokensRequest{})).JoinTokens
	if len(list) != 3 || list[1].Name != "joinTokens/b2" || list[1].Node != "nodes/lb2" || !list[1].ExpireTime.AsTime().Equal(at(2)) || list[2].Node != "" {
		t.Errorf("the list is %v", list)
	}
	for _, bad := range []*pb.RevokeJoinTokensRequest{{}, {Names: []string{"b2"}}, {Names: []string{"joinTokens/"}}, {Names: []string{"joinTokens/b2"}, All: true}} {
		_, err := store.RevokeJoinTokens(t.Context(), bad)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
	_, err := store.RevokeJoinTokens(t.Context(), &pb.RevokeJoinTokensRequest{Names: []string{"joinTokens/b2", "joinTokens/d4"}})
	wantProblem(t, err, codes.NotFound, api.ReasonTokenNotFound)
	if got := must(store.RevokeJoinTokens(t.Context(), &pb.RevokeJoinTokensRequest{Names: []string{"joinTokens/b2"}})).JoinTokens; len(got) != 1 || got[0].Name != "joinTokens/b2" {
		t.Errorf("revoked %v", got)
	}
	if got := must(store.RevokeJoinTokens(t.Context(), &pb.RevokeJoinTokensRequest{All: true})).JoinTokens; len(got) != 2 || len(admin.tokens) != 0 {
		t.Errorf("revoked %v, %v are left", got, admin.tokens)
	}
}
