package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory/raft"
	"github.com/doproxy/doproxy/inventory/secret"
)

// RecoverCommand is `doproxy cluster recover`.
func RecoverCommand() *cobra.Command {
	var file string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover --config FILE",
		Short: "Recover from quorum loss, with this node as the only member",
		Long: `Recover the integrated store after a majority of its members is permanently lost, making
this node the only member. The command edits local files: stop the agent first.

Without --yes, it only shows this node's state. Run it on every surviving node, and
recover the one with the highest term or, for equal terms, the highest index. Changes
that only the lost members had are lost. A node without a log cannot be recovered.

Then start the agent. The other nodes are rejected if they return with their old data,
and must rejoin with a token. For a cluster created with doproxy launch, run launch
again instead: it does all of this.`,
		//nolint:dupword // two commands
		Example: `  systemctl stop doproxy
  doproxy cluster recover --config /etc/doproxy/doproxy.yml
  doproxy cluster recover --config /etc/doproxy/doproxy.yml --yes
  systemctl start doproxy`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cli.CheckOutput(cmd); err != nil {
				return err
			}
			cfg, err := config.Load(file, os.LookupEnv)
			if err != nil {
				return &cli.Failure{Err: err, Exit: cli.ExitUsage}
			}
			if name := cfg.LaunchedEtcd(); name != "" {
				return &cli.Failure{Op: "cluster recover", Err: errors.New("this cluster's store is etcd"), Exit: cli.ExitRefused,
					Fix: []string{"power off or delete the lost load balancers, and run " + launchedetcd.Command(name)}}
			}
			if cfg.Raft == nil {
				return fmt.Errorf("%s has no raft block: this node does not use the integrated store", cfg.File)
			}
			if err := stopped(cmd.Context(), cfg); err != nil {
				return err
			}
			defer func() { err = cmp.Or(err, restoreOwners(cfg.StateDir, "")) }()
			logger := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(),
				&slog.HandlerOptions{Level: slog.LevelError, ReplaceAttr: secret.HideAttr}))
			has, err := raft.Inspect(RaftDir(cfg), logger)
			if err != nil {
				return err
			}
			r := cli.Recovery{Dir: RaftDir(cfg), Cluster: has.Cluster, ID: has.ID, Term: has.Term, Index: has.Index, Others: has.Others}
			switch {
			case yes && r.Index == 0:
				return &cli.Failure{Op: "cluster recover", Err: fmt.Errorf("%s has no log to recover from; nothing was changed", r.Dir),
					Exit: cli.ExitRefused, Fix: []string{"recover a node that has one", r.JoinAnew()}}
			case yes && len(r.Others) > 0:
				if _, err := raft.Recover(RaftDir(cfg), cfg.Raft.Address, logger); err != nil {
					return err
				}
				r.Changed = true
			}
			return cli.ShowRecovery(cmd, r)
		},
	}
	cmd.Flags().StringVar(&file, "config", "/etc/doproxy/doproxy.yml", "the agent's configuration file")
	cmd.Flags().BoolVar(&yes, "yes", false, "perform the recovery")
	return cmd
}

// stopped fails if this node's agent runs.
func stopped(ctx context.Context, cfg *config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "unix", cfg.API.Socket)
	if err != nil {
		return nil
	}
	_ = conn.Close()
	return &cli.Failure{
		Op: "cluster recover", Exit: cli.ExitRefused,
		Err: fmt.Errorf("this node's agent is running (%s): stop it first; nothing was changed", cfg.API.Socket),
	}
}
