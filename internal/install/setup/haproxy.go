package setup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/readiness"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	haproxyConfig = "/etc/haproxy/haproxy.cfg" // the distribution's, which doproxy leaves alone
	agentConfig   = "/etc/haproxy/doproxy.cfg" // the agent's, which the drop-in names
)

// servesClients says whether HAProxy serves by this configuration, and doproxy did not write it.
func servesClients(content []byte) bool {
	return !haproxy.IsOwnFile(content) && haproxy.TakesClients(content)
}

// checkPorts fails if another program than HAProxy takes clients where HAProxy is to.
func checkPorts(ctx context.Context, binds []string) error {
	for _, bind := range binds {
		_, port, _ := net.SplitHostPort(bind)
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", ":"+port)
		if errors.Is(err, syscall.EADDRINUSE) {
			return refuse("find it with `ss -ltnp` and stop it, or pass a doproxy.yml that sets haproxy.bind",
				"another program is listening on port %s", port)
		}
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startHAProxy restarts HAProxy with the drop-in, through which the agent commands it. It serves what it served.
func (s *setup) startHAProxy(ctx context.Context) error {
	unit, err := deploy.Files.ReadFile("haproxy-override.conf")
	if err != nil {
		return err
	}
	changed, err := write(dropIn, unit, 0o644)
	if err != nil || !changed && hasAgentsMasterSocket() {
		return err
	}
	if err := s.prepareListener(); err != nil {
		return err
	}
	if err := run(ctx, "systemctl", "daemon-reload"); err != nil {
		return err
	}
	return run(ctx, "systemctl", "restart", "haproxy")
}

// hasAgentsMasterSocket reports whether HAProxy has started with the drop-in. Without it, the socket is missing or belongs to root.
func hasAgentsMasterSocket() bool {
	info, err := os.Stat(masterSocket)
	if err != nil {
		return false
	}
	owner, hasOwner := info.Sys().(*syscall.Stat_t)
	return hasOwner && owner.Uid != 0
}

// readyTime is how long HAProxy may take until it serves as the cluster wants it.
const readyTime = time.Minute

// awaitHAProxy returns the first address at which HAProxy takes clients, once it does so by the cluster's configuration.
func (s *setup) awaitHAProxy(ctx context.Context, cfg *config.Config) (string, error) {
	if err := s.awaitTakeover(ctx, cfg); err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(ctx, readyTime)
	defer cancel()
	for {
		address, err := s.findAddress(ctx, cfg)
		if err == nil {
			return address, nil
		}
		select {
		case <-ctx.Done():
			return "", &cli.Failure{Op: op, Err: fmt.Errorf("HAProxy is not accepting connections: %w", err), Exit: cli.ExitTimeout,
				Fix: []string{"see `doproxy status` and `journalctl -u haproxy -u doproxy`"}}
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (s *setup) findAddress(ctx context.Context, cfg *config.Config) (string, error) {
	status, err := readStatus(ctx, s.opts, cfg)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(status.GetNodes(), func(n *pb.Node) bool { return n.GetName() == api.NodeName(cfg.Node) })
	switch {
	case i < 0:
		return "", errors.New("the agent has not reported yet")
	case !status.Nodes[i].GetReady() && readiness.FailureOf(status.Nodes[i]) != "": // the caller may have more to do before it is ready
		return "", errors.New(readiness.FailureOf(status.Nodes[i]))
	case len(cfg.HAProxy.Binds) == 0:
		return "no address", nil
	}
	address := cfg.HAProxy.Binds[0].Address
	if host, port, _ := net.SplitHostPort(address); slices.Contains([]string{"", "*", "0.0.0.0", "::"}, host) {
		address = net.JoinHostPort("localhost", port)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	return address, conn.Close()
}

// certificateCopies is the state directory of doproxy-check@.service. It has private keys.
const certificateCopies = "/var/lib/doproxy-certificates"

// giveBackHAProxy has HAProxy serve by its own configuration, and ends no connection.
func (l *leaving) giveBackHAProxy(ctx context.Context, _ bool) error {
	if !exists(dropIn) {
		return nil
	}
	if content, err := os.ReadFile(haproxyConfig); err == nil && !haproxy.IsOwnFile(content) { // otherwise the script has the former one
		if err := run(ctx, haproxy.FindBinary(), "-c", "-q", "-f", haproxyConfig); err != nil {
			return &cli.Failure{Op: "leave", Err: fmt.Errorf("HAProxy keeps its current configuration because %s is invalid: %w", haproxyConfig,
				err),
				Fix: []string{"correct that file, and run `doproxy leave` again"}}
		}
	}
	if err := runScript(ctx, nil, "haproxy-restore"); err != nil {
		return err
	}
	written, err := filepath.Glob(agentConfig + "*")
	if err != nil {
		return err
	}
	for _, path := range append(written, certificateCopies) { // some are folders
		err = errors.Join(err, os.RemoveAll(path))
	}
	return errors.Join(err, os.Chown(filepath.Dir(agentConfig), 0, 0))
}
