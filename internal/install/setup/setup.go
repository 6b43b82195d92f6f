package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/agent"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory/raft"
)

const op = "setup"

// setup makes this machine a load balancer.
type setup struct {
	options
	cmd  *cobra.Command
	opts cli.Options

	console *cli.Console
	steps   *cli.Steps
	place   string // this machine's name, in the display

	// What the node is configured with: file is nil if the one in place stays, and binds are where HAProxy is to take clients by it.
	file      []byte
	binds     []string
	cloud     string // URL of DigitalOcean's API; empty for the default
	metadata  string // URL of the metadata service; empty for the script's default
	token     string // DigitalOcean's; empty if the one in place stays
	joinToken string
	// document is what a new cluster gets: a file of `doproxy apply`, or empty.
	document string
	// imported is what a new cluster takes over from the script of 2015, or nil.
	imported *config.ScriptImport
	// keepsScript reports that HAProxy has the script's configuration, which serves until the cluster can replace it.
	keepsScript bool
	// timeouts carry over from the script. They are zero if there is none.
	timeouts haproxy.Timeouts
}

func newSetup(cmd *cobra.Command, opts cli.Options, o options) *setup {
	return &setup{options: o, cmd: cmd, opts: opts}
}

func (s *setup) run(ctx context.Context) (err error) {
	if s.console, err = cli.NewConsole(s.cmd, s.opts); err != nil {
		return err
	}
	defer func() { err = s.console.End(err) }()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	// The agent's user must reach the program and the directories that are created here. Secrets get their modes explicitly.
	defer syscall.Umask(syscall.Umask(0o022))
	host, _ := os.Hostname()
	s.place = cmp.Or(s.node, host)
	s.steps = s.console.Steps("Setting up this machine")
	for _, step := range []struct {
		doing string
		do    func(context.Context) error
	}{
		{"installing", s.install},
		{"writing its configuration", s.configure},
		{"starting HAProxy with sockets for the agent", s.startHAProxy},
		{"starting the agent", s.startAgent},
	} {
		s.steps.Set(s.place, step.doing)
		if err := step.do(ctx); err != nil {
			return s.failed(step.doing, err)
		}
	}
	s.steps.Done(s.place, "the agent is running")
	s.steps.Close()
	return s.enter(ctx)
}

// failed ends the display, and says what was being done.
func (s *setup) failed(doing string, err error) error {
	s.steps.Failed(s.place, doing)
	s.steps.Close()
	if f := (*cli.Failure)(nil); errors.As(err, &f) {
		return err
	}
	command := "doproxy " + strings.Join(lists.Map(os.Args[1:], shellWord), " ")
	return &cli.Failure{Op: op + ": " + doing, Err: err, Fix: []string{"fix the problem, then run `" + command + "` again to resume"}}
}

func refuse(fix, format string, args ...any) error {
	return &cli.Failure{Op: op, Err: fmt.Errorf(format, args...), Exit: cli.ExitRefused, Fix: []string{fix}}
}

// checkSystem refuses what is no machine for this.
func checkSystem(op string) error {
	if os.Geteuid() != 0 {
		return &cli.Failure{Op: op, Err: errors.New("this command changes the machine and needs root"), Exit: cli.ExitDenied,
			Fix: []string{"run `sudo doproxy " + op + "`"}}
	}
	if !exists("/run/systemd/system") {
		return &cli.Failure{Op: op, Err: errors.New("this machine has no systemd"), Exit: cli.ExitRefused,
			Fix: []string{"use Debian 12 or later, or Ubuntu 24.04 or later"}}
	}
	return nil
}

// prepare reads everything, asks for what is missing, and changes nothing.
func (s *setup) prepare(ctx context.Context) error {
	if err := checkSystem(op); err != nil {
		return err
	}
	if s.join && (s.options.file != "" || s.api || s.tokenFile != "" || s.force || s.noCloud) {
		return &cli.Failure{Op: op, Exit: cli.ExitUsage,
			Err: errors.New("--join uses the cluster's settings: omit FILE, --api, --force, --no-cloud and the token file")}
	}
	served := haproxyConfig
	if exists(dropIn) && exists(agentConfig) {
		served = agentConfig
	}
	content, err := os.ReadFile(served)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.prepareTakeover(ctx, served); err != nil {
		return err
	}
	if err := s.prepareScript(ctx, served, content); err != nil {
		return err
	}
	if servesClients(content) && !s.yes {
		if err := s.confirmTakeover(served); err != nil {
			return err
		}
	}
	if s.join {
		err = s.readCluster(ctx)
	} else {
		err = s.readFile()
	}
	if err == nil {
		err = s.checkToken(ctx)
	}
	if err != nil || servesClients(content) || haproxy.IsOwnFile(content) {
		return err
	}
	return checkPorts(ctx, s.binds)
}

// isMember says whether this node belongs to a store already, because setup runs again.
func isMember() bool {
	cfg, err := config.Load(configFile, os.LookupEnv)
	if err != nil {
		return false
	}
	member, err := raft.HasMember(agent.RaftDir(cfg))
	return err == nil && member
}

// install puts the programs and units in place that no package brought.
func (s *setup) install(ctx context.Context) error {
	var missing []string
	if !filepath.IsAbs(haproxy.FindBinary()) {
		missing = append(missing, "haproxy")
	}
	if !hasCurl() {
		missing = append(missing, "curl")
	}
	if len(missing) > 0 {
		s.steps.Set(s.place, "installing "+strings.Join(missing, " and ")+", as soon as cloud-init has finished and apt is free")
		if err := runScript(ctx, nil, "install-packages", missing...); err != nil {
			return err
		}
	}
	return installProgram()
}

func hasCurl() bool {
	_, err := exec.LookPath("curl")
	return err == nil
}

// configure writes the node's files, and has doproxy-node-setup add what is the machine's own.
func (s *setup) configure(ctx context.Context) error {
	if s.token != "" {
		if _, err := write(tokenFile, []byte(s.token+"\n"), 0o600); err != nil {
			return err
		}
	}
	if s.file != nil {
		if before, err := os.ReadFile(configFile); err == nil && !bytes.HasPrefix(before, []byte(fileHead)) { // somebody wrote it by hand
			if _, err := write(configFile+".former", before, 0o600); err != nil {
				return err
			}
		}
		if _, err := write(configFile, s.file, 0o600); err != nil {
			return err
		}
	}
	var args []string
	if s.node != "" {
		args = append(args, "--node", s.node)
	}
	for _, address := range s.reservedIPv6 {
		args = append(args, "--reserved-ipv6", address)
	}
	if s.reservedOnly {
		args = append(args, "--reserved-only")
	}
	if s.hasNoMetadata() {
		args = append(args, "--no-metadata")
	}
	var env []string
	if s.metadata != "" && os.Getenv("METADATA_URL") == "" {
		env = append(env, "METADATA_URL="+s.metadata)
	}
	return runScript(ctx, env, "doproxy-node-setup", args...)
}

func (s *setup) startAgent(ctx context.Context) error {
	if out, err := output(ctx, nil, program, "agent", "--check", "--config", configFile); err != nil {
		return &cli.Failure{Op: op, Err: errors.New("the configuration is invalid:\n" + out), Exit: cli.ExitUsage}
	}
	if err := s.decideFounder(ctx); err != nil {
		return err
	}
	if s.imported != nil {
		if err := addImport(configFile, s.imported); err != nil {
			return err
		}
	}
	if err := run(ctx, "systemctl", "daemon-reload"); err != nil {
		return err
	}
	if err := run(ctx, "systemctl", "enable", "--quiet", "doproxy"); err != nil {
		return err
	}
	return run(ctx, "systemctl", "restart", "doproxy")
}

// enter begins the cluster with the pools and settings of FILE, or joins it, and waits until HAProxy answers.
func (s *setup) enter(ctx context.Context) error {
	cfg, err := config.Load(configFile, os.LookupEnv)
	if err != nil {
		return err
	}
	out, errs := s.cmd.OutOrStdout(), s.cmd.ErrOrStderr()
	if s.console.IsJSON() {
		out = io.Discard
	}
	switch {
	case cfg.Store != config.StoreRaft || isMember():
	case s.join:
		s.console.Noticef("joining the cluster: the other load balancers must reach this one at %s", cfg.Raft.Address)
		err = doproxy(ctx, cfg, strings.NewReader(s.joinToken+"\n"), out, errs, "cluster", "join", "-")
	default:
		err = doproxy(ctx, cfg, nil, io.Discard, errs, "cluster", "init", "--force="+strconv.FormatBool(s.force))
	}
	isFounder := exists(foundingFile)
	if err == nil && isFounder && s.document != "" {
		err = s.applyDocument(ctx, cfg, out, errs)
	}
	if err != nil {
		return err
	}
	address, err := s.awaitHAProxy(ctx, cfg)
	if err != nil {
		return err
	}
	if !isFounder && s.document != "" {
		s.reportDifferences(ctx, cfg)
	}
	return s.finish(cfg, address)
}

// applyDocument gives a new cluster the pools and settings of FILE.
func (s *setup) applyDocument(ctx context.Context, cfg *config.Config, out, errs io.Writer) error {
	if s.imported != nil {
		if err := s.awaitImport(ctx, cfg); err != nil {
			return err
		}
	}

	// No droplet is reported as serving while HAProxy keeps the script's configuration.
	skipsWait := s.noWait || s.keepsScript
	err := doproxy(ctx, cfg, nil, out, errs, "apply", "--at-once", "--wait-pools-only",
		"--no-wait="+strconv.FormatBool(skipsWait), "-f", s.document)
	if err != nil || !s.keepsScript {
		return err
	}

	// The pool may need a correction before it can take over, which the next setup must not undo.
	return remove(foundingFile)
}

// finish records and says that the setup is done, and how the next machine is added.
func (s *setup) finish(cfg *config.Config, address string) error {
	if err := removeImport(configFile); err != nil {
		return err
	}
	if err := remove(foundingFile); err != nil {
		return err
	}

	next := s.nextCommand(cfg.Store)
	if s.console.IsJSON() {
		return s.console.JSON(map[string]any{"node": cfg.Node, "address": address, "next": next})
	}
	s.console.Printf("%s is a load balancer: HAProxy listens on %s.\n", cfg.Node, address)
	if s.imported != nil {
		s.console.Printf("Pool %s has the script's droplets: list them with `doproxy droplet list`.\n", config.OldPool)
	}
	switch {
	case s.join:
	case cfg.Store != config.StoreRaft:
		s.console.Printf("etcd must run with %s, or it fills up and failover stops (`doproxy help docs/etcd.md#compaction`).\n",
			etcdhealth.CompactionFlag)
		s.console.Printf("On the next machine, run: %s\n", next)
	default:
		if s.document == "" && len(cfg.Pools) == 0 {
			s.console.Printf("It has no pools yet: define one and run `doproxy apply -f pool.yml` (`doproxy help docs/pools.md`).\n")
		}
		s.console.Printf("Add two more for high availability. On each, "+
			"run this and enter a token from `doproxy cluster token` on this node:\n  %s\n",
			next)
	}
	return nil
}
