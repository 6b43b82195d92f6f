// Package upgradecmd has the commands that replace the program and the DigitalOcean token on all nodes.
package upgradecmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/install/upgrade"
	"github.com/doproxy/doproxy/internal/remote/openssh"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// upgradeRun holds the flags and state of `doproxy upgrade`.
type upgradeRun struct {
	remote   upgrade.Remote
	rollout  upgrade.Rollout
	sum, via string
}

// Add adds the commands to root, which must already have `cluster` and `node`.
func Add(c *session.CLI, root *cobra.Command) {
	for _, group := range root.Commands() {
		switch group.Name() {
		case "cluster":
			group.AddCommand(rotateTokenCommand(c))
		case "node":
			group.AddCommand(installCommand())
		}
	}
	root.AddCommand(upgradeCommand(c))
}

func upgradeCommand(c *session.CLI) *cobra.Command {
	var u upgradeRun
	cmd := &cobra.Command{
		Use: "upgrade [FILE]", GroupID: command.GroupCluster,
		Short: "Install a new version on all nodes, one at a time",
		Long: `Install a version on all nodes, without downtime. FILE is a release's .deb or .tar.gz,
or a Linux binary. The default is this version. A downgrade needs FILE, and is rejected
if that version lacks a feature in use.

The file is uploaded over SSH and checked on every node first. The command names each
changed default that affects the cluster, and stops if one would lock an admin out, or
remove the headers of a proxy that is not in ingress.trusted_proxies.
Agents then restart one at a time, the leader last. If a node does not become healthy, all
nodes are rolled back. Run the command again to resume after an interruption.`,
		Example: "  doproxy upgrade\n  doproxy upgrade doproxy_1.2.0_amd64.deb --dry-run\n  doproxy upgrade --via root@lb-1",
	}
	f := cmd.Flags()
	f.BoolVar(&u.rollout.DryRun, "dry-run", false, "upload and check the file, and list the changed defaults, without installing it")
	f.StringSliceVar(&u.rollout.Only, "node", nil, "upgrade only this `NODE`; repeatable")
	f.StringVar(&u.sum, "sha256", "", "expected `CHECKSUM` of the file (default: its entry in SHA256SUMS, if that is next to it)")
	f.StringVar(&u.via, "via", "", "list the nodes over SSH on this `HOST`, if the API is not reachable")
	f.StringVar(&u.remote.Login.User, "ssh-user", "root", "`USER` to log in as; needs passwordless sudo unless it is root")
	f.StringVar(&u.remote.Login.Identity, "ssh-identity", "", "private key `FILE` (default: the key from launch, or else ssh's own)")
	f.StringToStringVar(&u.remote.Login.Hosts, "ssh-host", nil, "`NODE=HOST` to connect to instead of the node's public address; repeatable")
	installerFlags(cmd, &u.remote.Options)
	_ = cmd.RegisterFlagCompletionFunc("node", command.CompleteNodes(c, 0, false))
	cmd.RunE = c.Run(u.run)
	return cmd
}

func installerFlags(cmd *cobra.Command, o *upgrade.Options) {
	o.Timeout, o.MinHealthy = 2*time.Minute, 10*time.Second
	command.DurationFlag(cmd.Flags(), &o.Timeout, "node-timeout", "time limit for a node to become healthy")
	command.DurationFlag(cmd.Flags(), &o.MinHealthy, "min-healthy", "how long a node must stay healthy before the next one restarts")
	cmd.Flags().BoolVar(&o.Force, "force", false, "restart agents even while nodes are unhealthy, which can interrupt the store's quorum")
	cmd.Flags().BoolVar(&o.StripsProxyHeaders, "strip-proxy-headers", false,
		"accept that proxy headers are removed, although most requests come from Cloudflare or private addresses")
}

func (u *upgradeRun) run(s *session.Session, args []string) error {
	if o := u.remote.Options; o.Timeout <= 0 || o.MinHealthy <= 0 {
		return clierr.Usagef("--node-timeout (%v) and --min-healthy (%v) must be more than 0s", o.Timeout, o.MinHealthy)
	}
	var err error
	if len(args) > 0 {
		u.rollout.MayDowngrade = true
		u.remote.Release, err = upgrade.Load(args[0], u.sum)
	} else {
		err = u.remote.UseOwnVersion(u.sum)
	}
	if err != nil {
		return clierr.New(clierr.ExitUsage, err, "download the release's .deb or .tar.gz for the nodes' architecture, and pass it as FILE")
	}
	u.rollout.Options, u.rollout.RunStep, u.rollout.Status = u.remote.Options, u.remote.Run, u.statusOverSSH
	title := "Upgrading the nodes"
	if u.via == "" {
		if err := s.ConfirmContext(); err != nil {
			return err
		}
		if name := s.Via.Context; name != "" {
			title += " of " + name
			u.remote.Login.Folder = filepath.Join(filepath.Dir(s.ClientOptions().ContextPath()), "clusters", name)
		}
		u.rollout.Status = func(context.Context) (*pb.GetStatusResponse, error) { return s.Status(1) }
	}
	steps := progress.NewSteps(s, title)
	u.rollout.Display = steps
	changedDefaults := []string{}
	u.rollout.Announce = func(change string) {
		changedDefaults = append(changedDefaults, change)
		steps.ShowNotice("changed default: " + change)
	}
	targets, err := u.rollout.Run(s.Ctx)
	steps.Close()
	if err != nil {
		return explain(s, err)
	}
	var text strings.Builder
	for _, t := range targets {
		line := "already runs " + t.To
		if t.Changed && u.rollout.DryRun {
			line = "would be upgraded from " + t.From + " to " + t.To
		} else if t.Changed {
			line = "now runs " + t.To
		}
		fmt.Fprintln(&text, output.Sanitize(t.Name+" "+line))
	}
	return s.Show(map[string]any{"nodes": targets, "dry_run": u.rollout.DryRun, "changed_defaults": changedDefaults}, text.String())
}

func (u *upgradeRun) statusOverSSH(ctx context.Context) (*pb.GetStatusResponse, error) {
	// status exits with an error for some problems that it reports, so only its output counts.
	out, err := u.remote.AsRoot(ctx, openssh.Host{Destination: u.via}, nil, func(string) {},
		"sh", "-c", "doproxy status --context local --output json || true")
	if err != nil {
		return nil, err
	}
	var status pb.GetStatusResponse
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(out, &status); err != nil {
		return nil, fmt.Errorf("`doproxy status` fails on %s: pass another node with --via", u.via)
	}
	return &status, nil
}

// explain adds an exit code and fixes to a failed upgrade.
func explain(s *session.Session, err error) error {
	switch {
	case s.Ctx.Err() != nil:
		return s.Fail(context.Cause(s.Ctx), "the current node completes its restart or rolls back; run the command again to resume")
	case errors.Is(err, upgrade.ErrSSH):
		return clierr.New(clierr.ExitUnavailable, err,
			"check the firewall and the node's host key, or pass --ssh-identity, --ssh-user or --ssh-host; then run the command again")
	case errors.Is(err, upgrade.ErrDowngrade):
		return clierr.New(clierr.ExitRefused, err, "update doproxy on this machine; to downgrade, name the release: `doproxy upgrade FILE`")
	case errors.Is(err, upgrade.ErrUnhealthy):
		return clierr.New(clierr.ExitRefused, err, "repair or remove the node first; if this version is the repair, add --force")
	}
	return s.Fail(err, "see `doproxy help docs/upgrading.md#if-an-upgrade-fails`")
}
