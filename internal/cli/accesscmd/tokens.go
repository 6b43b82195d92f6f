package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

func (c *commands) tokenCommand() *cobra.Command {
	list := c.tokenListCommand()
	cmd := &cobra.Command{
		Use: "token", GroupID: groupAccess, Aliases: []string{"tokens"},
		Short: "Manage API tokens and their roles (RBAC)",
		Example: "  doproxy token create --name ci --role operator --pool web --expires 90d --output-file ci.token\n" +
			"  doproxy token list\n  doproxy token revoke ci",
		RunE: list.RunE,
	}
	cmd.AddCommand(c.tokenCreateCommand(), list, c.tokenRevokeCommand())
	return cmd
}

func (c *commands) tokenCreateCommand() *cobra.Command {
	g, file := grant{}, ""
	cmd := &cobra.Command{
		Use: "create", Short: "Create an API token",
		Long: `Create an API token and write it to standard output, or to a file that only you can read.
The token is shown only once: the cluster stores only its hash.`,
		Example: "  doproxy token create --name ci --role operator --pool web --expires 90d --output-file ci.token\n" +
			"  doproxy token create --name deploy --role operator | vault kv put secret/doproxy token=-",
	}
	c.addGrantFlags(cmd, &g)
	cmd.Flags().StringVar(&g.expires, "expires", "", "expire the token after this `TIME`, such as 90d or 12h (default never)")
	cmd.Flags().StringVar(&file, "output-file", "", "write the token to this `FILE` (mode 0600) instead of standard output")
	completeWith(cmd, "expires", "12h", "30d", "90d", "365d")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		token := &doproxyv1.Token{Name: "tokens/" + g.name}
		var err error
		if token.Role, token.Pools, err = g.check("token create"); err != nil {
			return err
		}
		if g.expires != "" {
			life, err := lifetime(g.expires)
			if err != nil {
				return usage("token create: --expires: %w", err)
			}
			token.ExpireTime = timestamppb.New(s.opts.Now().Add(life))
		}
		return s.createToken(token, file)
	})
	return cmd
}

func (s *session) createToken(token *doproxyv1.Token, file string) error {
	const op = "token create"
	if err := checkNothingLost(op, file, "--output-file"); err != nil {
		return err
	}
	res, err := s.CreateToken(s.ctx, &doproxyv1.CreateTokenRequest{Token: token})
	if err != nil {
		return s.notFormed("doproxy token list", err)
	}
	value := clean(res.GetValue()) + "\n"
	if file != "" {
		err = inventory.WriteFile(file, []byte(value))
		res.Value = ""
	}
	switch {
	case err != nil:
	case s.format == "json":
		err = writeJSON(s.out, protoJSON(res))
	case file == "":
		_, err = fmt.Fprint(s.out, value)
	}
	if err == nil {
		err = s.out.err()
	}
	if err != nil {
		return s.lostSecret(err, func() error {
			_, err := s.revokeToken(&doproxyv1.RevokeTokenRequest{Name: token.GetName()})
			return err
		})
	}
	if s.format != "json" {
		s.explainToken(cleaned(res.GetToken()), file)
	}
	return nil
}

// explainToken says on standard error what was made, and how to use it.
func (s *session) explainToken(t *doproxyv1.Token, file string) {
	end := "it does not expire"
	if t.GetExpireTime() != nil {
		end = "until " + t.GetExpireTime().AsTime().Format(time.RFC3339)
	}
	s.noticef("token %s: %s, %s. It is not shown again.", tokenID(t.GetName()), grantText(t.GetRole(), t.GetPools()), end)
	switch {
	case file != "":
		s.noticef("to use it: --token-file %s, or DOPROXY_API_TOKEN_FILE", file)
	case s.format == "table":
		s.noticef("to use it, save it in a file that only its user can read, and pass that with --token-file or DOPROXY_API_TOKEN_FILE")
	case s.out.isReadableByOthers():
		s.warnf("other users of this machine can read the token file: run `chmod 600` on it, or create another token with --output-file")
	}
}

func tokenID(name string) string { return strings.TrimPrefix(name, "tokens/") }

func (s *session) listTokens() ([]*doproxyv1.Token, error) {
	res, err := s.ListTokens(s.ctx, &doproxyv1.ListTokensRequest{})
	return res.GetTokens(), err
}

func (c *commands) tokenListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List API tokens, without their secrets",
		Example: "  doproxy token list\n  doproxy token list -o json | jq -r '.tokens[].name'",
		RunE: c.run(func(s *session, _ []string) error {
			tokens, err := s.listTokens()
			if err != nil {
				return err
			}
			return list(s, "tokens", tokens, view.TokenColumns(s.opts.Now()), nil, "There are no tokens. Create one with `doproxy token create`.")
		}),
	}
}

func (s *session) revokeToken(req *doproxyv1.RevokeTokenRequest) (*doproxyv1.RevokeTokenResponse, error) {
	res, err := s.RevokeToken(s.ctx, req)
	if s.isGone(err) {
		return &doproxyv1.RevokeTokenResponse{Token: &doproxyv1.Token{Name: req.GetName()}}, nil
	}
	return res, err
}

// isGone tells whether what a request takes away is not found because an earlier attempt, whose answer was lost, took it away.
func (s *session) isGone(err error) bool {
	return status.Code(err) == codes.NotFound && client.DoubtOf(err) != nil
}

func (c *commands) tokenRevokeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "revoke NAME|TOKEN", Short: "Revoke a token immediately, including for calls in progress",
		Long: `Revoke a token immediately, including for calls in progress. Pass its name or the token
itself. Join tokens are accepted too.`,
		Example: "  doproxy token revoke ci\n  doproxy token revoke \"$(cat ci.token)\"",
		ValidArgsFunction: c.offer(1, func(s *session, _ []string) []string {
			tokens, _ := s.listTokens()
			return wordsOf(tokens, func(t *doproxyv1.Token) string {
				return tokenID(t.GetName()) + "\t" + grantText(t.GetRole(), t.GetPools())
			})
		}),
		RunE: c.run(func(s *session, args []string) error {
			switch {
			case secret.IsOfDigitalOcean(args[0]):
				return s.fail(usage("token revoke: this is a DigitalOcean token, not a doproxy API token"),
					"delete it in DigitalOcean's control panel, under API")
			case strings.HasPrefix(args[0], secret.JoinToken) && secret.Has(args[0]):
				return s.revokeJoinTokens("token revoke", args, false)
			}
			name, hash, isToken := auth.ParseToken(args[0]) // the secret itself is sent to nobody
			if !isToken {
				name, hash = tokenID(args[0]), ""
			}
			s.op += " " + name
			res, err := s.revokeToken(&doproxyv1.RevokeTokenRequest{Name: "tokens/" + name, SecretHash: hash})
			if err != nil {
				return err
			}
			return s.outcome(res, "Revoked token %s: calls with it are now rejected.\n", name)
		}),
	}
}
