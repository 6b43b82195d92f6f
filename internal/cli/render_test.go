package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// styles are those that the golden files show.
var styles = map[string]output.Style{
	"80":    {Terminal: true, Width: 80, Height: 40},
	"120":   {Terminal: true, Width: 120, Height: 40},
	"color": {Terminal: true, Width: 80, Height: 40, Color: true},
	"ascii": {Terminal: true, Width: 80, Height: 40, ASCII: true},
}

// membersText is what a terminal shows of the members of a store.
func membersText(st output.Style, m *doproxyv1.Membership) string {
	return st.Table(epoch, output.TableOf(m.GetMembers(), view.MemberColumns), true) + render.MemberNotes(st, epoch, m)
}

// trouble is a cluster on a bad day.
func trouble() *fake {
	f := newFake()
	f.pools[0].Desired = proto.Int32(5)
	f.pools[0].CreateBackoff = &doproxyv1.CreateBackoff{
		Message:   "droplet limit exceeded: creating this/these droplet(s) will exceed your droplet limit",
		RetryTime: timestamppb.New(epoch.Add(40 * time.Second)),
	}
	f.nodes[1].Haproxy, f.nodes[1].Error = "failed", "haproxy -c: [ALERT] parsing [/etc/haproxy/haproxy.cfg:12]: unknown keyword 'blance' in 'backend' section"
	f.nodes[2].AppliedRevision = 96
	d := f.newDroplet(f.pools[0])
	f.advance(d, doproxyv1.Phase_PHASE_BOOTING)
	d.Health[0].Health, d.Health[1].Health = "up", "down"
	refused := f.newDroplet(f.pools[0])
	refused.ReasonType, refused.Reason = string(inventory.ReasonRefused), f.pools[0].GetCreateBackoff().GetMessage()
	f.droplets[1].NodesServing, f.droplets[1].Health[2].Health, f.droplets[1].Health[2].Check = 2, "down", "L4TOUT"
	f.storeErr = "context deadline exceeded"
	return f
}

// nightmare is a cluster in which all that can stands in the way.
func nightmare() *fake {
	f := newFake()
	f.entry()
	f.paused = &doproxyv1.Pause{StartTime: timestamppb.New(epoch.Add(-12 * time.Minute)), Node: "nodes/lb2", Reason: "incident 4711"}
	f.conditions = []*doproxyv1.Condition{
		guard("auto-nginx-1", "auto-nginx-2", "auto-nginx-3", "auto-nginx-4", "auto-nginx-5"),
		{
			Key: "limit/cost", Type: "limit.cost_hourly", Pool: "pools/web", StartTime: timestamppb.New(epoch.Add(-40 * time.Second)),
			Message: "2 creates wait: limits.cost_hourly is $0.50, and all droplets cost $0.49", Fix: "raise it in a file under limits: and run `doproxy apply -f FILE`",
		},
	}
	f.pools[0].CreateBackoff = &doproxyv1.CreateBackoff{
		StopTime: timestamppb.New(epoch.Add(-5 * time.Minute)), Failures: 10,
		Message: "10 failures in a row, the last: not healthy within 10m of its create",
		Fix:     "fix the cause and run `doproxy apply -f FILE`, or go on with `doproxy resume web`",
	}
	f.pools[0].RestoreTime = timestamppb.New(epoch.Add(-time.Hour))
	f.nodes[1].DrainTime, f.nodes[1].DrainReason, f.nodes[1].Sessions = timestamppb.New(epoch.Add(-5*time.Minute)), "kernel update", 3
	f.nodes[2] = &doproxyv1.Node{Name: "nodes/lb3", SilentTime: timestamppb.New(epoch.Add(-3 * time.Hour))}
	f.nodes[0].Conditions = []*doproxyv1.Condition{{
		Key: "guard web", Type: "node.held", Pool: "pools/web", StartTime: timestamppb.New(epoch.Add(-time.Minute)), HeldDroplets: dropletNames("auto-nginx-9"),
		Message: "keeps servers whose record vanished", Fix: "if they are to go, `doproxy confirm web`; otherwise see docs/monitoring.md, the scale-in guard holds something",
	}}
	return f
}

func TestStatusOfABadNightOnAPipe(t *testing.T) {
	b := newBench(t)
	bad := nightmare()
	b.fake.clusterFake, b.fake.nodes, b.fake.pools = bad.clusterFake, bad.nodes, bad.pools
	golden(t, "status-night.txt", b.run("status").out)
}

func TestGoldenRenderings(t *testing.T) {
	good, bad := newFake(), trouble()
	status := func(f *fake) *doproxyv1.GetStatusResponse {
		res, err := f.GetStatus(t.Context(), &doproxyv1.GetStatusRequest{Events: 10})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range res.GetEvents() {
			e.Time = nil // a terminal shows local time
		}
		return res
	}
	progress := &doproxyv1.Progress{
		Pool: bad.pools[0], Droplets: bad.droplets[1:], Total: 12, Requested: 12, Active: 7, Healthy: 3, Serving: 2, NodesLive: 3,
		Conditions: []*doproxyv1.Condition{{Message: bad.pools[0].GetCreateBackoff().GetMessage()}},
	}
	leaving := &doproxyv1.Progress{Pool: good.pools[0], Droplets: newFake().droplets, Total: 2, Draining: 2, Removed: 1, NodesLive: 3}
	leaving.Droplets[0].Phase, leaving.Droplets[1].Phase = doproxyv1.Phase_PHASE_DRAINING, doproxyv1.Phase_PHASE_DELETING
	leaving.Droplets[0].Health[0].Sessions = 12
	night := nightmare()
	badPools := lists.Map(bad.pools, bad.diagnosedPool)
	drain := render.OperationView{Operation: api.DrainOperation(&doproxyv1.DrainNodeResponse{
		Node:          &doproxyv1.Node{Name: "nodes/lb2"},
		ReservedIps:   []*doproxyv1.ReservedIp{{Address: "45.55.96.47", Error: "422 The droplet is locked by another event"}},
		DnsExpireTime: timestamppb.New(epoch.Add(43 * time.Second)), Sessions: 12,
		Conditions: []*doproxyv1.Condition{{Message: "no other node is fit to hold 45.55.96.47"}},
	}, epoch)}
	differences := &doproxyv1.VerifyResponse{
		Differences: []*doproxyv1.Difference{
			{Type: "droplet.missing", Subject: "auto-nginx-3", Message: "DigitalOcean has no droplet 4202648, which the inventory says serves"},
			{Type: "server.weight", Subject: "auto-nginx-4", Node: "nodes/lb2", Message: "has weight 0, 100 is wanted"},
		},
		Unanswered: []*doproxyv1.Unanswered{{Node: "nodes/lb3", Reason: "no report for 12s"}},
	}
	sick, alone := newStoreFake(), newStoreFake()
	sick.sick(2)
	alone.membership.Members = alone.membership.Members[:1]
	counting(alone.membership)
	removal, err := good.RemoveMember(t.Context(), &doproxyv1.RemoveMemberRequest{Node: "nodes/lb1", ValidateOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	for name, st := range styles {
		var b strings.Builder
		show := func(title, text string) { fmt.Fprintf(&b, "=== %s\n%s", title, st.ColorSuccess(text)) }
		show("print", render.DropletsTable(st, epoch, good.droplets, nil, ""))
		show("print on a bad day", render.DropletsTable(st, epoch, bad.droplets, badPools, bad.storeErr))
		show("print of nothing", render.DropletsTable(st, epoch, nil, nil, ""))
		show("status", fullStatus(st, epoch, status(good)))
		show("status on a bad day", fullStatus(st, epoch, status(bad)))
		show("pools", render.PoolsTable(st, epoch, badPools))
		show("pools get", render.PoolText(st, epoch, good.pools[0]))
		show("create", strings.Join(render.OperationView{Operation: api.CreateOperation(progress)}.Lines(st, epoch, 75*time.Second, ""), "\n"))
		show("delete", strings.Join(render.OperationView{Operation: api.DeleteOperation(leaving)}.Lines(st, epoch.Add(10*time.Second), 5*time.Second, "cannot connect to lb1:7400: connection refused; retrying"), "\n"))
		show("apply", render.ApplyText(st, &doproxyv1.PoolChange{Pool: good.pools[0], Changes: []*doproxyv1.FieldChange{
			{Field: "desired", Before: "3", After: "5"}, {Field: "template.vpc", After: "u-u-i-d"}, {Field: "template.user_data", Before: "a\nb", After: strings.Repeat("long ", 40)},
		}}, true))
		show("status of a bad night", fullStatus(st, epoch, status(night)))
		show("standing", st.Findings(epoch, view.Findings(status(night))))
		show("forecast", render.ForecastText(st, growth))
		show("drain", strings.Join(drain.Lines(st, epoch, 5*time.Second, ""), "\n"))
		show("failover", strings.Join(render.OperationView{Operation: api.FailoverOperation(&doproxyv1.FailoverResponse{ReservedIp: night.ips[1]})}.Lines(st, epoch, 5*time.Second, ""), "\n"))
		show("rebuild", strings.Join(render.OperationView{Operation: api.AdoptionOperation(30, 12, 8, false)}.Lines(st, epoch, 5*time.Second, ""), "\n"))
		show("rebuild of an unknown uid", render.RebuildText(st, "01JOTHER", &doproxyv1.RebuildResponse{UnknownUid: true}))
		show("confirm", render.HeldText(st, epoch, night.conditions))
		show("verify", render.VerifyTable(st, differences))
		show("verify of no differences", render.VerifyTable(st, &doproxyv1.VerifyResponse{Droplets: 12, Nodes: 3}))
		show("members", membersText(st, good.membership))
		show("members on a bad day", membersText(st, sick.membership))
		show("removal of the leader", render.RemovalText(st, epoch, removal))
		show("store", render.StoreTable(st, epoch, &doproxyv1.Store{Type: "etcd", Node: "nodes/lb2", Membership: alone.membership}))
		show("store that does not answer", render.StoreTable(st, epoch, &doproxyv1.Store{Type: "raft", Node: "nodes/lb2", Error: "the members have no leader: are more than half of them up, and do they reach each other?"}))
		show("migration", render.MigrationText(st, &doproxyv1.Migration{To: "raft", Records: 10042, Digest: "9c1185a5", Delay: durationpb.New(312 * time.Millisecond), NextSteps: []string{"Write `store: raft` into every doproxy.yml."}}))
		golden(t, "terminal-"+name+".txt", b.String())
		for line := range strings.Lines(b.String()) {
			if w := text.StringWidthWithoutEscSequences(strings.TrimSuffix(line, "\n")); w > st.Width {
				t.Errorf("%s: a line is %d wide: %s", name, w, line)
			}
			if !st.Color && strings.Contains(line, "\x1b") {
				t.Errorf("%s: colour in %q", name, line)
			}
			if st.ASCII && strings.ContainsFunc(line, func(r rune) bool { return r > 126 }) {
				t.Errorf("%s: beyond ASCII: %q", name, line)
			}
		}
	}
}

func TestATerminalGetsColourUnlessRefused(t *testing.T) {
	b := newBench(t)
	b.width = 100
	if got := b.run("create"); !strings.Contains(got.err, "\x1b[") || !strings.Contains(got.out, "\x1b[32mSuccess:\x1b[0m 4202647 created") {
		t.Errorf("no colour or no live display: %q, %q", got.out, got.err)
	}
	b.env["NO_COLOR"] = "1"
	if got := b.run("print"); strings.Contains(got.out, "\x1b") || !strings.Contains(got.out, "PRIVATE IP") {
		t.Errorf("want a table without colour: %q", got.out)
	}
	b.env["TERM"] = "dumb"
	if got := b.run("create"); strings.Contains(got.err, "\x1b") || !strings.Contains(got.err, "web: requested 1/1") {
		t.Errorf("a dumb terminal gets plain lines: %q", got.err)
	}
}

func TestClean(t *testing.T) {
	if got := output.Sanitize("a\x1b[31m\r\nb\u202e\u009bc\x00"); got != "a[31m bc" {
		t.Errorf("clean gave %q", got)
	}
}

// Why creates are held back is said once, in whatever words the pool has it.
func TestPrintSaysOnceWhyCreatesAreHeldBack(t *testing.T) {
	for _, test := range []struct {
		reason  inventory.DropletReason
		backoff *doproxyv1.CreateBackoff
		isShown bool
	}{
		{inventory.ReasonRefused, &doproxyv1.CreateBackoff{Message: "3 failures in a row, the last: no such size"}, false},
		{inventory.ReasonRefused, &doproxyv1.CreateBackoff{Message: "generation 2 alone: no such size", Generation: 2}, false},
		{inventory.ReasonRefused, &doproxyv1.CreateBackoff{Message: "generation 3 alone: no such image", Generation: 3}, true},
		{inventory.ReasonUnhealthy, &doproxyv1.CreateBackoff{Message: "no such size"}, true},
		{inventory.ReasonRefused, nil, true},
	} {
		f := newFake()
		d := f.newDroplet(f.pools[0])
		d.Generation, d.ReasonType, d.Reason = 2, string(test.reason), "no such size"
		f.pools[0].CreateBackoff = test.backoff
		got := render.DropletsTable(output.Style{}, epoch, f.droplets, f.pools, "")
		if isShown := strings.Contains(got, d.GetHostname()+": no such size"); isShown != test.isShown {
			t.Errorf("%s, %v:\n%s", test.reason, test.backoff, got)
		}
	}
}
