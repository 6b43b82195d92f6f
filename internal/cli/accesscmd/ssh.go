package accesscmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/api/suggest"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/remote/openssh"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const identityUsage = "private key `FILE` (default: the cluster's key, or else ssh's own)"

func sshCommand(c *session.CLI) *cobra.Command {
	var login openssh.Login
	var needsTerminal bool
	cmd := &cobra.Command{
		Use: "ssh NAME [COMMAND ...]", GroupID: command.GroupAccess, Short: "Log in to a load balancer or droplet, or run a command there",
		Long: `Run the system's ssh with the cluster's key. Droplets are reached through a load balancer.
Flags go before NAME. The exit code is the remote command's, or 255 if ssh fails.

Load balancers' host keys come from the API. A droplet's is recorded at the first login.
If the API is down, pass a load balancer's IP address as NAME.`,
		Example: "  doproxy ssh doproxy-lb-1\n  doproxy ssh web-0 uptime",
		Args:    cobra.MinimumNArgs(1),
		ValidArgsFunction: command.Complete(c, 1, func(s *session.Session, _ []string) []string {
			m, _ := listMachines(s, login)
			return m.names()
		}),
	}
	f := cmd.Flags()
	f.SetInterspersed(false)
	f.StringVarP(&login.User, "user", "l", "root", "`USER` to log in as")
	f.StringVarP(&login.Identity, "identity", "i", "", identityUsage)
	f.BoolVarP(&needsTerminal, "tty", "t", false, "allocate a terminal for the command")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		name, words := api.ID(args[0]), args[1:]
		if len(words) > 0 && words[0] == "--" {
			words = words[1:]
		}
		var options []string
		if needsTerminal {
			options = []string{"-t"}
		}
		return runSSH(s, login, name, strings.Join(words, " "), options...)
	})
	return cmd
}

// runSSH runs a script on a machine with the session's input and output, and passes on its exit code.
func runSSH(s *session.Session, login openssh.Login, name, script string, options ...string) error {
	ssh, err := newSSH(s, login, name, script, options)
	if err != nil {
		return err
	}
	ssh.Stdin, ssh.Stdout, ssh.Stderr = s.In, s.Out.W, s.ErrOut
	err = ssh.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return clierr.Exit(exit.ExitCode())
	}
	return cmp.Or(context.Cause(s.Ctx), err)
}

// newSSH returns the ssh for a machine's name, or for an IP address, which needs no API.
func newSSH(s *session.Session, login openssh.Login, name, script string, options []string) (*exec.Cmd, error) {
	if _, err := netip.ParseAddr(name); err == nil {
		login.Folder = s.ClusterDir(s.Via.Context)
		return login.Command(s.Ctx, openssh.Host{Destination: name}, script, append(options, "-oStrictHostKeyChecking=ask")...)
	}
	m, err := listMachines(s, login)
	if err != nil {
		return nil, s.Fail(err, "without the API, use a load balancer's address from `doproxy context show`: `doproxy ssh ADDRESS`")
	}
	return m.command(name, script, options...)
}

// machines reaches a cluster's nodes and droplets over SSH.
type machines struct {
	s        *session.Session
	login    openssh.Login
	nodes    []*doproxyv1.Node
	droplets []*doproxyv1.Droplet
	jumps    map[*doproxyv1.Node]error // the result of each test login
}

// listMachines returns a usable value even on error.
func listMachines(s *session.Session, login openssh.Login) (m *machines, err error) {
	login.Folder = s.ClusterDir(s.Via.Context)
	m = &machines{s: s, login: login, jumps: map[*doproxyv1.Node]error{}}
	if m.nodes, err = s.Nodes(); err != nil {
		return m, err
	}
	list, err := s.Droplets("")
	m.droplets = list.GetDroplets()
	return m, err
}

func (m *machines) names() []string {
	return append(output.Names(m.nodes, func(n *doproxyv1.Node) string { return api.ID(n.GetName()) }),
		output.Names(m.droplets, (*doproxyv1.Droplet).GetHostname)...)
}

// command returns the ssh that runs a script on a machine, or opens a shell if the script is empty.
func (m *machines) command(name, script string, options ...string) (*exec.Cmd, error) {
	i := slices.Index(m.names(), name)
	switch {
	case i < 0:
		kept, err := m.s.GetDroplet(m.s.Ctx, &doproxyv1.GetDropletRequest{Name: api.DropletName(api.Wildcard, name)})
		if err == nil { // lists omit the droplets that are kept for a rollback
			return m.dropletCommand(kept, script, options)
		}
		return nil, clierr.New(clierr.ExitNotFound, fmt.Errorf("no load balancer or droplet is named %q%s", name,
			suggest.Question(name, m.names())), "see `doproxy status`")
	case i < len(m.nodes):
		return m.login.Command(m.s.Ctx, m.login.HostOf(m.nodes[i]), script, options...)
	}
	return m.dropletCommand(m.droplets[i-len(m.nodes)], script, options)
}

func (m *machines) dropletCommand(d *doproxyv1.Droplet, script string, options []string) (*exec.Cmd, error) {
	node, login, err := m.chooseJump(d)
	if err != nil {
		return nil, err
	}
	address, err := netip.ParseAddr(output.If(isNear(node, d), d.GetPrivateIpv4(), d.GetPublicIpv4()))
	if err != nil {
		return nil, clierr.New(clierr.ExitRefused, errors.New(d.GetHostname()+" has no address yet"), "retry once it has booted")
	}
	jump, err := login.Command(m.s.Ctx, login.HostOf(node), "", "-W", netip.AddrPortFrom(address, 22).String())
	if err != nil {
		return nil, err
	}
	for i, word := range jump.Args {
		jump.Args[i] = openssh.Quote(word)
	}
	// DigitalOcean publishes no host keys. They are recorded by droplet ID, because addresses are reused.
	options = append(options, "-oStrictHostKeyChecking=accept-new", "-oCheckHostIP=no", fmt.Sprintf("-oHostKeyAlias=droplet-%d", d.GetId()),
		"-oProxyCommand="+strings.ReplaceAll(strings.Join(jump.Args, " "), "%", "%%"))
	if _, err := os.Stat(m.login.Folder); err == nil {
		options = append(options, `-oUserKnownHostsFile="`+strings.ReplaceAll(filepath.Join(m.login.Folder, "known_droplets"), "%", "%%")+`"`)
	}
	return m.login.Command(m.s.Ctx, openssh.Host{Destination: address.String()}, script, options...)
}

// isNear reports whether a node reaches a droplet's private address.
func isNear(n *doproxyv1.Node, d *doproxyv1.Droplet) bool {
	return n.GetRegion() == "" || n.GetRegion() == d.GetRegion()
}

// chooseJump returns a node that accepts a login. It prefers responsive nodes, then those near the droplet, then the newest.
func (m *machines) chooseJump(d *doproxyv1.Droplet) (*doproxyv1.Node, openssh.Login, error) {
	login := m.login
	if _, err := os.Stat(filepath.Join(login.Folder, sshKeyFile)); login.Folder != "" && err == nil {
		login = openssh.Login{Folder: login.Folder} // --user and --identity are meant for the droplet
	}
	rank := func(n *doproxyv1.Node) (rank int) {
		if n.GetSilentTime() != nil {
			rank += 2
		}
		if !isNear(n, d) {
			rank++
		}
		return rank
	}
	var failures []string
	for _, n := range slices.SortedFunc(slices.Values(m.nodes), func(a, b *doproxyv1.Node) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(b.GetDropletId(), a.GetDropletId()))
	}) {
		if _, isTried := m.jumps[n]; !isTried {
			_, m.jumps[n] = outputOf(login.Command(m.s.Ctx, login.HostOf(n), "true"))
		}
		if m.jumps[n] == nil {
			return n, login, nil
		}
		failures = append(failures, fmt.Sprintf("%s: %v", api.ID(n.GetName()), m.jumps[n]))
	}
	return nil, login, clierr.New(clierr.ExitDenied, errors.New("cannot log in to a load balancer: "+strings.Join(failures, "; ")),
		"check the firewall, or ask an admin for `doproxy access invite NAME --role admin --ssh`")
}

// outputOf runs a command unless err is set. Its error is what the command wrote to standard error.
func outputOf(cmd *exec.Cmd, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = errors.New(output.Sanitize(string(bytes.Join(bytes.Fields(exit.Stderr), []byte(" ")))))
	}
	return out, err
}
