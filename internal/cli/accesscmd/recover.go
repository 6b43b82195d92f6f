package accesscmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
	"github.com/doproxy/doproxy/internal/remote/openssh"
	"github.com/doproxy/doproxy/internal/remote/provision"
)

const (
	recoveryTimeout  = 20 * time.Minute
	recoveryInterval = 5 * time.Second
	consoleFix       = "or reset a load balancer's root password at DigitalOcean, and run `doproxy access invite` in its console"
)

// recovery is one run of `access recover`. DigitalOcean cannot add a key to a running droplet, so it has the cluster create a new one.
type recovery struct {
	name, configFile string
	yes              bool

	s           *session.Session
	account     cloudAccount
	dir, holder string
	denied      map[int64]bool // droplets without the key; sshd penalizes repeated failures
}

func recoverCommand(c *session.CLI) *cobra.Command {
	r := &recovery{denied: map[int64]bool{}}
	cmd := &cobra.Command{
		Use: "recover", Short: "Regain admin access to a launched cluster with only the DigitalOcean token",
		Long: `Add a new SSH key to the account and shut down one load balancer that holds no reserved IP.
The cluster replaces it after load_balancers.replace_after (5m), and the replacement admits
this machine. After an interrupt or --timeout (20m), the load balancer is powered on again.

The cluster needs three or more load balancers and self-replacement. The token comes from
DIGITALOCEAN_ACCESS_TOKEN or a prompt.`,
		Example: "  doproxy access recover --name shop",
	}
	cmd.Flags().StringVar(&r.name, "name", "doproxy", "`NAME` that the cluster was launched with")
	cmd.Flags().StringVar(&r.configFile, "config", "", cloudaccount.ConfigUsage)
	command.YesFlag(cmd, &r.yes)
	cmd.RunE = c.RunOffline(func(s *session.Session, _ []string) error {
		ctx, cancel := context.WithTimeoutCause(s.Ctx, cmp.Or(s.Flags.Timeout, recoveryTimeout), clierr.New(clierr.ExitTimeout,
			errors.New("no replacement admitted this machine in time: the cluster may be paused, at a limit, or not self-replacing"),
			"retry with a longer --timeout", consoleFix))
		defer cancel()
		r.s, s.Ctx, s.Op = s, ctx, "access recover"
		if err := r.run(); err != nil {
			return s.Fail(err)
		}
		return nil
	})
	return cmd
}

func (r *recovery) run() (err error) {
	if r.dir, err = checkContextName(r.s, r.name); err != nil {
		return err
	}
	if r.account, err = cloudaccount.Open(r.s, r.configFile, r.dir); err != nil {
		return err
	}
	uid, err := r.findUID()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return err
	}
	key, err := loadSSHKey(r.dir)
	if err != nil {
		return err
	}
	r.holder = fmt.Sprintf("recovered-%.3x", sha256.Sum256(key.Marshal()))
	v, err := r.obtainInvitation(uid, key)
	if err != nil {
		return err
	}
	v.Name, v.SSH = r.name, true
	return join(r.s, v)
}

// obtainInvitation returns an invitation from a load balancer that admits the key. If none does, it has the cluster create one.
func (r *recovery) obtainInvitation(uid string, key ssh.PublicKey) (invitation, error) {
	droplets, err := r.listBalancers()
	if err != nil {
		return invitation{}, err
	}
	if v, err := r.requestInvitation(droplets); err == nil { // an earlier run or invitation has installed the key
		r.showKeyID(uid, key)
		return v, nil
	}

	spare, err := r.chooseSpare(droplets)
	if err != nil {
		return invitation{}, err
	}
	if err := addGrantedKey(r.s.Ctx, r.account, uid, r.holder, key); err != nil {
		return invitation{}, err
	}
	r.showKeyID(uid, key)
	return r.awaitReplacement(spare)
}

// showKeyID prints the key in a form that the ssh_keys settings accept, which its SHA256 fingerprint is not. If the account does not list
// the key, that form is its MD5 fingerprint.
func (r *recovery) showKeyID(uid string, key ssh.PublicKey) {
	fingerprint := ssh.FingerprintLegacyMD5(key)
	label := "fingerprint " + fingerprint

	granted, _ := r.account.GrantedKeys(r.s.Ctx, uid) // a failed lookup must not stop the recovery
	if i := slices.IndexFunc(granted, func(k cloudaccess.GrantedKey) bool { return k.Fingerprint == fingerprint }); i >= 0 {
		label = "ID " + granted[i].ID
	}
	r.s.Noticef("to list this machine's SSH key in load_balancers.ssh_keys, use the %s", label)
}

// findUID reads the cluster's uid from the tag that launch created.
func (r *recovery) findUID() (uid string, err error) {
	tags, err := r.account.Tags(r.s.Ctx)
	for tag := range tags {
		marked, ok := strings.CutPrefix(tag, provision.Tag(r.name)+":uid:")
		if ok && (uid == "" || tags[cloud.ClusterTag(marked)] > 0) { // an earlier cluster of this name has no droplets
			uid = marked
		}
	}
	if err == nil && uid == "" {
		err = clierr.New(clierr.ExitNotFound, fmt.Errorf("this account has no launched cluster named %q", r.name),
			"set --name to the part of its load balancers' names before -lb-", consoleFix)
	}
	return uid, err
}

func (r *recovery) listBalancers() ([]cloud.Droplet, error) {
	all, err := r.account.Tagged(r.s.Ctx, provision.Tag(r.name))
	return slices.DeleteFunc(all, func(d cloud.Droplet) bool { return !provision.IsMachine(r.name, d.Name) }), err
}

// chooseSpare returns the load balancer to shut down, once the user agrees. It returns nil if one is down already: the cluster replaces
// that one, and could lose its quorum with a second.
func (r *recovery) chooseSpare(droplets []cloud.Droplet) (*cloud.Droplet, error) {
	up := slices.DeleteFunc(slices.Clone(droplets), func(d cloud.Droplet) bool {
		if d.Status != "active" || !d.PublicIPv4.IsValid() {
			return true
		}
		conn, err := r.s.Options.Dial(r.s.Ctx, "tcp", net.JoinHostPort(d.PublicIPv4.String(), apiPort))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	if len(droplets) < 3 || len(up) < 2 {
		return nil, clierr.New(clierr.ExitRefused,
			fmt.Errorf("%d of %d load balancers respond on port %s, too few to replace one", len(up), len(droplets), apiPort),
			"check that the firewall "+r.name+"-lb admits this machine to ports 22 and "+apiPort, consoleFix)
	}
	if len(up) < len(droplets) {
		return nil, nil
	}
	addresses, err := r.account.ReservedIPs(r.s.Ctx)
	if err != nil {
		return nil, err
	}
	spare := &up[max(0, slices.IndexFunc(up, func(d cloud.Droplet) bool { // if all hold one, the shutdown moves it
		return !slices.ContainsFunc(addresses, func(ip cloud.ReservedIP) bool { return ip.Droplet == d.ID })
	}))]
	if !r.yes {
		err = r.s.Confirm("Shut down "+spare.Name+", so that the cluster replaces it?", "add --yes to have "+spare.Name+" replaced")
	}
	return spare, err
}

// awaitReplacement shuts down spare, unless it is nil, and returns an invitation from a new load balancer.
func (r *recovery) awaitReplacement(spare *cloud.Droplet) (v invitation, err error) {
	if spare != nil {
		defer func() {
			if err != nil {
				r.powerOn(spare)
			}
		}()
		r.s.Noticef("shutting down %s", spare.Name)
		if err := r.account.ShutDown(r.s.Ctx, spare.ID); err != nil {
			return v, err
		}
	}
	const step = "replacement"
	steps := progress.NewSteps(r.s, "Recovering access to "+r.name)
	defer steps.Close()
	for {
		droplets, err := r.listBalancers()
		if err == nil {
			v, err = r.requestInvitation(droplets)
		}
		if err == nil {
			steps.Done(step, "logged in")
			return v, nil
		}
		steps.Set(step, err.Error())
		if err := pause(r.s.Ctx, recoveryInterval); err != nil {
			return v, err
		}
	}
}

// powerOn undoes the shutdown, even after an interrupt. DigitalOcean rejects that while the shutdown is in progress.
func (r *recovery) powerOn(d *cloud.Droplet) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.s.Ctx), time.Minute)
	defer cancel()
	r.s.Noticef("powering on %s again", d.Name)
	for {
		err := r.account.PowerOn(ctx, d.ID)
		if err == nil || errors.Is(err, cloud.ErrNotFound) {
			return
		}
		if pause(ctx, recoveryInterval) != nil {
			r.s.Warnf("check that %s is powered on: %v", d.Name, err)
			return
		}
	}
}

// requestInvitation tries the load balancers whose tags publish their host key. Its error says what it waits for.
func (r *recovery) requestInvitation(droplets []cloud.Droplet) (invitation, error) {
	waiting := errors.New("waiting for the cluster to create it, by default after 5 minutes")
	for _, d := range droplets {
		host := openssh.Host{Destination: d.PublicIPv4.String(), Key: provision.HostKeyOf(d)}
		if host.Key == "" || d.Status != "active" || r.denied[d.ID] {
			continue
		}
		out, err := outputOf(openssh.Login{Folder: r.dir}.Command(r.s.Ctx, host,
			"doproxy access invite "+r.holder+" --role admin --expires 10m --timeout 20s 2>/dev/null", "-oBatchMode=yes"))
		if err == nil {
			return parseInvitation(strings.TrimSpace(string(out)))
		}
		r.denied[d.ID] = strings.Contains(err.Error(), "Permission denied") // ssh has one exit code for all of its failures
		waiting = fmt.Errorf("waiting for %s to join the cluster (%w)", d.Name, err)
	}
	return invitation{}, waiting
}
