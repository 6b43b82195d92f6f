package accesscmd

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/cloudaccount"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// revokeOptions are the flags of access revoke.
type revokeOptions struct {
	withSSH                      bool
	configFile                   string
	revokesCreated, keepsCreated bool
}

func revokeCommand(c *session.CLI) *cobra.Command {
	var opts revokeOptions
	cmd := &cobra.Command{
		Use: "revoke NAME", Short: "Revoke a name's certificates, token, invitation and SSH key",
		Long: `Revoke API access immediately. If NAME was invited with --ssh, also remove the key from the
DigitalOcean account and from every machine. Open SSH sessions continue. If a machine is
unreachable, the command fails: run it again.

If NAME created tokens, invitations or certificates that are still valid, the command
revokes NAME, lists them, and exits with code 4. Pass --revoke-created or --keep-created.`,
		Example:           "  doproxy access revoke alice",
		ValidArgsFunction: command.Complete(c, 1, accessCandidates),
	}
	cmd.Flags().BoolVar(&opts.withSSH, "ssh", false, "remove the SSH key even if NAME no longer has a certificate")
	cmd.Flags().StringVar(&opts.configFile, "config", "", cloudaccount.ConfigUsage)
	cmd.Flags().BoolVar(&opts.revokesCreated, "revoke-created", false, "also revoke the credentials that NAME created, directly or not")
	cmd.Flags().BoolVar(&opts.keepsCreated, "keep-created", false, "keep the credentials that NAME created")
	cmd.MarkFlagsMutuallyExclusive("revoke-created", "keep-created")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error { return revokeAccess(s, args[0], &opts) })
	return cmd
}

func revokeAccess(s *session.Session, name string, opts *revokeOptions) error {
	if inventory.ValidName(name) != nil {
		return clierr.Usagef("access revoke: %q is not a name: see `doproxy access list`", name)
	}
	revoked, hadToken, err := revokeAPIAccess(s, name)
	if err != nil {
		return err
	}
	hadCreated, unresolved := resolveCreated(s, name, opts) // it must not delay the removal of the SSH key
	pending := filepath.Join(s.ClusterDir(cmp.Or(s.Via.Context, client.Local)), "revoking-"+name)
	_, err = os.Stat(pending)
	isResumed := err == nil
	hasKey := slices.ContainsFunc(revoked, func(c *doproxyv1.Certificate) bool { return c.GetSshPublicKey() != "" })
	withSSH := opts.withSSH || isResumed || hasKey
	if withSSH {
		if err := revokeSSH(s, name, opts.configFile, pending); err != nil {
			return err
		}
	}
	if unresolved != nil {
		return unresolved
	}

	hadAPIAccess := hadToken || len(revoked) > 0 || hadCreated
	if !withSSH && !hadAPIAccess {
		return clierr.New(clierr.ExitNotFound, errors.New("no certificate, token or invitation has that name"),
			"see `doproxy access list`, or add --ssh to remove a remaining SSH key")
	}
	return s.Showf(map[string]any{"revoked": output.ProtoList(revoked), "token": hadToken, "ssh": withSSH},
		"Revoked the API%s access of %s.\n", output.If(withSSH, " and SSH", ""), name)
}

// revokeSSH removes a name's SSH key. The file pending exists until that is done, because a rerun would not find the certificate.
func revokeSSH(s *session.Session, name, configFile, pending string) error {
	s.Noticef("%s has no API access now; removing the SSH key", name)
	if _, err := os.Stat(pending); err != nil {
		if err := cmp.Or(os.MkdirAll(filepath.Dir(pending), 0o700), inventory.WritePrivate(pending, nil)); err != nil {
			return err
		}
	}

	keys, err := openKeyring(s, name, configFile)
	if err != nil {
		return err
	}
	return keys.revoke(pending)
}

// revokeAPIAccess revokes a token or an invitation, and then the certificates, so that a concurrent join is covered.
func revokeAPIAccess(s *session.Session, name string) (revoked []*doproxyv1.Certificate, hadToken bool, err error) {
	me, err := s.GetIdentity(s.Ctx, &doproxyv1.GetIdentityRequest{})
	if err != nil {
		return nil, false, err
	}
	if me.GetName() == "issued-certificate:"+name || me.GetName() == "token:"+name {
		return nil, false, clierr.New(clierr.ExitRefused, errors.New("this would lock you out"), "have another admin run the command")
	}
	tokens, err := listTokens(s)
	if err != nil {
		return nil, false, err
	}
	hadToken = slices.ContainsFunc(tokens, func(t *doproxyv1.Token) bool { return tokenID(t.GetName()) == name })
	if hadToken {
		_, err := revokeToken(s, &doproxyv1.RevokeTokenRequest{Name: "tokens/" + name})
		if err != nil && client.ReasonOf(err) != api.ReasonTokenNotFound {
			return nil, false, err
		}
	}
	if revoked, err = revokeCertificates(s, name); client.ReasonOf(err) == api.ReasonCertificateNotFound {
		err = nil
	}
	return revoked, hadToken, err
}
