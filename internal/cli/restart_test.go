package cli

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// newRestartBench has a cluster whose agents systemd starts again, with version 1.1.0 installed.
func newRestartBench(t *testing.T) *bench {
	t.Helper()
	b := newBench(t)
	b.fake.installed = "1.1.0"
	for _, n := range b.fake.nodes {
		n.Supervisor = "systemd"
	}
	return b
}

// restarted are the nodes whose agents were restarted, in order.
func restarted(f *fake) (names []string) {
	if r := f.restart.Restart; r != nil {
		for _, step := range r.Steps {
			if step.Phase == inventory.RestartDone {
				names = append(names, step.Node)
			}
		}
	}
	return names
}

func TestNodeRestart(t *testing.T) {
	b := newRestartBench(t)
	b.want(0, "Would restart the agents of lb2, lb3 and lb1, one at a time.\n", "", "node", "restart", "--all", "--dry-run")
	b.want(ExitUsage, "", "doproxy: node restart: confirmation is required, but there is no terminal; nothing was changed\n"+
		"  fix: preview with --dry-run, then add --yes\n", "node", "restart", "--all")
	if got := restarted(b.fake); got != nil {
		t.Fatalf("%v restarted before it was agreed to", got)
	}
	b.want(0, `Success: lb2 restarted: version 1.0.0 → 1.1.0.
Success: lb3 restarted: version 1.0.0 → 1.1.0.
Success: lb1 restarted: version 1.0.0 → 1.1.0.
`, `lb2: restarting
lb2: back, version 1.0.0 → 1.1.0
lb3: restarting
lb3: back, version 1.0.0 → 1.1.0
lb1: restarting
lb1: back, version 1.0.0 → 1.1.0
`, "node", "restart", "--all", "--yes")
	if got := restarted(b.fake); !slices.Equal(got, []string{"lb2", "lb3", "lb1"}) {
		t.Errorf("restarted %v, want the leader last", got)
	}
	b.now = func() time.Time { return epoch.Add(time.Minute) }
	b.fake.now = b.now
	b.answer = "y\n"
	b.want(0, "Success: lb3 restarted: version 1.1.0 as before.\n", "Restart the agent of lb3? [y/N] lb3: restarting\nlb3: back, version 1.1.0 as before\n",
		"node", "restart", "nodes/lb3")
}

func TestNodeRestartRefused(t *testing.T) {
	b := newRestartBench(t)
	b.want(ExitUsage, "", "doproxy: no node specified: name at least one, or use --all\n", "node", "restart")
	b.want(ExitUsage, "", "doproxy: --all cannot be combined with lb1: use one or the other\n", "node", "restart", "lb1", "--all")
	b.want(ExitUsage, "", "doproxy: --wait 0s: must be greater than 0s, such as 2m\n", "node", "restart", "lb1", "--wait", "0s")
	b.want(ExitUsage, "", "doproxy: lb1: --follow and --cancel apply to all restarts in progress and take no node names\n", "node", "restart", "lb1", "--cancel")
	b.want(ExitNotFound, "", "doproxy: node restart: there is no node \"lb9\"; available: lb1, lb2 and lb3\n",
		"node", "restart", "lb1", "lb9", "--yes")
	if got := restarted(b.fake); got != nil {
		t.Errorf("%v restarted all the same", got)
	}
}

// Somebody else restarts agents too: who comes second is refused, and can follow or end what is under way.
func TestNodeRestartOneAtATime(t *testing.T) {
	b := newRestartBench(t)
	b.fake.before = func(m proto.Message) error {
		if _, ok := m.(*doproxyv1.RestartAgentsRequest); ok {
			return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRestartUnderWay, Subject: "nodes/lb3",
				Message: "agents restart one after the other, now that of lb3, which token:ci requested"}
		}
		return nil
	}
	if got := b.run("node", "restart", "--all", "--yes"); got.exit != ExitRefused || got.out != "" || !strings.Contains(got.err, "which token:ci requested") {
		t.Errorf("exit %d:\n%s%s", got.exit, got.out, got.err)
	}
	steps := []inventory.RestartStep{{Node: "lb2", Version: "1.0.0"}, {Node: "lb3", Version: "1.0.0"}}
	b.fake.restart.Restart = &inventory.RollingRestart{Steps: steps[:1]}
	b.want(0, "Success: lb2 restarted: version 1.0.0 → 1.1.0.\n", "lb2: restarting\nlb2: back, version 1.0.0 → 1.1.0\n", "node", "restart", "--follow")
	b.fake.restart.Restart = &inventory.RollingRestart{Steps: steps}
	b.want(0, "Requested: cancel the remaining restarts.\n", "", "node", "restart", "--cancel")
	b.want(ExitFailed, "", "lb2: restarting\ndoproxy: node restart lb2: it was cancelled; lb2 and lb3 were not restarted\n", "node", "restart", "--follow")
}

// A node that does not come back ends the work, and the error says how to go on.
func TestNodeRestartStops(t *testing.T) {
	b := newRestartBench(t)
	b.fake.stuck = "nodes/lb3"
	b.want(ExitFailed, "Success: lb2 restarted: version 1.0.0 → 1.1.0.\n", `lb2: restarting
lb2: back, version 1.0.0 → 1.1.0
lb3: restarting
doproxy: node restart lb3: it is not back 300ms after its restart: its agent is silent; lb1 was not restarted
  fix: find the cause on lb3: `+"`systemctl status doproxy`, `journalctl -u doproxy -n 50`"+`; its HAProxy keeps serving without the agent
  fix: if the new version is the cause, install the previous one there and run `+"`systemctl restart doproxy`"+`
  fix: once lb3 is back, continue with `+"`doproxy node restart lb1`"+`
`, "node", "restart", "--all", "--yes", "--wait", "300ms")
}

// A drained node waits for whoever works on it, if that is who asked.
func TestNodeRestartDrains(t *testing.T) {
	b := newRestartBench(t)
	b.fake.nodes[1].DrainTime, b.fake.nodes[1].DrainReason = timestamppb.New(epoch), "kernel"
	got := b.run("node", "restart", "lb2", "lb3", "--drain", "--yes")
	if got.exit != 0 || !strings.Contains(got.err, "lb3: draining: 1 address, 1 DNS record") {
		t.Errorf("exit %d, stderr:\n%s", got.exit, got.err)
	}
	if lb2, lb3 := b.fake.nodes[1], b.fake.nodes[2]; lb2.GetDrainReason() != "kernel" || lb3.GetDrainTime() != nil {
		t.Errorf("afterwards: %v, %v", lb2, lb3)
	}
	b.answer = "y\n"
	got = b.run("node", "restart", "lb1", "--drain", "--no-progress")
	if got.exit != 0 || !strings.HasSuffix(got.err, "lb1 is drained. If you want to replace HAProxy or reboot, do it now; Enter restarts the agent: ") {
		t.Errorf("exit %d, stderr:\n%s", got.exit, got.err)
	}
}

// A restart with --drain invites a reboot, so it has the warning of `node drain`.
func TestNodeRestartWarnsOfQuorum(t *testing.T) {
	const warning = "restarting it would stop scaling and failover"
	always := func(*doproxyv1.Node) string { return warning }
	onceDrained := func(n *doproxyv1.Node) string { return output.If(n.GetDrainTime() != nil, warning, "") }

	for name, test := range map[string]struct {
		flags   string
		warning func(*doproxyv1.Node) string
		prompt  string // follows the warning
		want    bool
	}{
		"dry run":                     {"--drain --dry-run", always, "", true},
		"before the confirmation":     {"--drain", always, "Restart the agent of lb2?", true},
		"a member fails in the drain": {"--drain", onceDrained, "reboot, do it now", true},
		"healthy store":               {"--drain", nil, "", false},
		"no drain":                    {"--dry-run", always, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRestartBench(t)
			b.fake.restartWarning, b.answer = test.warning, "y\n"
			got := b.run(strings.Fields("node restart lb2 --no-progress " + test.flags)...)
			if got.exit != 0 {
				t.Fatalf("got %+v, want success", got)
			}

			_, after, hasWarned := strings.Cut(got.err, warning)
			if hasWarned != test.want {
				t.Errorf("got %q, want a warning: %t", got.err, test.want)
			}
			if !strings.Contains(after, test.prompt) {
				t.Errorf("got %q, want %q after the warning", got.err, test.prompt)
			}
		})
	}
}
