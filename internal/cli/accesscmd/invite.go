package accesscmd

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	apiPort      = "7475"
	pollInterval = 2 * time.Second
)

func accessCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "access", GroupID: command.GroupAccess, Short: "Invite a colleague or workstation, revoke access, or recover it",
		Long:    "Without a subcommand, list who has access.",
		Example: "  doproxy access invite alice --role admin --ssh\n  doproxy access revoke alice",
	}
	command.Add(c, cmd, []command.Spec{{
		Use: "list", Short: "List who has a client certificate, a token or an invitation",
		Example: "  doproxy access list", Run: runAccessList, Default: true,
	}})
	cmd.AddCommand(inviteCommand(c), joinCommand(c), revokeCommand(c), recoverCommand(c))
	return cmd
}

// inviter is one run of `access invite`.
type inviter struct {
	grant
	withSSH    bool
	allowApply bool
	configFile string
	servers    []string
}

func inviteCommand(c *session.CLI) *cobra.Command {
	var in inviter
	cmd := &cobra.Command{
		Use: "invite NAME", Short: "Print a single-use command that gives another workstation access",
		Long: `Print the command that a colleague or a new workstation runs to get a client certificate
and a context. Send it privately: whoever runs it first gets the role.

With --ssh, wait until it is used, then authorize the new workstation's public key for root
on current and future machines. That needs your own SSH login and a DigitalOcean token
(DIGITALOCEAN_ACCESS_TOKEN or a prompt). If you interrupt it, rerun it after the join.`,
		Example: "  doproxy access invite alice --role admin --ssh\n  doproxy access invite bob --role operator --pool web",
	}
	addRoleFlags(cmd, &in.grant)
	f := cmd.Flags()
	f.StringVar(&in.expires, "expires", "24h", "expire the invitation after this `TIME`, at most 7d")
	f.StringVar(&in.configFile, "config", "", cloudaccount.ConfigUsage)
	f.BoolVar(&in.withSSH, "ssh", false, "also grant root logins on load balancers and droplets; requires --role admin")
	f.BoolVar(&in.allowApply, "allow-apply", false, "let an operator deploy to its --pool, and run one-off commands there")
	f.StringSliceVar(&in.servers, "address", nil, "`HOST:PORT` at which the workstation reaches the API (default: the cluster's addresses)")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		in.name = args[0]
		return in.run(s)
	})
	return cmd
}

func (in *inviter) run(s *session.Session) error {
	token, err := in.token(s.Options.Now())
	if err != nil {
		return err
	}
	if !in.withSSH {
		return in.invite(s, token)
	}
	key, err := joinedKey(s, in.name)
	if err != nil {
		return err
	}
	keys, err := openKeyring(s, in.name, in.configFile)
	if err != nil {
		return err
	}
	if key != "" {
		s.Noticef("%s has already joined; for another workstation, use another name", in.name)
		if err := keys.grant(key); err != nil {
			return err
		}
		return s.Show(map[string]any{"invitation": nil, "token": nil}, "")
	}
	if err := in.invite(s, token); err != nil {
		return err
	}
	s.Noticef("waiting for %s to join, to install the SSH key. You can press Ctrl-C, and rerun this command after the join", in.name)
	for key == "" {
		if s.Options.Now().After(token.GetExpireTime().AsTime()) {
			return clierr.New(clierr.ExitTimeout, errors.New("the invitation expired unused"), "run the command again")
		}
		if err := pause(s.Ctx, pollInterval); err != nil {
			return err
		}
		if key, err = joinedKey(s, in.name); err != nil && !client.IsPassing(err) {
			return err
		}
	}
	return keys.grant(key)
}

// token validates the flags and returns the invitation to create.
func (in *inviter) token(now time.Time) (*doproxyv1.Token, error) {
	const op = "access invite"
	if in.role == "" {
		return nil, clierr.Usagef("%s: --role is required: viewer, operator or admin", op)
	}
	role, pools, err := in.check(op)
	if err != nil {
		return nil, err
	}
	if in.withSSH && role != doproxyv1.Role_ROLE_ADMIN {
		return nil, clierr.Usagef("%s: --ssh requires --role admin, because root on a load balancer is an admin. To let an "+
			"operator run commands with `doproxy job run`, use --allow-apply", op)
	}
	life, err := parseLifetime(in.expires)
	if err != nil {
		return nil, clierr.Usagef("%s: --expires: %w", op, err)
	}
	for _, server := range in.servers {
		if !isHostPort(server) {
			return nil, clierr.Usagef("%s: --address %q: must be HOST:PORT, such as lb1:7475", op, server)
		}
	}
	return &doproxyv1.Token{
		Name: "tokens/" + in.name, Role: role, Pools: pools, Invitation: true, ExpireTime: timestamppb.New(now.Add(life)),
		AllowApply: in.allowApply,
	}, nil
}

// invite creates the invitation and prints the command that uses it.
func (in *inviter) invite(s *session.Session, token *doproxyv1.Token) (err error) {
	v := invitation{Name: cmp.Or(output.If(s.Via.Context == client.Local, "", s.Via.Context), "doproxy"), Servers: in.servers, SSH: in.withSSH}
	if len(v.Servers) == 0 {
		if v.Servers, err = remoteServers(s); err != nil {
			return err
		}
	}
	if v.CAs, err = trustedCAs(s); err != nil {
		return err
	}
	res, err := s.CreateToken(s.Ctx, &doproxyv1.CreateTokenRequest{Token: token})
	if err != nil {
		return err
	}
	v.token = res.GetValue()
	s.Noticef("send this command to %s privately. It works once, until %s, and grants the role %s", in.name,
		token.GetExpireTime().AsTime().Format(time.RFC3339),
		view.Grant(token.GetRole(), token.GetPools())+output.If(token.GetAllowApply(), "+apply", ""))
	return s.Showf(map[string]any{"invitation": v.encode(), "token": output.ProtoJSON(res.GetToken())}, "doproxy access join %s\n", v.encode())
}

// remoteServers returns the API's addresses for another workstation.
func remoteServers(s *session.Session) (servers []string, err error) {
	me, err := s.GetIdentity(s.Ctx, &doproxyv1.GetIdentityRequest{})
	if err != nil {
		return nil, err
	}
	if own := slices.DeleteFunc(s.Via.Addresses(), func(server string) bool { return !isRemoteServer(server) }); len(own) > 0 {
		return session.MergeServers(own, me.GetClusterHosts()), nil
	}
	for _, host := range me.GetClusterHosts() {
		servers = append(servers, net.JoinHostPort(host, apiPort))
	}
	if len(servers) == 0 {
		return nil, clierr.Usagef("access invite: the nodes report no public address: add --address HOST:PORT")
	}
	return servers, nil
}

// joinedKey returns the SSH key in an admin's newest valid certificate, or "".
func joinedKey(s *session.Session, name string) (string, error) {
	all, err := listCertificates(s)
	for _, c := range all {
		isValid := s.Options.Now().Before(c.GetExpireTime().AsTime())
		if c.GetSubject() == name && c.GetRole() == doproxyv1.Role_ROLE_ADMIN && isValid && c.GetSshPublicKey() != "" {
			return c.GetSshPublicKey(), nil
		}
	}
	return "", err
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
