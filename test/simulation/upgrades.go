package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/internal/install/upgrade"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/test/agenttest"
)

var (
	currentBinary = agenttest.Binary{Version: "test"}
	nextBinary    = agenttest.Binary{Version: "next"}
	olderBinary   = agenttest.Binary{Version: "older", MissingFeatures: inventory.KnownFeatures() - inventory.MinLevel}
	brokenBinary  = agenttest.Binary{Version: "broken", IsBroken: true}
)

// upgrades runs rolling restarts, and the rollout and installer of `doproxy upgrade`.
type upgrades struct {
	w         *world
	isRunning atomic.Bool
	// previous has the binary that each unfinished upgrade has saved. w.mu guards it.
	previous map[staging]agenttest.Binary
}

// staging is a release that was uploaded to a node.
type staging struct {
	node    *agenttest.Node
	release agenttest.Binary
}

func startUpgrades(w *world, _ *rand.Rand) hooks {
	u := &upgrades{w: w, previous: map[staging]agenttest.Binary{}}
	return hooks{
		options: func(o *agenttest.Options) { o.Supervisor = "systemd" },
		events:  3, kinds: []kind{{3, u.upgrade}, {1, u.restartAll}},
		check: u.check, repair: u.repair,
	}
}

func (*upgrades) restartAll(w *world) (string, func()) {
	drain := fmt.Sprint("--drain=", w.random.IntN(3) == 0)
	return "node restart --all " + drain, func() {
		w.Try("node", "restart", "--all", "--yes", drain, "--timeout", "1s") // the leader continues without the command
	}
}

// upgrade starts an upgrade in the background. One that is limited to a node, or interrupted, leaves mixed versions.
func (u *upgrades) upgrade(w *world) (string, func()) {
	release := []agenttest.Binary{nextBinary, olderBinary, brokenBinary}[w.random.IntN(3)]
	limit := []time.Duration{patience, patience, time.Duration(1+w.random.IntN(40)) * time.Second}[w.random.IntN(3)]
	only := [][]string{nil, nil, {w.anyNode().Name}}[w.random.IntN(3)]
	if u.isRunning.Load() {
		return "", nil
	}
	return fmt.Sprintf("upgrade to the %s version (only %v, interrupted after %s)", release.Version, only, limit), func() {
		u.isRunning.Store(true)
		go func() {
			defer u.isRunning.Store(false)
			ctx, cancel := context.WithTimeout(w.Context(), limit)
			defer cancel()
			u.run(ctx, release, only)
		}()
	}
}

// run upgrades the nodes, checks what the command claims, and reports whether it succeeded.
func (u *upgrades) run(ctx context.Context, release agenttest.Binary, only []string) bool {
	w := u.w
	r := upgrade.Rollout{
		Options: upgrade.Options{Timeout: 2 * time.Minute, MinHealthy: 10 * time.Second}, Status: u.status, Display: noDisplay{}, Only: only,
	}
	r.RunStep = func(ctx context.Context, node *pb.Node, step upgrade.Step, progress func(string)) (upgrade.Report, error) {
		n := w.Node(path.Base(node.GetName()))
		if n == nil || ctx.Err() != nil {
			return upgrade.Report{}, upgrade.ErrSSH
		}
		return upgrade.RunStep(w.Context(), machine{u, staging{n, release}}, step, r.Options, progress) // a step outlives its connection
	}
	targets, err := r.Run(ctx)
	if w.Context().Err() != nil {
		return false
	}
	w.t.Logf("%9s  … the upgrade ends with the error %v", w.Elapsed(), err)
	for _, n := range w.CurrentNodes() {
		installed, running := n.Binaries()
		isUpgraded := err == nil && slices.ContainsFunc(targets, func(t *upgrade.Target) bool { return t.Name == n.Name })
		if installed.IsBroken || isUpgraded && (installed != release || running != release && running.Version != "") {
			w.failf("after the upgrade to %q, %s has %q installed and runs %q", release.Version, n.Name, installed.Version, running.Version)
		}
	}
	return err == nil
}

func (u *upgrades) status(ctx context.Context) (status *pb.GetStatusResponse, err error) {
	for _, n := range u.w.CurrentNodes() {
		if callAgent(ctx, n, func(ctx context.Context, conn *grpc.ClientConn) error {
			status, err = pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{})
			return err
		}) == nil {
			return status, nil
		}
	}
	return nil, errors.New("no agent responds")
}

func callAgent(ctx context.Context, n *agenttest.Node, call func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn := n.Connect()
	defer conn.Close()
	return call(ctx, conn)
}

// check records which agents are down, and verifies that a broken release reaches only one node.
func (u *upgrades) check(state *inventory.State) {
	broken := 0
	for _, n := range u.w.CurrentNodes() {
		installed, running := n.Binaries()
		member, report := state.Members.Get(n.Name), state.Nodes.Get(n.Name)
		if running.Version == "" || member != nil && report != nil && member.Restart.Equal(report.Started) {
			u.w.away.prolong(n, reportTime+u.w.delays[n])
		}
		if installed.IsBroken {
			broken++
		}
	}
	if broken > 1 {
		u.w.failf("a release that does not start is installed on %d nodes", broken)
	}
}

// repair waits for the work in progress, and upgrades nodes that run the older version.
func (u *upgrades) repair() {
	w := u.w
	w.insist("the upgrade and the rolling restart end", func() bool { return !u.isRunning.Load() && !w.State().Restart.IsUnderWay() })
	w.insist("no node has the older version", func() bool {
		return !slices.ContainsFunc(w.CurrentNodes(), func(n *agenttest.Node) bool {
			installed, running := n.Binaries()
			return installed == olderBinary || running == olderBinary
		}) || u.run(w.Context(), nextBinary, nil)
	})
}

type noDisplay struct{}

func (noDisplay) Set(_, _ string)    {}
func (noDisplay) Done(_, _ string)   {}
func (noDisplay) Failed(_, _ string) {}

// machine replaces a node's files and systemd for the installer. It implements upgrade.Machine.
type machine struct {
	u *upgrades
	staging
}

func (m machine) Report(ctx context.Context) (upgrade.Report, error) {
	installed, _ := m.node.Binaries()
	r := upgrade.Report{Version: m.release.Version, Installed: installed == m.release}
	r.Running = r.Installed && m.RunsInstalled(ctx)
	m.u.w.locked(func() { _, r.Unfinished = m.u.previous[m.staging] })
	return r, nil
}

func (m machine) Swap() error {
	if installed, _ := m.node.Binaries(); installed != m.release {
		m.u.w.locked(func() { m.u.previous[m.staging] = installed })
		m.node.Install(m.release)
	}
	return nil
}

func (m machine) Restore() error {
	m.u.w.locked(func() { m.node.Install(m.u.previous[m.staging]) })
	return nil
}

func (m machine) DiscardPrevious() error {
	m.u.w.locked(func() { delete(m.u.previous, m.staging) })
	return nil
}

func (m machine) RunsInstalled(context.Context) bool {
	installed, running := m.node.Binaries()
	return installed == running
}

func (m machine) Restart(ctx context.Context, agent *pb.Node) error {
	if agent == nil {
		m.node.TryRestart()
		return nil
	}
	return callAgent(ctx, m.node, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewNodeServiceClient(conn).RestartAgent(ctx, &pb.RestartAgentRequest{Name: agent.GetName(), StartTime: agent.GetStartTime()})
		return err
	})
}

func (m machine) Observe(ctx context.Context) (v upgrade.View, err error) {
	err = callAgent(ctx, m.node, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		if v.Store, err = pb.NewStoreServiceClient(conn).GetStore(ctx, &pb.GetStoreRequest{}); err != nil {
			return err
		}
		list, err := pb.NewNodeServiceClient(conn).ListNodes(ctx, &pb.ListNodesRequest{})
		v.Nodes = list.GetNodes()
		return err
	})
	return v, err
}

func (machine) Check(context.Context) error          { return nil }
func (machine) Finish(context.Context) (bool, error) { return false, nil }
func (m machine) CleanUp() error                     { return m.DiscardPrevious() }
