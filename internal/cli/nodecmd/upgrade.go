package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/timing"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	// upgradePoll is the interval between upgrade attempts.
	upgradePoll = 2 * time.Second
	// UpgradeFile tells the agent what blocks its upgrade. It is in the runtime directory of the unit that runs `node upgrade`.
	UpgradeFile = "/run/doproxy-upgrade/waits"
)

// nodeUpgradeCommand is run in the background by the Debian package after an upgrade.
func nodeUpgradeCommand(c *session.CLI) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "upgrade", Hidden: true, Short: "Restart the local agent when it is safe, if it runs a different binary",
		Long: `Restart the agent behind the Unix socket unless it already runs this binary. The command
waits while another node is down, so that two agents never restart together, and while
the agent is unreachable or not in a cluster. It exits when the node is back.`,
	}
	cmd.Flags().StringVar(&file, "config", "/etc/doproxy/doproxy.yml", "agent configuration to validate with this binary first")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		u := upgrade{s: s, config: file}
		return u.run()
	})
	return cmd
}

// upgrade restarts the local agent with the installed binary.
type upgrade struct {
	s       *session.Session
	config  string
	blocker string // the last reason reported
}

func (u *upgrade) run() error {
	for {
		isCurrent, err := u.isCurrent()
		if isCurrent {
			_, err = fmt.Fprintln(u.s.Out, "The agent runs the installed version.")
			return err
		}
		if err == nil {
			err = u.restart()
		}
		if u.s.Ctx.Err() != nil {
			return context.Cause(u.s.Ctx)
		}
		if err == nil {
			continue
		}
		u.reportBlocker(err)
		if timing.Sleep(u.s.Ctx, upgradePoll) != nil {
			return context.Cause(u.s.Ctx)
		}
	}
}

// reportBlocker prints what blocks the upgrade and publishes it for `doproxy status`.
func (u *upgrade) reportBlocker(reason error) {
	waits, _, _ := strings.Cut(output.Sanitize(reason.Error()), "\n")
	if waits == u.blocker {
		return
	}
	u.blocker = waits
	u.s.Noticef("the agent is waiting to restart with the installed version: %s", waits)
	if folder := os.Getenv("RUNTIME_DIRECTORY"); folder != "" { // created by systemd
		if err := renameio.WriteFile(filepath.Join(folder, filepath.Base(UpgradeFile)), []byte(waits+"\n"), 0o644); err != nil {
			u.s.Warnf("cannot report this in `doproxy status`: %v", err)
		}
	}
}

// restart restarts the agent, or returns what prevents that.
func (u *upgrade) restart() error {
	own, err := u.upgradable()
	if err != nil {
		return err
	}
	if err := u.checkConfig(); err != nil {
		return err
	}
	// Reserve this node's turn, then check again: the cluster may have changed.
	req := &doproxyv1.RestartAgentRequest{Name: own.GetName(), StartTime: own.GetStartTime(), ReserveOnly: true}
	_, err = u.s.RestartAgent(u.s.Ctx, req)
	if client.ReasonOf(err) == api.ReasonRestartUnderWay {
		return fmt.Errorf("%s is restarting", (&clierr.Failure{Err: err}).Metadata()["node"])
	}
	if err != nil {
		return err
	}
	if _, err = u.upgradable(); err != nil {
		return err
	}
	return restartAgent(u.s, own.GetName(), defaultRestartTimeout)
}

// upgradable returns the local node if its agent can restart now.
func (u *upgrade) upgradable() (*doproxyv1.Node, error) {
	store, err := u.s.GetStore(u.s.Ctx, &doproxyv1.GetStoreRequest{})
	if err != nil {
		return nil, err
	}
	nodes, err := u.s.Nodes()
	if err != nil {
		return nil, err
	}
	return chooseUpgrade(store, nodes)
}

// chooseUpgrade returns the connected node if all other nodes are healthy. An unresponsive node may have failed on the same version.
func chooseUpgrade(store *doproxyv1.Store, nodes []*doproxyv1.Node) (own *doproxyv1.Node, err error) {
	for _, n := range nodes {
		if n.GetName() == store.GetNode() {
			own = n
		} else if n.GetSilentTime() != nil {
			return nil, fmt.Errorf("the agent on %s is unresponsive: start it, or remove the node as `doproxy status` says",
				output.NodeID(n.GetName()))
		}
	}
	if own == nil {
		return nil, errors.New("this node has not registered with the cluster yet")
	}
	if store.GetType() != "raft" {
		return own, nil
	}
	if store.GetMembership() == nil {
		return nil, errors.New("the store has no leader")
	}
	for _, m := range store.GetMembership().GetMembers() {
		if m.GetNode() != own.GetName() && !m.GetHealthy() {
			return nil, fmt.Errorf("the store member on %s has not caught up", output.NodeID(m.GetNode()))
		}
	}
	return own, nil
}

// checkConfig validates the configuration with this binary, because an agent that rejects it would not start.
func (u *upgrade) checkConfig() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(u.s.Ctx, self, "agent", "--check", "--config", u.config).CombinedOutput()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.ExitCode() == clierr.ExitUsage {
		return fmt.Errorf("the installed version rejects %s: %s", u.config, strings.TrimSpace(string(out)))
	}
	return nil
}

// isCurrent reports whether the agent runs the same binary as this process.
func (u *upgrade) isCurrent() (bool, error) {
	socket, isLocal := strings.CutPrefix(strings.Join(u.s.Via.Addresses(), ","), "unix://")
	if !isLocal || strings.Contains(socket, ",") {
		return false, clierr.Usagef("--server must be the agent's Unix socket")
	}
	conn, err := u.s.Options.Dial(u.s.Ctx, "unix", socket)
	if err != nil {
		return false, fmt.Errorf("the agent is not responding: %w", err)
	}
	defer conn.Close()
	pid, err := peerPID(conn)
	if err != nil {
		return false, err
	}
	agent, err := os.Stat(fmt.Sprintf("/proc/%d/exe", pid)) // works even if the binary was deleted
	if err != nil {
		return false, err
	}
	own, err := os.Stat("/proc/self/exe")
	return err == nil && os.SameFile(agent, own), err
}
