package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/config"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

var growth = &doproxyv1.Forecast{
	Creates: dropletNames("web-7", "web-8", "web-9", "web-10", "web-11"), CostHourlyBeforeMicros: 50_000, CostHourlyAfterMicros: 90_000,
	Conditions: []*doproxyv1.Condition{{Message: "limits.cost_hourly is $0.08: 4 of 5 are created"}}, UnpricedSizes: []string{"s-9vcpu"},
}

const growthText = `Would create web-7, web-8 and 3 more.
Cost: $0.05 → $0.09 an hour (+$0.04, about +$27 a month).
Not included: s-9vcpu (price unknown).
Blocked: limits.cost_hourly is $0.08: 4 of 5 are created
`

func TestDryRunsTellTheForecast(t *testing.T) {
	b := newBench(t)
	b.fake.forecast = growth
	b.want(0, "Would request 5 droplets in web, desired 2.\n"+growthText, "", "create", "-n", "5", "--dry-run")
	b.want(0, "web: would want 2 → 7\n"+growthText, "", "scale", "web=7", "--dry-run")
	b.fake.forecast = &doproxyv1.Forecast{Drains: dropletNames("auto-nginx-1"), Deletes: dropletNames("auto-nginx-1", "auto-nginx-3"), CostHourlyBeforeMicros: 30_000_000, CostHourlyAfterMicros: 500_000}
	b.want(0, `Would delete auto-nginx-1 (pvt ip: 10.132.224.169, id: 4202646) from web.
Would drain and delete auto-nginx-1.
Would delete auto-nginx-3.
Cost: $30.00 → $0.50 an hour (-$29.50, about -$19,824 a month).
`, "", "delete", "auto-nginx-1", "--dry-run")
	b.fake.forecast = &doproxyv1.Forecast{CostHourlyBeforeMicros: 50_000, CostHourlyAfterMicros: 50_000}
	b.want(0, "web: would want 2 → 4\nWould not create or delete any droplets.\nCost: $0.05 an hour, unchanged.\n", "", "scale", "web=4", "--dry-run")
	if got := b.run("create", "--dry-run", "-o", "json"); !strings.Contains(got.out, `"cost_hourly_after_micros": 50000`) {
		t.Errorf("create --dry-run gave\n%s\nwant a forecast in it", got.out)
	}
}

func TestFailover(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	b.want(0, "Would move 45.55.96.47 from lb1 to lb2.\n", "", "failover", "45.55.96.47", "--dry-run")
	b.want(0, "Success: 45.55.96.47 is on lb3.\n", `45.55.96.47: asked to lb3
45.55.96.47: to lb3, not yet confirmed by DigitalOcean
45.55.96.47: on lb3, confirmed by DigitalOcean
`, "failover", "45.55.96.47", "--to", "lb3")
	b.want(0, "Requested: move 45.55.96.47 to another node.\n", "", "failover", "45.55.96.47", "--no-wait")
	b.want(ExitNotFound, "", "doproxy: failover 45.55.96.1: there is no reserved IP reservedIps/45.55.96.1\n", "failover", "45.55.96.1")
	b.want(ExitUsage, "", "doproxy: failover: \"web\" is not an IP address: specify a reserved IP such as 45.55.96.47\n"+
		"  fix: list the reserved IPs with `doproxy status`\n", "failover", "web")
}

// A move to any other node is not asked for twice.
func TestFailoverIsAskedForOnce(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	var lost atomic.Bool
	b.fake.step = func(n int) error {
		if n == 1 && lost.CompareAndSwap(false, true) {
			b.fake.mu.Lock()
			defer b.fake.mu.Unlock()
			ip := b.fake.ips[0]
			ip.RequestedNode, ip.Node, ip.VerifyTime = "", "nodes/lb2", timestamppb.New(epoch)
			return status.Error(codes.Unavailable, "this node ends")
		}
		return nil
	}
	got := b.run("failover", "45.55.96.47")
	if got.exit != 0 || got.out != "Success: 45.55.96.47 is on lb2.\n" || len(sent[*doproxyv1.FailoverRequest](b.fake)) != 1 {
		t.Errorf("exit %d, stdout %q, stderr %q, %d requests; want success with one", got.exit, got.out, got.err, len(sent[*doproxyv1.FailoverRequest](b.fake)))
	}
}

func TestNodeDrain(t *testing.T) {
	b := newBench(t)
	b.want(0, "lb2 is drained and safe to restart.\n", `lb2: 1 address, 1 DNS record, DNS forgotten in 43s, 12 sessions
lb2: 0 addresses, 0 DNS records, DNS forgotten in 43s, 12 sessions
lb2: held up: 1 WebSocket is open
lb2: 0 addresses, 0 DNS records, DNS forgotten in 43s, 1 session
lb2: 0 addresses, 0 DNS records, 0 sessions
`, "node", "drain", "lb2", "--reason", "kernel")
	b.want(0, "Would drain lb2.\nWould move 45.55.96.47 to other nodes.\nWould remove www.example.com A 104.131.0.2.\nWould wait for 12 sessions.\n", "", "node", "drain", "lb2", "--dry-run")
	b.want(0, "Requested: drain lb2.\n", "", "nodes", "drain", "lb2", "--no-wait")
	b.want(ExitNotFound, "", "doproxy: node drain lb9: there is no node \"lb9\"; available: lb1, lb2 and lb3\n", "node", "drain", "lb9")
	if req := sent[*doproxyv1.DrainNodeRequest](b.fake)[0]; req.GetName() != "nodes/lb2" || req.GetReason() != "kernel" {
		t.Errorf("sent %v", req)
	}
}

func TestNodeDrainStopped(t *testing.T) {
	inSimulatedTime(t, func(t *testing.T, b *bench) {
		b.fake.pause = time.Hour
		got := b.run("node", "drain", "lb2", "--timeout", "50ms", "--no-progress")
		if want := "doproxy: node drain lb2: stopped waiting, but the operation continues: not finished within --timeout 50ms\n" +
			"  fix: resume waiting with `doproxy node drain lb2`, or cancel with `doproxy node undrain lb2`\n"; !strings.HasSuffix(got.err, want) || got.exit != ExitTimeout {
			t.Errorf("exit %d, stderr:\n%s\nwant:\n%s", got.exit, got.err, want)
		}
	})
}

func TestNodes(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	b.fake.nodes[1].DrainTime, b.fake.nodes[1].DrainReason, b.fake.nodes[1].Sessions = timestamppb.New(epoch.Add(-5*time.Minute)), "kernel", 3
	b.fake.nodes[2] = &doproxyv1.Node{Name: "nodes/lb3", SilentTime: timestamppb.New(epoch.Add(-time.Hour))}
	golden(t, "nodes.txt", b.run("nodes").out)
	if list := b.run("node", "list").out; list != b.run("node").out {
		t.Errorf("node list and node differ:\n%s", list)
	}
	b.want(0, "Success: lb2 is back in service.\n", "", "node", "undrain", "lb2")
	b.want(0, "Would forget lb3.\n", "", "node", "forget", "lb3", "--dry-run")
	b.want(0, "Success: lb3 forgotten.\n", "", "node", "forget", "nodes/lb3")
	b.want(ExitRefused, "", "doproxy: node forget lb1: lb1 is alive\n  fix: name: end its agent first, or drain it\n", "node", "forget", "lb1")
}

func TestPauseAndResume(t *testing.T) {
	b := newBench(t)
	b.want(0, "The cluster was not paused.\n", "", "resume")
	b.want(0, "Would pause all changes at DigitalOcean until `doproxy resume`.\n", "", "pause", "--dry-run")
	b.want(0, "Would pause all changes at DigitalOcean for web until `doproxy resume web`.\n", "", "pause", "web", "--dry-run")
	b.want(0, "Paused: nothing changes at DigitalOcean until `doproxy resume`.\n", "", "pause", "--reason", "incident 4711")
	if got := b.run("status").out; !strings.HasPrefix(got, "paused: since 2026-03-01T12:00:00Z (asked: lb2, reason: incident 4711)\n") {
		t.Errorf("status begins\n%s", got)
	}
	b.want(0, "Resumed: queued requests are now being processed.\n", "", "resume")
	b.want(0, "web was neither paused nor stopped.\n", "", "resume", "web")
	b.fake.stopped["pools/web"] = true
	b.want(0, "Resumed: work on web continues.\n", "", "resume", "web")
}

const heldWeb = "▲ 2 of 8 serving droplets are surplus although nobody asked for it (for 12m)\n  web-1 web-2\n"

func TestConfirm(t *testing.T) {
	b := newBench(t)
	b.want(0, "No removals are blocked.\n", "", "confirm")
	b.fake.conditions = []*doproxyv1.Condition{guard("web-1", "web-2")}
	b.want(0, heldWeb+"Would remove these 2 droplets.\n", "", "confirm", "--dry-run")
	b.want(ExitUsage, heldWeb, "doproxy: confirm web: confirmation is required, but there is no terminal; nothing was changed\n  fix: preview with `doproxy confirm web --dry-run`, then `doproxy confirm web --yes`\n", "confirm", "web")
	b.answer = "n\n"
	b.want(ExitFailed, heldWeb, "Remove these 2 droplets? [y/N] doproxy: confirm: not confirmed; nothing was changed\n", "confirm")
	for _, req := range sent[*doproxyv1.ConfirmScaleInRequest](b.fake) {
		if !req.GetValidateOnly() {
			t.Fatalf("sent %v before it was agreed to", req)
		}
	}
	b.answer = "y\n"
	b.want(0, heldWeb+"Confirmed: web-1 and web-2 will be removed. Follow progress with `doproxy events -f`.\n", "Remove these 2 droplets? [y/N] ", "confirm")
	b.answer = ""
	b.want(0, heldWeb+"Confirmed: web-1 and web-2 will be removed. Follow progress with `doproxy events -f`.\n", "", "confirm", "--yes")
	reqs := sent[*doproxyv1.ConfirmScaleInRequest](b.fake)
	if last := reqs[len(reqs)-1]; !slices.Equal(last.GetDroplets(), dropletNames("web-1", "web-2")) {
		t.Errorf("sent %v, want exactly what was shown", last)
	}
}

// What is held when the user answers may differ from what was shown.
func TestConfirmOfWhatIsHeldNoMore(t *testing.T) {
	b := newBench(t)
	b.fake.conditions = []*doproxyv1.Condition{guard("web-1", "web-2")}
	b.fake.before = func(m proto.Message) error {
		if req, ok := m.(*doproxyv1.ConfirmScaleInRequest); ok && !req.GetValidateOnly() {
			b.fake.conditions = []*doproxyv1.Condition{guard("web-1")}
		}
		return nil
	}
	b.want(ExitStale, heldWeb, "doproxy: confirm web: web-2 is not held\n"+
		"  fix: the list of blocked removals has changed: run `doproxy confirm web` again and review it\n", "confirm", "web", "--yes")
}

func TestVerify(t *testing.T) {
	b := newBench(t)
	b.want(0, "no differences: 12 droplets, 3 nodes\n", "", "verify")
	b.fake.verified = &doproxyv1.VerifyResponse{
		Differences: []*doproxyv1.Difference{
			{Type: "droplet.missing", Subject: "web-3", Message: "DigitalOcean has no droplet 4202648"},
			{Type: "server.weight", Subject: "web-4", Node: "nodes/lb2", Message: "has weight 0, 100 is wanted"},
		},
		Unanswered: []*doproxyv1.Unanswered{{Node: "nodes/lb3", Reason: "no report for 12s"}},
	}
	const out = "droplet.missing web-3: DigitalOcean has no droplet 4202648\nserver.weight web-4 on lb2: has weight 0, 100 is wanted\nunanswered lb3: no report for 12s\n"
	const silent = "  fix: lb3 did not respond: check its agent with `systemctl status doproxy`. If the node is permanently lost, " +
		"`doproxy status` says how to remove it\n"
	b.want(ExitDiffers, out, "doproxy: verify: 2 differences; lb3 did not respond\n  fix: repair them now with `doproxy verify --repair`\n"+silent, "verify")
	b.want(ExitDiffers, out, "doproxy: verify: 2 differences, being fixed; lb3 did not respond\n  fix: run `doproxy verify` again shortly; `doproxy status` shows what blocks any remaining repairs\n"+silent, "verify", "--repair")
	b.fake.verified = &doproxyv1.VerifyResponse{Unanswered: []*doproxyv1.Unanswered{{Reason: "no node leads"}}}
	if got := b.run("verify", "-o", "json"); got.exit != ExitDiffers || !strings.Contains(got.err, `"exit_code":9`) {
		t.Errorf("exit %d, stderr %s", got.exit, got.err)
	}
}

func TestRebuild(t *testing.T) {
	b := newBench(t)
	b.fake.lost, b.fake.adopts, b.fake.expects = "01JUID", 3, 3
	b.want(ExitUsage, "", "doproxy: rebuild requires --from-cloud: it rebuilds the inventory from DigitalOcean tags\n"+
		"  fix: to restore pools and settings from a file: `doproxy restore -f FILE`\n", "rebuild", "--uid", "01JUID")
	b.want(ExitUsage, "", "doproxy: rebuild: uid: \"\" is missing; this node remembers 01JUID\n", "rebuild", "--from-cloud")
	const explained = `The inventory of cluster 01JUID will be rebuilt in the store.
Pools: web (desired 2), from the node's cached copy.
Droplets: 3 droplets are expected at DigitalOcean.
Every droplet tagged doproxy:01JUID is adopted. None is created, changed or deleted, and HAProxy keeps serving.
`
	b.want(0, explained, "", "rebuild", "--from-cloud", "--uid", "01JUID", "--dry-run")
	got := b.run("rebuild", "--from-cloud", "--uid", "01JUID")
	if got.exit != ExitUsage || len(b.fake.droplets) != 2 {
		t.Errorf("without a terminal: exit %d, stderr %s; want 2 and nothing changed", got.exit, got.err)
	}
	got = b.run("rebuild", "--from-cloud", "--uid", "01JUID", "--yes")
	if want := explained + "Success: 3 droplets adopted, 3 serving. Compare with `doproxy verify`.\n"; got.exit != 0 || got.out != want {
		t.Errorf("exit %d, stdout:\n%s\nwant:\n%s", got.exit, got.out, want)
	}
	if !strings.HasSuffix(got.err, "adopted 3 of 3 droplets, 3 serving\n") {
		t.Errorf("stderr:\n%s", got.err)
	}
}

// It is over when all are adopted, or, with a server that does not know how many
// there are, when no more come.
func TestRebuildOfAnUnknownUid(t *testing.T) {
	b := newBench(t)
	b.fake.lost, b.fake.adopts = "01JUID", 2
	for _, b.fake.expects = range []int32{0, 2} {
		got := b.run("rebuild", "--from-cloud", "--uid", "01JOTHER", "--yes")
		if got.exit != 0 || !strings.HasSuffix(got.out, "Success: 2 droplets adopted, 2 serving. Compare with `doproxy verify`.\n") || !strings.Contains(got.out, "do not know this uid") {
			t.Errorf("exit %d, stdout:\n%s\nstderr:\n%s", got.exit, got.out, got.err)
		}
	}
}

// A backup without what a newer node has would pass for a whole one.
func TestBackupNamesAKindThatItDoesNotKnow(t *testing.T) {
	b := newBench(t)
	b.fake.newKind = "rollouts/<pool>"
	file := filepath.Join(t.TempDir(), "backup.yml")
	got := b.run("backup", "--secrets", "-f", file)
	if got.exit != ExitFailed || !strings.Contains(got.err, `of kind "rollouts/<pool>", which lb2 has`) {
		t.Errorf("%+v", got)
	}
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("it wrote a file: %v", err)
	}
}

func TestBackupIsWhatApplyTakes(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	b.fake.pools[0].CreateBackoff = &doproxyv1.CreateBackoff{Failures: 3, StopTime: timestamppb.New(epoch)}
	b.fake.pools[0].RestoreTime = timestamppb.New(epoch)
	file := filepath.Join(t.TempDir(), "backup.yml")
	b.want(0, "Success: saved 1 pool and the settings to "+file+".\n", "", "backup", "--secrets", "-f", file)
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%v, %v; want mode 0600", info, err)
	}
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	golden(t, "backup.yml", string(data))
	if got := b.run("backup"); !strings.Contains(got.err, "web") || !strings.Contains(got.err, "--secrets") {
		t.Errorf("a backup without user data warns: %q", got.err)
	}
	if out := b.run("backup").out; out != string(data) {
		t.Errorf("to stdout it gives\n%s", out)
	}
	doc, err := config.ParseDocument(file, data)
	if err != nil || len(doc.Pools) != 1 || doc.Pools[0].Desired != 2 || !doc.HasLimits || !doc.HasIngress || len(doc.Settings.Ingress.DNS) != 2 {
		t.Errorf("the configuration's own reader gives %+v, %v", doc, err)
	}
	b.fake.settings, b.fake.pools = &doproxyv1.Settings{}, nil
	doc, err = config.ParseDocument(file, []byte(b.run("backup").out))
	if err != nil || !doc.HasLimits || !doc.HasIngress {
		t.Errorf("of an empty cluster it gives %+v, %v", doc, err)
	}
}

func TestRestore(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	file := filepath.Join(t.TempDir(), "backup.yml")
	b.run("backup", "--secrets", "-f", file)
	b.want(0, "settings: unchanged\nweb: unchanged\nNothing to restore: the cluster already matches "+file+".\n", "", "restore", "-f", file)
	b.fake.settings.Limits.Droplets = new(int32(10))
	b.fake.pools[0].Template.Size = "s-8vcpu"
	const changes = "settings: would change\n  limits.droplets: 10 → 50\nweb: would change\n  template.size: s-8vcpu → s-1vcpu-1gb\n"
	b.want(0, changes, "", "restore", "-f", file, "--dry-run")
	b.answer = "no\n"
	b.want(ExitFailed, changes, "Restore 1 pool and the settings? [y/N] doproxy: restore: not confirmed; nothing was changed\n", "restore", "-f", file)
	b.answer = "yes\n"
	b.want(0, changes+strings.ReplaceAll(changes, "would change", "changed"), "Restore 1 pool and the settings? [y/N] ", "restore", "-f", file, "--no-wait")
	if b.fake.settings.GetLimits().GetDroplets() != 50 || b.fake.pools[0].GetTemplate().GetSize() != "s-1vcpu-1gb" {
		t.Errorf("after it: %v, %v", b.fake.settings, b.fake.pools[0])
	}
	// What changes while it asks is not overwritten.
	b.fake.settings.Limits.Droplets = new(int32(10))
	b.answer = "yes\n"
	b.fake.before = func(m proto.Message) error {
		if req, ok := m.(*doproxyv1.ApplyRequest); ok && !req.GetValidateOnly() {
			b.fake.settings.Limits.Droplets, b.fake.settings.Etag = new(int32(20)), "s3"
		}
		return nil
	}
	b.want(ExitStale, "settings: would change\n  limits.droplets: 10 → 50\nweb: unchanged\n",
		"Restore 1 pool and the settings? [y/N] doproxy: restore: it changed meanwhile; nothing was changed\n  fix: run the command again and review the new plan\n", "restore", "-f", file)
	b.fake.before = nil
	b.answer = ""
	if got := b.run("restore", "-f", "-"); got.exit != ExitUsage {
		t.Errorf("restore -f - without --yes: exit %d", got.exit)
	}
}

// A file with one part of the settings leaves the other as it is.
func TestApplySettings(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	b.fake.forecast = growth
	file := filepath.Join(t.TempDir(), "limits.yml")
	if err := os.WriteFile(file, []byte("limits: {droplets: 60}\npools: [{name: api, template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const omitted = "doproxy: not in the file: web. Omitted pools keep running; to remove one, run `doproxy pool delete NAME`\n"
	b.want(0, "settings: would change\n  limits.droplets: 50 → 60\napi: would be created\n"+growthText, omitted, "apply", "-f", file, "--dry-run")
	b.want(0, "settings: changed\n  limits.droplets: 50 → 60\napi: created\n", omitted, "apply", "-f", file, "--no-wait")
	if got := b.fake.settings; len(got.GetIngress().GetReservedIps()) != 3 || got.GetLimits().GetDroplets() != 60 {
		t.Errorf("the settings are %v, want the ingress as it was", got)
	}
	if err := os.WriteFile(file, []byte("ingress: {}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.want(0, "settings: changed\n  ingress.reserved_ips: 3 → 0\n", "", "apply", "-f", file)
	if got := b.fake.settings.GetLimits().GetDroplets(); got != 60 {
		t.Errorf("limits.droplets is %d, want 60", got)
	}
}

func TestCompletionOfNodesAndAddresses(t *testing.T) {
	b := newBench(t)
	b.fake.entry()
	b.fake.nodes[2].SilentTime = timestamppb.New(epoch.Add(-time.Hour))
	for args, want := range map[string]string{
		"node drain ":                   "lb1\tin service\nlb2\tin service\nlb3\tunresponsive for 60m\n:4\n",
		"node drain lb1 ":               ":4\n",
		"node forget ":                  "lb3\tunresponsive for 60m\n:4\n",
		"failover 45.55.96.47 --to lb2": "lb2\tin service\n:4\n",
		"failover 45.":                  "45.55.96.47\ton lb1\n45.55.96.48\ton lb3\n:4\n",
		"confirm ":                      "web\tdesired 2, serving 2\n:4\n",
		"resume w":                      "web\tdesired 2, serving 2\n:4\n",
		"pause ":                        "web\tdesired 2, serving 2\n:4\n",
		"verify ":                       ":4\n",
	} {
		if got := b.run(append([]string{"__complete"}, strings.Split(args, " ")...)...); got.out != want {
			t.Errorf("completing %q gave %q, want %q", args, got.out, want)
		}
	}
}

func TestWatchTellsWhatStands(t *testing.T) {
	inSimulatedTime(t, func(t *testing.T, b *bench) {
		b.fake.conditions = []*doproxyv1.Condition{guard("web-1", "web-2")}
		got := b.run("watch", "--timeout", "200ms")
		if want := "doproxy: warning: web for 12m: 2 of 8 serving droplets are surplus although nobody asked for it\n"; !strings.HasPrefix(got.err, want) {
			t.Errorf("stderr:\n%s\nwant first:\n%s", got.err, want)
		}
	})
}

// TestRestoreIntoAnotherCluster: while the cluster of a backup runs, another one with the same pools has droplets of its own.
func TestRestoreIntoAnotherCluster(t *testing.T) {
	b := newBench(t)
	written := b.run("backup", "--secrets").out
	head, rest, _ := strings.Cut(written, "backup:\n")
	_, rest, _ = strings.Cut(rest, "limits:")
	former := head + "limits:" + rest // an earlier version has it in the comment alone
	for name, text := range map[string]string{"data": written, "comment": former} {
		b.fake.pools[0].Template.Size = "s-8vcpu"
		file := b.write(name, strings.ReplaceAll(text, "01JUID", "01JOTHER"))
		b.answer = "no\n"
		for _, op := range []string{"restore", "apply"} {
			got := b.run(op, "-f", file, "--no-wait")
			if got.exit != ExitFailed || !strings.Contains(got.err, "of cluster demo (uid 01JOTHER) into cluster demo (uid 01JUID)? [y/N]") || !strings.Contains(got.err, "doproxy rebuild --from-cloud --uid 01JOTHER") {
				t.Errorf("%s by %s: %+v", op, name, got)
			}
		}
		b.answer = ""
		if got := b.run("restore", "-f", file, "--yes", "--no-wait"); got.exit != 0 || !strings.Contains(got.err, "warning: this backup is from") {
			t.Errorf("in a script, by %s: %+v", name, got)
		}
	}
}
