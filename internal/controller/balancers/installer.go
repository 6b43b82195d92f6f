package balancers

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/internal/remote/provision"
)

// Bootstrap has the short-lived keys for the first login to one machine.
type Bootstrap struct{ Host, Login provision.KeyPair }

// Target is a new machine.
type Target struct {
	Name      string
	Address   netip.Addr
	Bootstrap Bootstrap
	HostKey   string // from PrepareHostKey
	Updates   provision.Updates
	// Lost are the machines that need a replacement.
	Lost []string
}

// Installer sets up new machines. Every method can be repeated, also by another leader.
type Installer interface {
	// Check returns why Install would fail on any machine.
	Check() error
	// PrepareHostKey returns the permanent host key, which Install activates.
	PrepareHostKey(ctx context.Context, t Target) (string, error)
	// Install makes the machine a member of the cluster that can hold the reserved IPs.
	Install(ctx context.Context, t Target, reserved []netip.Addr) error
	// Revoke ends the leader's access to the machine.
	Revoke(ctx context.Context, t Target) error
}

// Joiner makes a machine that has doproxy and its files a member of the store, and starts its agent.
type Joiner func(ctx context.Context, r *provision.Remote, t Target, reserved []netip.Addr) error

// JoinWithToken returns the Joiner of the integrated store.
func JoinWithToken(create func(ctx context.Context, ttl time.Duration) (string, time.Time, error)) Joiner {
	return func(ctx context.Context, r *provision.Remote, _ Target, reserved []netip.Addr) error {
		token, _, err := create(ctx, setupTimeout/2)
		if err != nil {
			return fmt.Errorf("creating a join token: %w", err)
		}
		return r.Join(ctx, token, reserved, func(string) {})
	}
}

// SSHInstaller sets up machines as `doproxy launch` does, with this node's program and files.
type SSHInstaller struct {
	Dial provision.Dialer
	Join Joiner
	// Files returns the absolute paths of the files and directories that doproxy.yml refers to.
	Files func() ([]string, error)
}

// Check implements Installer.
func (i SSHInstaller) Check() error {
	_, err := i.listFiles()
	return err
}

func (i SSHInstaller) listFiles() ([]string, error) {
	paths, err := i.Files()
	if err != nil {
		return nil, err
	}
	return provision.ListFiles(paths)
}

// connect logs in. The host key from the user data is accepted only with isFirst.
func (i SSHInstaller) connect(ctx context.Context, t Target, isFirst bool) (*provision.Remote, error) {
	signer, err := ssh.ParsePrivateKey([]byte(t.Bootstrap.Login.Private))
	if err != nil {
		return nil, err
	}
	hostKeys := []string{t.HostKey}
	if isFirst {
		hostKeys = append(hostKeys, t.Bootstrap.Host.Public)
	}
	return provision.Connect(ctx, i.Dial, t.Name, t.Address.String(), []ssh.AuthMethod{ssh.PublicKeys(signer)}, hostKeys...)
}

// PrepareHostKey implements Installer.
func (i SSHInstaller) PrepareHostKey(ctx context.Context, t Target) (string, error) {
	r, err := i.connect(ctx, t, true)
	if err != nil {
		return "", err
	}
	defer r.Close()
	return r.PrepareHostKey(ctx)
}

// Install implements Installer.
func (i SSHInstaller) Install(ctx context.Context, t Target, reserved []netip.Addr) error {
	if err := i.installProgram(ctx, t); err != nil {
		return err
	}
	r, err := i.connect(ctx, t, false) // secrets go only to the permanent host key
	if err != nil {
		return err
	}
	defer r.Close()
	files, err := i.listFiles()
	if err != nil {
		return err
	}
	if err := r.CopyFiles(ctx, files); err != nil {
		return err
	}
	return i.Join(ctx, r, t, reserved)
}

func (i SSHInstaller) installProgram(ctx context.Context, t Target) error {
	r, err := i.connect(ctx, t, true)
	if err != nil {
		return err
	}
	defer r.Close()
	if r.HostKey != t.HostKey {
		if err := r.ActivateHostKey(ctx); err != nil {
			return fmt.Errorf("replacing the host key: %w", err)
		}
	}
	data, err := os.ReadFile("/proc/self/exe") // the running version, even if another one is installed
	if err != nil {
		return err
	}
	program, err := provision.ParseProgram(data)
	if err != nil {
		return err
	}
	_, err = r.Install(ctx, program, t.Updates, func(string) {}) // the new node's agent reports the warning
	return err
}

// Revoke implements Installer.
func (i SSHInstaller) Revoke(ctx context.Context, t Target) error {
	r, err := i.connect(ctx, t, false)
	if provision.IsLoginDenied(err) { // an earlier attempt succeeded
		return nil
	}
	if err != nil {
		return err
	}
	defer r.Close()
	return r.RevokeBootstrapKey(ctx)
}
