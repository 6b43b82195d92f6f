package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
)

// Command is `doproxy agent`.
func Command(version string) *cobra.Command {
	var file, level string
	var check bool
	cmd := &cobra.Command{
		Use:   "agent --config FILE",
		Short: "Run this load balancer's agent",
		Long: `Run this load balancer's agent. It keeps the local HAProxy in sync with the inventory,
serves the API and, while it is the leader, manages the droplets.

Stopping the agent does not stop HAProxy.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.CheckOutput(cmd); err != nil {
				return err
			}
			var l slog.Level
			if err := l.UnmarshalText([]byte(level)); err != nil {
				return fmt.Errorf("--log-level %q: use debug, info, warn or error", level)
			}
			var notAsService error
			if check {
				isDone, err := checkAsService(cmd.Context(), file)
				if isDone {
					return err
				}
				notAsService = err
			}
			cfg, err := config.Load(file, os.LookupEnv)
			if err != nil {
				return &cli.Failure{Err: err, Exit: cli.ExitUsage, Fix: accessFix(file)}
			}
			if check {
				c := checker{Check: cli.Check{File: cfg.File}, cfg: cfg, version: version}
				if notAsService != nil {
					c.Uncheckedf("whether the doproxy.service user can read all configured files: %v", notAsService)
				}
				c.run(cmd.Context())
				return cli.ShowCheck(cmd, c.Check)
			}
			if os.Getenv("GOMAXPROCS") == "" {
				limitCores()
			}
			logger := newLogger(os.Stderr, l, cfg.Node)
			if err := relaxTimers(); err != nil {
				logger.Debug("cannot set the timer slack", "error", err)
			}
			defer func() { // root may run the agent by hand on the service's files
				if err := errors.Join(restoreOwners(cfg.StateDir, ""), restoreOwners(filepath.Split(cfg.HAProxy.ConfigFile))); err != nil {
					logger.Error("files owned by root may prevent the service from starting", "error", err)
				}
			}()
			o, err := Open(cmd.Context(), cfg, version, logger)
			if err != nil && !errors.Is(err, syscall.EADDRINUSE) { // the agent before may be ending
				return &cli.Failure{Err: err, Exit: cli.ExitUsage}
			} else if err != nil {
				return err
			}
			defer o.Close()
			if err := Run(cmd.Context(), *o); errors.Is(err, ErrRestart) {
				return &cli.Failure{Err: err, Exit: cli.ExitRestart}
			} else if err != nil {
				return err
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&file, "config", "/etc/doproxy/doproxy.yml", "configuration file")
	cmd.Flags().StringVar(&level, "log-level", "info", "debug, info, warn or error")
	cmd.Flags().BoolVar(&check, "check", false, "validate the configuration and exit")
	return cmd
}

// accessFix says how the agent's user comes to read its configuration, if it may not.
func accessFix(file string) []string {
	if f, err := os.Open(file); err == nil {
		f.Close()
	} else if errors.Is(err, fs.ErrPermission) {
		return []string{"run doproxy-node-setup as root to give the doproxy user read access to /etc/doproxy"}
	}
	return nil
}
