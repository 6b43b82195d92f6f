package launch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// connector logs in to the load balancers over SSH.
type connector struct {
	*invocation
	dial  provision.Dialer
	login []ssh.AuthMethod
	key   ssh.PublicKey // one of those in login

	agentSocket string
	agent       net.Conn // to the user's ssh-agent; nil if it is not needed
}

// connectTime limits one connection attempt.
const connectTime = 10 * time.Second

// useOwnKey logs in with the key in the cluster's folder, and returns it.
func (c *connector) useOwnKey() (ssh.PublicKey, error) {
	signer, err := c.folder.loginKey()
	if err != nil {
		return nil, err
	}
	c.login = []ssh.AuthMethod{ssh.PublicKeys(signer)}
	c.key = signer.PublicKey()
	return c.key, nil
}

// useAgent logs in with the keys of the user's ssh-agent. The connection to it lasts until the run ends.
func (c *connector) useAgent(ctx context.Context) error {
	const fix = "run `eval $(ssh-agent)` and `ssh-add`, or omit --ssh-key to generate a key for the cluster"
	if c.agentSocket == "" {
		return misused("--ssh-key: no ssh-agent is running", fix)
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", c.agentSocket)
	if err != nil {
		return misused("--ssh-key: the ssh-agent: "+err.Error(), fix)
	}
	c.agent = conn
	keys := agent.NewClient(conn)
	all, err := keys.List()
	if err != nil || len(all) == 0 {
		return misused("--ssh-key: the ssh-agent has no key", fix)
	}
	c.key = all[0]
	c.login = []ssh.AuthMethod{ssh.PublicKeysCallback(keys.Signers)}
	return nil
}

// errUnknownHost says that a machine was made elsewhere, or that the record is lost.
var errUnknownHost = errors.New("this machine does not know its SSH host key")

// connectMachine logs in to a machine, and has it replace the host key that came with its user data.
func (c *connector) connectMachine(ctx context.Context, name string) (*provision.Remote, error) {
	known := c.folder.machine(name)
	if known.FirstKey == "" && known.HostKey == "" {
		return nil, errUnknownHost
	}
	r, err := c.enter(ctx, name, known.Address, known.FirstKey, known.HostKey)
	if err != nil || known.FirstKey == "" {
		return r, err
	}
	if r.HostKey == known.FirstKey {
		c.steps.Set(name, "replacing its initial host key")
		err = c.replaceHostKey(ctx, r)
		r.Close()
		if err != nil {
			return nil, fmt.Errorf("its host key cannot be replaced: %w", err)
		}
		if r, err = c.enter(ctx, name, known.Address, c.folder.machine(name).HostKey); err != nil {
			return nil, err
		}
	}
	// From now on the first key proves nothing.
	if err := c.folder.changeMachine(name, func(m *machineRecord) { m.FirstKey = "" }); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// unreachableError says that a machine did not let us in.
type unreachableError struct{ cause error }

func (e *unreachableError) Error() string { return "no SSH connection: " + e.cause.Error() }

func (e *unreachableError) Unwrap() error { return e.cause }

// enter connects to a machine that may still boot.
func (c *connector) enter(ctx context.Context, name, address string, hostKeys ...string) (*provision.Remote, error) {
	for deadline := time.Now().Add(c.reach); ; {
		r, err := provision.Connect(ctx, c.dial, name, address, c.login, hostKeys...)
		if err == nil {
			return r, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		isSetUp := c.folder.machine(name).IsReady
		if isSetUp && (provision.IsHostKeyError(err) || provision.IsLoginDenied(err)) { // only the first boot installs keys
			return nil, err
		}
		if time.Now().After(deadline) {
			return nil, &unreachableError{err}
		}
		state := "waiting for SSH"
		if isSetUp && os.IsTimeout(err) {
			state += ", which times out: " + c.newAddressFix()
		}
		c.steps.Set(name, state)
		if err := sleep(ctx, c.poll/4); err != nil { // it costs no call to DigitalOcean
			return nil, err
		}
	}
}

// replaceHostKey has a machine make another host key, and writes that down before it counts there.
func (c *connector) replaceHostKey(ctx context.Context, r *provision.Remote) error {
	key, err := r.PrepareHostKey(ctx)
	if err != nil {
		return err
	}
	if err := c.folder.changeMachine(r.Name, func(m *machineRecord) { m.HostKey = key }); err != nil {
		return err
	}
	return r.ActivateHostKey(ctx)
}

// anyMember connects to a load balancer that belongs to the cluster, if there is one.
func (c *connector) anyMember(ctx context.Context, machines []cloud.Droplet) (*provision.Remote, *pb.GetStatusResponse) {
	for _, d := range machines {
		known := c.folder.read()
		d.Name = known.nodeName(d)
		m := c.folder.machine(d.Name)
		if m.Address == "" || len(c.login) == 0 {
			continue
		}
		r, err := provision.Connect(ctx, c.dial, d.Name, m.Address, c.login, m.HostKey, m.FirstKey)
		if err != nil {
			continue
		}
		if s := statusOf(ctx, r); s != nil {
			return r, s
		}
		r.Close()
	}
	return nil, nil
}
