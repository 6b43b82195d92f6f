package launch

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/install/directives"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory/secret"
)

const (
	defaultName  = "doproxy"
	defaultSize  = "s-1vcpu-1gb"
	defaultImage = provision.DefaultImage
	tokenName    = "DIGITALOCEAN_ACCESS_TOKEN"
)

// request is how the command was called.
type request struct {
	file, backup, recoveryKey      string
	name, region, size, image, vpc string
	store                          string
	nodes                          int
	adminFrom, sshKeys             []string
	tokenFile, program, project    string
	isDryRun, isUndo, isAgreed     bool
	isDefaultFile                  bool // file was not named
	deletesPools, allowsOAuth      bool
	dropsDirectives                bool
}

// Command is `doproxy launch`.
func Command(opts cli.Options) *cobra.Command { return newCommand(opts, usualTiming) }

func newCommand(opts cli.Options, times timing) *cobra.Command {
	q := &request{}
	cmd := &cobra.Command{
		Use: "launch [FILE]", GroupID: cli.GroupCluster,
		Short: "Create a cluster of load balancers on DigitalOcean",
		Long: `Create a highly available cluster on DigitalOcean: droplets with HAProxy and doproxy, a
firewall, a reserved IP that fails over between them, and a context on this machine. The
plan and its price are shown first. FILE is a doproxy.yml with pools, limits and ingress.
For a new cluster, it defaults to pools.yml if you confirm the plan in a terminal.

The DigitalOcean token comes from DIGITALOCEAN_ACCESS_TOKEN, --token-file or a prompt.

The command is idempotent: after an interrupt or error, run it again to resume. The cluster
replaces a lost load balancer automatically. Run the command again to recover the store if
most of them are lost, or to change --nodes, --size or --image. If all are lost, add --backup.
Until the first launch has finished, each run also applies FILE to its pools that never served.
To delete the cluster, run doproxy cluster delete NAME.

With --store etcd, each load balancer also runs an etcd member. The choice of store is final.`,
		Example: "  doproxy launch --region nyc3\n  doproxy launch --region fra1 --name shop --nodes 5 shop.yml\n" +
			"  doproxy launch --region nyc3 --dry-run",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				q.file = args[0]
			}
			return run(cmd, opts, times, q)
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.name, "name", defaultName, "`NAME` of the cluster, used for its droplets, firewall and context")
	f.StringVar(&q.region, "region", "", "`REGION`, such as fra1 (default: that of FILE's pools, or "+config.DefaultRegion+" for containers)")
	f.StringVar(&q.size, "size", "", "`SIZE` of the load balancers (default "+defaultSize+")")
	f.StringVar(&q.image, "image", "", "Debian or Ubuntu `IMAGE` for the load balancers (default "+defaultImage+
		", or the newest Debian if DigitalOcean has withdrawn that)")
	f.StringVar(&q.store, "store", "", "`STORE` of a new cluster: raft (built in) or etcd (default: that of FILE, or raft)")
	f.StringVar(&q.vpc, "vpc", "", "`VPC` ID (default: the VPC of FILE's pools, then the region's default)")
	f.StringVar(&q.project, "project", "", "name or ID of the DigitalOcean `PROJECT` for the cluster's droplets and reserved IP")
	f.IntVar(&q.nodes, "nodes", 0, "number of load balancers: 3 or 5 for high availability, 1 for a trial (default: the current number, or "+
		"3 for a new cluster)")
	f.StringSliceVar(&q.adminFrom, "admin-from", nil, "`NETWORK` allowed to reach SSH and the API, such as 198.51.100.0/24 (default all); "+
		"repeatable")
	f.StringSliceVar(&q.sshKeys, "ssh-key", nil, "ID or fingerprint of an SSH `KEY` that is in the account and in your ssh-agent (default: "+
		"generate one for the cluster); repeatable")
	f.StringVar(&q.tokenFile, "token-file", "", "`FILE` with the DigitalOcean token (default $"+tokenName+")")
	f.BoolVar(&q.allowsOAuth, secret.AllowOAuthFlag, false, secret.AllowOAuthUsage)
	f.StringVar(&q.program, "program", "", "`FILE` with the doproxy binary for new load balancers (default: the cluster's, or this one)")
	f.StringVar(&q.backup, "backup", "", "backup `FILE` or bucket URL to restore if all load balancers are deleted or powered off")
	f.StringVar(&q.recoveryKey, "recovery-key", "", "`FILE` with the key of the backups in the bucket")
	f.BoolVar(&q.dropsDirectives, directives.Flag, false, directives.Usage)
	f.BoolVar(&q.isDryRun, "dry-run", false, "show the plan and its cost without changing anything")
	f.BoolVar(&q.isUndo, "undo", false, "same as doproxy cluster delete")
	f.BoolVar(&q.deletesPools, "delete-pools", false, "as in doproxy cluster delete")
	_, _ = f.MarkHidden("undo"), f.MarkHidden("delete-pools")
	f.BoolVarP(&q.isAgreed, "yes", "y", false, "skip the confirmation prompt")
	cli.AcceptFileFlag(cmd)
	return cmd
}

// DeleteCommand is `doproxy cluster delete`. NAME has no default, so that no flag or context can select the wrong cluster.
func DeleteCommand(opts cli.Options) *cobra.Command { return newDeleteCommand(opts, usualTiming) }

func newDeleteCommand(opts cli.Options, times timing) *cobra.Command {
	q := &request{isUndo: true}
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a launched cluster, with its reserved IP, DNS records and pools' droplets",
		Example: "  doproxy cluster delete " + defaultName + " --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			q.name = args[0]
			err := run(cmd, opts, times, q)
			if f, ok := errors.AsType[*cli.Failure](err); ok {
				f.Op = "cluster delete"
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.tokenFile, "token-file", "", "`FILE` with the DigitalOcean token (default $"+tokenName+")")
	f.BoolVar(&q.deletesPools, "delete-pools", false, "delete the pools' droplets even if their protection cannot be checked")
	command.DryRunFlag(cmd, &q.isDryRun, "list the resources")
	command.YesFlag(cmd, &q.isAgreed)
	return cmd
}

// run opens what a launch needs, and begins it.
func run(cmd *cobra.Command, opts cli.Options, times timing, q *request) error {
	if opts.Getenv == nil {
		opts.Getenv = os.Getenv
	}
	console, err := cli.NewConsole(cmd, opts)
	if err != nil {
		return err
	}
	if err := q.check(); err != nil {
		return err
	}
	path, err := console.Folder(q.name)
	if err != nil {
		return err
	}
	f, err := openFolder(path)
	if err != nil {
		return err
	}
	defer f.close()
	in := &invocation{cluster: q.name, folder: f, console: console, timing: times}
	c := clients{
		invocation: in, account: &resources{invocation: in}, local: &workstation{in, opts},
		ssh: &connector{invocation: in, dial: (&net.Dialer{Timeout: connectTime}).DialContext, agentSocket: opts.Getenv("SSH_AUTH_SOCK")},
	}
	if opts.Dial != nil {
		c.ssh.dial = provision.Dialer(opts.Dial)
	}
	defer func() {
		if c.ssh.agent != nil {
			c.ssh.agent.Close()
		}
	}()
	ctx, pl := cmd.Context(), &planner{clients: c, spec: &spec{}}
	if err := pl.prepare(ctx, q); err != nil {
		return err
	}
	if q.isUndo {
		return console.End((&undoer{c}).undo(ctx, q))
	}
	p, err := pl.confirmPlan(ctx, q)
	if err == nil && !q.isDryRun {
		err = (&launcher{clients: c, spec: pl.spec}).launch(ctx, p)
	}
	return console.End(err)
}

var namePattern = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$`)

func (q *request) check() error {
	if !namePattern.MatchString(q.name) || q.name == "local" {
		return misused(fmt.Sprintf("--name %q: use up to 30 characters (a-z, 0-9, inner hyphens), starting with a letter; local is reserved",
			q.name))
	}
	if !slices.Contains([]string{"", config.StoreRaft, config.StoreEtcd}, q.store) {
		return misused(fmt.Sprintf("--store %q: must be raft or etcd", q.store))
	}
	if q.nodes < 0 || q.nodes > maxNodes {
		return misused(fmt.Sprintf("--nodes %d: must be 1 to %d", q.nodes, maxNodes))
	}
	if strings.ContainsAny(q.image, "/:@") && !q.isUndo { // no slug or ID has these
		return refused(fmt.Sprintf("--image %q is a container image, but this flag sets the load balancers' operating system", q.image),
			"run `doproxy init --image "+q.image+"`, and then launch "+config.DefaultPoolFile+" without --image")
	}
	if q.backup != "" && q.isUndo {
		return misused("--backup cannot be combined with --undo", "to recover the cluster, omit --undo")
	}
	if q.deletesPools && !q.isUndo {
		return misused("--delete-pools requires --undo", "omit the flag")
	}
	for i, text := range q.adminFrom {
		network, err := netip.ParsePrefix(text)
		if address, isAddress := netip.ParseAddr(text); isAddress == nil {
			network, err = netip.PrefixFrom(address, address.BitLen()), nil
		}
		if err != nil {
			return misused(fmt.Sprintf("--admin-from %q: must be an IP address or a CIDR range, such as 198.51.100.0/24", text))
		}
		q.adminFrom[i] = network.Masked().String()
	}
	return nil
}
