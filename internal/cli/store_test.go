package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func TestClusterInit(t *testing.T) {
	b := newBench(t)
	b.want(0, `Success: lb2 is the first member of store 01JSTORE.
It is a single point of failure. Add two more nodes, one at a time:
  doproxy cluster token     here, once per node
  doproxy cluster join -    on the new node, then paste the token
`, "", "cluster", "init")
	b.fake.refuses = "node lb2 is a member of store 01JSTORE already"
	b.want(ExitRefused, "", "doproxy: cluster init: node lb2 is a member of store 01JSTORE already\n", "cluster", "init")
}

// A node that was reached may have begun a store, or joined one: no other node
// is asked to do so too.
func TestFormingIsAskedOfOneNodeOnce(t *testing.T) {
	b := newBench(t)
	two := b.env["DOPROXY_SERVER"] + ",lb9:7475"
	for _, args := range [][]string{{"cluster", "init"}, {"cluster", "join", "x"}} {
		if got := b.run(append(args, "--server", two)...); got.exit != ExitUsage || !strings.Contains(got.err, "choose one with --server") {
			t.Errorf("%q: exit %d, stderr %q; want a refusal", args, got.exit, got.err)
		}
	}
	b.fake.before = func(proto.Message) error { return status.Error(codes.Unavailable, "this node ends") }
	for _, args := range [][]string{{"cluster", "init"}, {"cluster", "join", "x"}, {"cluster", "step-down"}, {"cluster", "rotate-ca", "--only", "members"}} {
		b.fake.calls = nil
		got := b.run(args...)
		b.fake.calls = slices.DeleteFunc(b.fake.calls, func(m proto.Message) bool { _, reads := m.(*doproxyv1.GetStoreRequest); return reads })
		if got.exit != ExitUnavailable || !strings.Contains(got.err, "  fix: the request may have succeeded anyway: check with `doproxy ") || len(b.fake.calls) != 1 {
			t.Errorf("%q: exit %d, %d calls, stderr %q", args, got.exit, len(b.fake.calls), got.err)
		}
	}
	b.fake.before = func(proto.Message) error {
		return refusal(codes.Unavailable, "OUTCOME_UNKNOWN", "no end; it may have been done all the same: look", "", "")
	}
	b.want(ExitUnavailable, "", "doproxy: cluster init: no end; it may have been done all the same: look\n", "cluster", "init")
}

// What gives way is said before the node is a member, and before the token is asked for.
func TestFormingWarnsOfAFormerConfiguration(t *testing.T) {
	b := newBench(t)
	b.fake.replacement = "HAProxy serves clients by a configuration that doproxy did not write"
	b.answer = "dpt1-other\n"
	for _, args := range [][]string{{"cluster", "init"}, {"cluster", "join", "-"}} {
		if got := b.run(args...); !strings.HasPrefix(got.err, "doproxy: warning: "+b.fake.replacement+"\n") {
			t.Errorf("%q: stderr %q", args, got.err)
		}
	}
	b.fake.nodes[0].FormerFile = "/etc/haproxy/doproxy.cfg.before-doproxy"
	if got := b.run("status"); !strings.Contains(got.out, ", former file: /etc/haproxy/doproxy.cfg.before-doproxy)") {
		t.Errorf("the status is %s", got.out)
	}
}

func TestClusterJoin(t *testing.T) {
	b := newBench(t)
	joined := "Success: lb2 joined the store and has caught up.\n3 voters; the store tolerates losing 1 of them.\n"
	b.want(0, joined, "", "cluster", "join", "dpt1-secret")
	b.answer = "  dpt1-other\n"
	b.want(0, joined, "Token: ", "cluster", "join", "-")
	reqs := sent[*doproxyv1.JoinStoreRequest](b.fake)
	if len(reqs) != 2 || reqs[0].GetToken() != "dpt1-secret" || reqs[1].GetToken() != "dpt1-other" {
		t.Errorf("sent %v", reqs)
	}
	b.answer = ""
	b.want(ExitUsage, "", "doproxy: cluster join: the token is empty\n  fix: create one on a member with `doproxy cluster token`\n", "cluster", "join", "-")
}

func TestClusterToken(t *testing.T) {
	b := newBench(t)
	b.want(0, "dpt1-secret\n", "", "cluster", "token", "--ttl", "10m")
	if got := sent[*doproxyv1.CreateJoinTokenRequest](b.fake)[0].GetTtl().AsDuration(); got != 10*time.Minute {
		t.Errorf("asked for %v", got)
	}
	for ttl, shown := range map[string]string{"1s": "1s", "0s": "0s", "-1h": "-1h0m0s", "9999h": "9999h0m0s"} {
		b.want(ExitUsage, "", "doproxy: --ttl "+shown+": must be 1m to 720h\n", "cluster", "token", "--ttl", ttl)
	}
	b.want(0, "dpt1-secret\n", "", "cluster", "token", "--ttl", "720h")
	b.width = 80
	b.want(0, "dpt1-secret\n", "\nWithin 60m, run this on the new node and paste the token:\n  doproxy cluster join -\n", "cluster", "token")
}

func TestClusterMembers(t *testing.T) {
	b := newBench(t)
	b.fake.sick(2)
	b.fake.membership.Members[1].HealthTime, b.fake.membership.Members[1].Lag = nil, nil
	b.fake.membership.Members = append(b.fake.membership.Members, &doproxyv1.Member{Node: "nodes/lb4", Id: "lb4-9f3a01c2", Absent: true})
	golden(t, "members.txt", b.run("cluster", "members").out)
	golden(t, "members.json", b.run("cluster", "-o", "json").out)
	b.fake.unknown = "the members have no leader"
	b.want(ExitUnavailable, "", "doproxy: cluster members: the members have no leader\n", "cluster", "members")
	b.fake.unknown, b.fake.membership, b.fake.store = "", nil, "etcd"
	b.want(ExitRefused, "", "doproxy: cluster members: lb2 does not report the members of its store\n"+
		"  fix: upgrade the cluster: see `doproxy help docs/upgrading.md`\n", "cluster", "members")
}

func TestVoterSummary(t *testing.T) {
	for _, c := range []struct {
		voters, healthy, coming int
		summary, advice         string
	}{
		{0, 0, 0, "0 voters; the store has lost quorum", ""},
		{1, 1, 0, "1 voter; losing it stops the store", "one voter: losing this node loses the store"},
		{1, 1, 1, "1 voter; losing it stops the store", "lb2 is not a voter yet"},
		{2, 2, 0, "2 voters; losing any of them stops the store", "2 voters tolerate the loss of none, no more than 1 voter does: add another node"},
		{2, 1, 0, "2 voters, 1 of them unhealthy; the store has lost quorum", "2 voters tolerate the loss of none"},
		{3, 3, 0, "3 voters; the store tolerates losing 1 of them.", ""},
		{3, 2, 2, "3 voters, 1 of them unhealthy; one more failure stops the store", ""},
		{4, 4, 2, "4 voters; the store tolerates losing 1 of them.", "lb5 and lb6 are not voters yet"},
		{4, 4, 0, "4 voters; the store tolerates losing 1 of them.", "4 voters tolerate the loss of 1, no more than 3 voters do: add another node"},
		{5, 5, 0, "5 voters; the store tolerates losing 2 of them.", ""},
		{5, 4, 0, "5 voters, 1 of them unhealthy; the store tolerates losing 1 more.", ""},
	} {
		m := &doproxyv1.Membership{}
		for i := range c.voters + c.coming {
			m.Members = append(m.Members, &doproxyv1.Member{Node: "nodes/lb" + fmt.Sprint(i+1), Voter: i < c.voters, Healthy: i < c.healthy || i >= c.voters})
		}
		counting(m)
		if got := view.VoterSummary(m); !strings.HasPrefix(got, c.summary) {
			t.Errorf("%d of %d healthy: %q, want %q", c.healthy, c.voters, got, c.summary)
		}
		got := ""
		for _, f := range view.VoterFindings(m) {
			got = f.Message
		}
		if !strings.HasPrefix(got, c.advice) || (got == "") != (c.advice == "") {
			t.Errorf("%d of %d healthy, %d coming: %q, want %q", c.healthy, c.voters, c.coming, got, c.advice)
		}
	}
}

func TestClusterRemove(t *testing.T) {
	b := newBench(t)
	b.fake.sick(2)
	left := "warning: 2 voters tolerate the loss of none, no more than 1 voter does: add another node (`doproxy cluster token`)\n2 voters; losing any of them stops the store.\n"
	shown := "lb3 (voter, unhealthy for 12s) will be removed from the store; remaining: lb1 and lb2.\n" + left
	b.want(0, shown, "", "cluster", "remove", "lb3", "--dry-run")
	b.want(ExitUsage, shown, "doproxy: cluster remove lb3: confirmation is required, but there is no terminal; nothing was changed\n  fix: preview with `doproxy cluster remove lb3 --dry-run`, then add --yes\n", "cluster", "remove", "lb3")
	b.answer = "n"
	b.want(ExitFailed, shown, "Remove lb3? [y/N] doproxy: cluster remove lb3: not confirmed; nothing was changed\n", "cluster", "remove", "lb3")
	b.answer = "y"
	b.want(0, shown+"Success: lb3 was removed from the store.\n"+left, "Remove lb3? [y/N] ", "cluster", "remove", "lb3")
	b.want(ExitNotFound, "", "doproxy: cluster remove lb3: the store has no member \"lb3\"\n", "cluster", "remove", "lb3")

	b.want(0, `lb1 (leader, healthy) will be removed from the store; remaining: lb2.
warning: lb1 is the store's leader: another member takes over first
warning: lb1 is healthy: after removal, its agent has no store until it rejoins
warning: one voter: losing this node loses the store. Add two more nodes, each with a token from `+"`doproxy cluster token`"+`
1 voter; losing it stops the store.
`, "", "cluster", "remove", "nodes/lb1", "--dry-run")
	b.fake.sick(1)
	got := b.run("cluster", "remove", "lb1", "--force", "--dry-run")
	if !strings.Contains(got.out, "warning: the store will lose quorum") {
		t.Errorf("it does not say that the store stops:\n%s", got.out)
	}
	forced := false
	for _, req := range sent[*doproxyv1.RemoveMemberRequest](b.fake) {
		forced = forced || req.GetForce()
		if !req.GetValidateOnly() && req.GetNode() != "nodes/lb3" {
			t.Errorf("sent %v", req)
		}
	}
	if !forced {
		t.Error("--force was not sent")
	}
	if got := b.run("cluster", "remove", "lb1", "--yes", "-o", "json"); !strings.Contains(got.out, `"dry_run": false`) || !strings.Contains(got.out, `"loses_quorum": true`) {
		t.Errorf("exit %d, stdout:\n%s", got.exit, got.out)
	}
}

func TestClusterStepDown(t *testing.T) {
	b := newBench(t)
	b.want(0, "Success: lb3 is the store's leader (previously lb1).\n", "", "cluster", "step-down")
}

func TestClusterRotateCA(t *testing.T) {
	const (
		members = "Success: all members of the store have new keys.\n"
		api     = "Success: the API has a new CA, and the nodes are renewing their certificates.\n" +
			"Clients that trust only the old CA can verify the nodes until 2026-06-01T12:00:00Z. Before then, run on each:\n" +
			"  doproxy client-cert authority --update\n" +
			"If the old key has leaked: `doproxy client-cert retire`\n"
	)
	b := newBench(t)
	b.want(0, members+api, "", "cluster", "rotate-ca")
	b.want(0, members, "", "cluster", "rotate-ca", "--only", "members")
	b.want(0, api, "", "cluster", "rotate-ca", "--only", "api")
	b.want(ExitUsage, "", "doproxy: --only \"raft\": must be members or api\n", "cluster", "rotate-ca", "--only", "raft")
	if got := b.run("cluster", "rotate-ca", "-o", "json"); !strings.Contains(got.out, `"membership": {`) || !strings.Contains(got.out, `"refresh_time"`) {
		t.Errorf("as JSON: %s%s", got.out, got.err)
	}

	rotations := len(b.fake.authorities)
	b.fake.refuses = "lb3 is not healthy"
	b.want(ExitRefused, "", "doproxy: cluster rotate-ca: lb3 is not healthy\n  fix: to rotate only the API's CA: `doproxy cluster rotate-ca --only api`\n",
		"cluster", "rotate-ca")
	if len(b.fake.authorities) != rotations {
		t.Error("it was refused, and the API has another authority")
	}
	b.fake.store, b.fake.membership = "etcd", nil
	b.want(0, api, "", "cluster", "rotate-ca")
}

func TestStoreStatus(t *testing.T) {
	b := newBench(t)
	b.want(0, "store: raft (asked: lb2)\nraft: 01JSTORE (in use: yes, members: 3, voters: 3, healthy voters: 3, tolerates: 1)\n3 voters; the store tolerates losing 1 of them.\n", "", "store", "status")
	b.fake.store = "etcd"
	b.want(0, "store: etcd (asked: lb2)\n"+
		"raft: 01JSTORE (in use: no, members: 3, voters: 3, healthy voters: 3, tolerates: 1)\n"+
		"3 voters; the store tolerates losing 1 of them.\n"+
		"It is not in use. Move the inventory there with `doproxy store migrate --from etcd --to raft`.\n", "", "store")
	b.fake.untrusted = "the inventory moved to raft"
	b.want(0, "store: etcd (asked: lb2)\n"+
		"raft: 01JSTORE (in use: no, members: 3, voters: 3, healthy voters: 3, tolerates: 1)\n"+
		"warning: the inventory moved to raft\n"+
		"3 voters; the store tolerates losing 1 of them.\n", "", "store")
	b.fake.untrusted = ""
	b.fake.unknown = "this node belongs to no store yet"
	b.want(0, "store: etcd (asked: lb2)\nwarning: the integrated store is not in use and is not responding: this node belongs to no store yet\n", "", "store", "status")
	b.fake.unknown, b.fake.membership = "", nil
	b.want(0, "store: etcd (asked: lb2)\n", "", "store", "status")
}

func TestStoreMigrate(t *testing.T) {
	b := newBench(t)
	b.fake.next = []string{"Stop etcd."}
	lines := "copying the inventory\ncomparing both\n"
	b.want(0, "Success: raft holds the inventory. Both stores are verified as identical: 10042 records, digest 9c1185a5.\nChanges were blocked for 312ms.\nStop etcd.\n", lines,
		"store", "migrate", "--from", "etcd", "--to", "raft", "--yes")
	b.answer = "y"
	b.fake.next = nil
	b.want(0, "Success: migration aborted: the inventory stays in raft.\n", "Abort the migration from raft to etcd? [y/N] ", "store", "migrate", "--from", "raft", "--to", "etcd", "--abort", "--no-progress")
	if got := b.run("store", "migrate", "--from", "etcd", "--to", "raft", "--yes", "-o", "json"); got.err != "" || !strings.Contains(got.out, `"records": 10042`) || !strings.Contains(got.out, `"delay": "0.312s"`) {
		t.Errorf("stdout %s, stderr %q", got.out, got.err)
	}
	for _, args := range [][]string{{"--from", "etcd"}, {"--from", "etcd", "--to", "etcd"}, {"--from", "etcd", "--to", "consul"}} {
		if got := b.run(append([]string{"store", "migrate", "--yes"}, args...)...); got.exit != ExitUsage {
			t.Errorf("%q: exit %d, want %d", args, got.exit, ExitUsage)
		}
	}
	if n := len(sent[*doproxyv1.MigrateStoreRequest](b.fake)); n != 3 {
		t.Errorf("%d requests, want 3", n)
	}
}

// It is not begun again by itself, and says how to go on.
//
//test:race
func TestStoreMigrateIsInterrupted(t *testing.T) {
	b := newBench(t)
	fix := "  fix: `doproxy store migrate --from etcd --to raft` resumes the migration\n  fix: `doproxy store migrate --from etcd --to raft --abort` cancels it\n"
	args := []string{"store", "migrate", "--from", "etcd", "--to", "raft", "--yes"}
	b.fake.step = func(n int) error {
		if n == 1 {
			return status.Error(codes.Unavailable, "this node ends")
		}
		return nil
	}
	b.want(ExitUnavailable, "", "copying the inventory\ndoproxy: store migrate: this node ends\n"+fix, args...)
	if n := len(sent[*doproxyv1.MigrateStoreRequest](b.fake)); n != 1 {
		t.Errorf("%d requests, want 1", n)
	}
	b.fake.step = func(int) error { return status.Error(codes.FailedPrecondition, "etcd holds no inventory") }
	if got := b.run(args...); strings.Contains(got.err, "resumes the migration") {
		t.Errorf("a refusal is reported as a move that goes on: %s", got.err)
	}
	b.fake.step, b.fake.pause = nil, time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	out, errs := &syncBuffer{}, &syncBuffer{}
	exit := make(chan int, 1)
	go func() { exit <- b.runOn(ctx, out, errs, args...) }()
	until(t, func() bool { return strings.Contains(errs.String(), "copying") })
	cancel()
	if code := <-exit; code != ExitInterrupted || !strings.HasSuffix(errs.String(), "doproxy: store migrate: interrupted\n"+fix) {
		t.Errorf("exit %d, stderr:\n%s", code, errs)
	}
}

func TestCompletionOfMembers(t *testing.T) {
	b := newBench(t)
	b.fake.sick(1)
	b.fake.membership.Members[2].HealthTime = timestamppb.New(epoch)
	for args, want := range map[string]string{
		"cluster remove ":       "lb1\tleader, healthy\nlb2\tvoter, unhealthy for 12s\nlb3\tvoter, healthy\n:4\n",
		"cluster remove lb1 ":   ":4\n",
		"store migrate --from ": "raft\netcd\n:4\n",
		"cluster join ":         ":4\n",
	} {
		if got := b.run(append([]string{"__complete"}, strings.Split(args, " ")...)...); got.out != want {
			t.Errorf("completing %q gave %q, want %q", args, got.out, want)
		}
	}
}

func TestJoinTokens(t *testing.T) {
	b := newBench(t)
	b.want(0, "There are no unused join tokens.\n", "", "cluster", "token", "list")
	for _, id := range []string{"a1", "b2", "c3"} {
		b.fake.joinTokens = append(b.fake.joinTokens, &doproxyv1.JoinToken{Name: "joinTokens/" + id, Node: "nodes/lb1", ExpireTime: timestamppb.New(epoch.Add(720 * time.Hour))})
	}
	b.want(0, "a1  in 30d  lb1\nb2  in 30d  lb1\nc3  in 30d  lb1\n", "", "cluster", "token", "list")
	b.want(ExitUsage, "", "doproxy: cluster token revoke: specify token IDs from `doproxy cluster token list`, or use --all\n", "cluster", "token", "revoke")
	b.want(0, "Revoked 1 join token.\n", "", "cluster", "token", "revoke", "b2")
	if got := b.run("cluster", "token", "revoke", "--all", "-o", "json"); !strings.Contains(got.out, `"joinTokens/c3"`) || len(b.fake.joinTokens) > 0 {
		t.Errorf("%+v, and %v are left", got, b.fake.joinTokens)
	}
}
