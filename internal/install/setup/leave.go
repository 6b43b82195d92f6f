package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// leaving takes this machine out of its cluster.
type leaving struct {
	cmd        *cobra.Command
	opts       cli.Options
	yes, force bool

	console *cli.Console
	cfg     *config.Config
}

func newLeaving(cmd *cobra.Command, opts cli.Options, yes, force bool) *leaving {
	return &leaving{cmd: cmd, opts: opts, yes: yes, force: force}
}

func (l *leaving) run(ctx context.Context) (err error) {
	const op = "leave"
	if l.console, err = cli.NewConsole(l.cmd, l.opts); err != nil {
		return err
	}
	defer func() { err = l.console.End(err) }()
	if err := checkSystem(op); err != nil {
		return err
	}
	if !exists(configFile) && !exists(dropIn) {
		l.console.Printf("This machine is not a doproxy load balancer.\n")
		return nil
	}
	if l.cfg, err = config.Load(configFile, os.LookupEnv); err != nil && !errors.Is(err, fs.ErrNotExist) && !l.force {
		return &cli.Failure{Op: op, Err: err, Exit: cli.ExitUsage, Fix: []string{"fix it, or use --force to leave anyway"}}
	}
	others, err := l.look(ctx)
	if err != nil {
		return err
	}
	if err := l.checkReturn(); err != nil {
		return err
	}
	if !l.yes {
		l.console.Noticef("switching HAProxy back to %s", haproxyConfig)
		if err := l.console.Agree(op, "Remove this machine from its cluster?", "add --yes"); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context, bool) error{l.leaveCluster, l.stopAgent, l.giveBackHAProxy, l.deleteKeys, l.removeFiles} {
		if err := step(ctx, others); err != nil {
			return err
		}
	}
	if l.cfg != nil && l.cfg.LaunchedEtcd() != "" {
		l.console.Warnf("this machine still runs an etcd member: %s", launchedetcd.ReplaceFix(l.cfg.LaunchedEtcd()))
	}
	if l.console.IsJSON() {
		return l.console.JSON(map[string]any{"left": true})
	}
	l.console.Printf("This machine is no longer a load balancer. HAProxy now uses %s.\n", haproxyConfig)
	return nil
}

// look finds out whether there are other nodes, and refuses to leave droplets behind that no node manages.
func (l *leaving) look(ctx context.Context) (others bool, err error) {
	if l.cfg == nil {
		return false, nil
	}
	status, err := readStatus(ctx, l.opts, l.cfg)
	if err != nil {
		if l.force || !isMember() {
			return false, nil
		}
		return false, &cli.Failure{Op: "leave", Err: fmt.Errorf("cannot get the cluster's status from the agent: %w", err),
			Fix: []string{"start it with `systemctl start doproxy`, or use --force"}}
	}
	droplets := 0
	for _, p := range status.GetPools() {
		droplets += int(p.GetServing() + p.GetStarting() + p.GetLeaving())
	}
	others = len(status.GetNodes()) > 1
	if !others && droplets > 0 && !l.force {
		return false, &cli.Failure{Op: "leave", Exit: cli.ExitRefused,
			Err: fmt.Errorf("this is the cluster's last load balancer: %d droplets would be left unmanaged and still billed", droplets),
			Fix: []string{"remove them first: `doproxy apply` their pools with `min: 0`, then `doproxy scale POOL=0`; or use --force"}}
	}
	return others, nil
}

// checkReturn rejects a return to a configuration of the script that has none of the droplets that HAProxy serves. It reads only files,
// because the agent may be down.
func (l *leaving) checkReturn() error {
	if !exists(dropIn) || !exists(agentConfig) {
		return nil
	}
	inventoryFile := ""
	if l.cfg != nil {
		inventoryFile = l.cfg.InventoryFile
	}
	if isFromScript, err := keepsScript(haproxyConfig, inventoryFile); err != nil || !isFromScript {
		return err
	}

	restored, err := os.ReadFile(haproxyConfig)
	if err != nil {
		return err
	}
	current, err := os.ReadFile(agentConfig)
	if err != nil {
		return err
	}
	served := haproxy.DropletIDs(current)
	isServed := func(id int64) bool { return slices.Contains(served, id) }
	if len(served) == 0 || slices.ContainsFunc(haproxy.DropletIDs(restored), isServed) {
		return nil
	}
	return &cli.Failure{Op: "leave", Exit: cli.ExitRefused,
		Err: fmt.Errorf("%s is from the DOProxy script, and has none of the droplets that HAProxy serves now", haproxyConfig),
		Fix: []string{
			"to keep the site serving, follow `doproxy help docs/migrating.md#return-to-the-script`",
			"if this machine no longer needs to serve it, remove the server lines from that file, and run this command again",
		}}
}

// readStatus returns what this node's agent says of the cluster.
func readStatus(ctx context.Context, opts cli.Options, cfg *config.Config) (*pb.GetStatusResponse, error) {
	data, err := cli.Call(ctx, opts, "status", ownServer(cfg))
	if err != nil {
		return nil, err
	}
	status := new(pb.GetStatusResponse)
	return status, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, status)
}

// leaveCluster gives this node's addresses to others, and has the store go on without it.
func (l *leaving) leaveCluster(ctx context.Context, others bool) error {
	if !others || l.cfg == nil {
		return nil
	}
	out, errs := l.cmd.ErrOrStderr(), l.cmd.ErrOrStderr()
	if l.cfg.Store == config.StoreRaft && !l.force { // what is refused is refused before clients are sent elsewhere
		if err := doproxy(ctx, l.cfg, nil, io.Discard, errs, "cluster", "remove", l.cfg.Node, "--dry-run"); err != nil {
			return err
		}
	}
	err := doproxy(ctx, l.cfg, nil, out, errs, "node", "drain", l.cfg.Node, "--leave", "--reason", "doproxy leave")
	if err != nil && !l.force {
		return err
	}
	if l.cfg.Store != config.StoreRaft {
		return nil
	}
	args := []string{"cluster", "remove", l.cfg.Node, "--yes"}
	if l.force {
		args = append(args, "--force")
	}
	if err := doproxy(ctx, l.cfg, nil, out, errs, args...); err != nil && !l.force {
		return err
	}
	return nil
}

func (l *leaving) stopAgent(ctx context.Context, _ bool) error {
	if !exists(filepath.Join(packageUnits, "doproxy.service")) && !exists(filepath.Join(ownUnits, "doproxy.service")) {
		return nil
	}
	return run(ctx, "systemctl", "disable", "--quiet", "--now", "doproxy.service", "doproxy-check.socket")
}

// deleteKeys ends a cluster on the user's own etcd with its last node. Otherwise the next setup would revive it, with droplets that may be
// long gone. etcd's records decide which node is the last, because the agent may have been down.
func (l *leaving) deleteKeys(ctx context.Context, hasOthers bool) error {
	if l.cfg == nil || l.cfg.Store != config.StoreEtcd || l.cfg.LaunchedEtcd() != "" {
		return nil
	}
	command := "`etcdctl del --prefix " + shellWord(inventory.KeysOf(l.cfg.Cluster).Prefix()) + "`"

	others, err := agent.DeleteClusterKeys(ctx, l.cfg)
	switch {
	case err == nil && len(others) == 0:
		l.console.Noticef("deleted the cluster's keys from etcd")
	case hasOthers: // the cluster continues
	case err != nil:
		l.console.Warnf("the cluster's keys are still in etcd (%v): if this was its last load balancer, run %s", err, command)
	default:
		l.console.Warnf("the cluster's keys stay in etcd for %s: if no load balancer is left, run %s", strings.Join(others, ", "), command)
	}
	return nil
}

// removeFiles deletes what setup wrote, and what the agent kept. The audit trail stays.
func (l *leaving) removeFiles(ctx context.Context, _ bool) error {
	state := "/var/lib/doproxy"
	if l.cfg != nil {
		state = l.cfg.StateDir
		if err := os.RemoveAll(agent.RaftDir(l.cfg)); err != nil {
			return err
		}
	}
	saved, err := filepath.Glob(filepath.Join(state, "inventory.json*"))
	if err != nil {
		return err
	}
	if err := remove(append(saved, agent.RotatedTokenPath(state), tokenFile, foundingFile, configFile)...); err != nil {
		return err
	}
	if err := removeImport(configFile); err != nil {
		return err
	}
	for _, name := range deploy.Units() {
		unit := filepath.Join(ownUnits, name)
		if data, err := os.ReadFile(unit); err == nil && bytes.HasPrefix(data, []byte(deploy.SetupMark)) {
			if err := remove(unit); err != nil {
				return err
			}
		}
	}
	const routes = "doproxy-reserved-ipv6.service"
	if exists(filepath.Join(ownUnits, routes)) {
		if err := run(ctx, "systemctl", "disable", "--quiet", "--now", routes); err != nil {
			return err
		}
		if err := remove(filepath.Join(ownUnits, routes)); err != nil {
			return err
		}
	}
	if err := remove("/etc/sysctl.d/90-doproxy.conf", needrestartFile); err != nil {
		return err
	}
	return run(ctx, "systemctl", "daemon-reload")
}
