package accesscmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

func tokenCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", GroupID: command.GroupAccess, Aliases: []string{"tokens"},
		Short: "Manage API tokens and their roles (RBAC)",
		Example: "  doproxy token create --name ci --role operator --pool web --expires 90d --output-file ci.token\n" +
			"  doproxy token list\n  doproxy token revoke ci",
	}
	cmd.AddCommand(tokenCreateCommand(c))
	command.Add(c, cmd, []command.Spec{{
		Use: "list", Short: "List API tokens, without their secrets",
		Example: "  doproxy token list\n  doproxy token list -o json | jq -r '.tokens[].name'",
		Run:     runTokenList, Default: true,
	}, {
		Use: "revoke NAME|TOKEN", Short: "Revoke a token immediately, including for calls in progress",
		Long: `Revoke a token immediately, including for calls in progress. Pass its name or the token
itself. Join tokens are accepted too.`,
		Example:  "  doproxy token revoke ci\n  doproxy token revoke \"$(cat ci.token)\"",
		Complete: command.Complete(c, 1, tokenCandidates),
		Run:      runTokenRevoke,
	}})
	return cmd
}

func tokenCreateCommand(c *session.CLI) *cobra.Command {
	g, file, allowApply := grant{}, "", false
	cmd := &cobra.Command{
		Use: "create", Short: "Create an API token",
		Long: `Create an API token and write it to standard output, or to a file that only you can read.
The token is shown only once: the cluster stores only its hash.`,
		Example: "  doproxy token create --name ci --role operator --pool web --expires 90d --output-file ci.token\n" +
			"  doproxy token create --name deploy --role operator | vault kv put secret/doproxy token=-",
	}
	addGrantFlags(cmd, &g)
	cmd.Flags().BoolVar(&allowApply, "allow-apply", false,
		"let an operator run one-off commands in its --pool and apply it, except routing, tags and user_data_source")
	cmd.Flags().StringVar(&g.expires, "expires", "", "expire the token after this `TIME`, such as 90d or 12h (default never)")
	cmd.Flags().StringVar(&file, "output-file", "", "write the token to this `FILE` (mode 0600) instead of standard output")
	command.CompleteWith(cmd, "expires", "12h", "30d", "90d", "365d")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		token := &doproxyv1.Token{Name: "tokens/" + g.name, AllowApply: allowApply}
		var err error
		if token.Role, token.Pools, err = g.check("token create"); err != nil {
			return err
		}
		if g.expires != "" {
			life, err := parseLifetime(g.expires)
			if err != nil {
				return clierr.Usagef("token create: --expires: %w", err)
			}
			token.ExpireTime = timestamppb.New(s.Options.Now().Add(life))
		}
		return createToken(s, token, file)
	})
	return cmd
}

func createToken(s *session.Session, token *doproxyv1.Token, file string) error {
	const op = "token create"
	if err := checkOverwrite(op, file, "--output-file"); err != nil {
		return err
	}
	res, err := s.CreateToken(s.Ctx, &doproxyv1.CreateTokenRequest{Token: token})
	if err != nil {
		return s.FailUncertain("doproxy token list", err)
	}
	value := output.Sanitize(res.GetValue()) + "\n"
	if file != "" {
		err = inventory.WriteFile(file, []byte(value))
		res.Value = ""
	}
	switch {
	case err != nil:
	case s.Format == "json":
		err = output.WriteJSON(s.Out, output.ProtoJSON(res))
	case file == "":
		_, err = fmt.Fprint(s.Out, value)
	}
	if err == nil {
		err = s.Out.Err()
	}
	if err != nil {
		return revokeUnwritten(s, err, func() error {
			_, err := revokeToken(s, &doproxyv1.RevokeTokenRequest{Name: token.GetName()})
			return err
		})
	}
	if s.Format != "json" {
		explainToken(s, output.Sanitized(res.GetToken()), file)
	}
	return nil
}

// explainToken describes a new token and its use on standard error.
func explainToken(s *session.Session, t *doproxyv1.Token, file string) {
	end := "it does not expire"
	if t.GetExpireTime() != nil {
		end = "until " + t.GetExpireTime().AsTime().Format(time.RFC3339)
	}
	s.Noticef("token %s: %s, %s. It is not shown again.", tokenID(t.GetName()), view.Grant(t.GetRole(), t.GetPools())+view.GrantSuffix(t), end)
	switch {
	case file != "":
		s.Noticef("to use it: --token-file %s, or DOPROXY_API_TOKEN_FILE", file)
	case s.Format == "table":
		s.Noticef("to use it, save it in a file that only its user can read, and pass that with --token-file or DOPROXY_API_TOKEN_FILE")
	case s.Out.IsReadableByOthers():
		s.Warnf("other users of this machine can read the token file: run `chmod 600` on it, or create another token with --output-file")
	}
}

func tokenID(name string) string { return strings.TrimPrefix(name, "tokens/") }

func listTokens(s *session.Session) ([]*doproxyv1.Token, error) {
	res, err := s.ListTokens(s.Ctx, &doproxyv1.ListTokensRequest{})
	return res.GetTokens(), err
}

func runTokenList(s *session.Session, _ []string) error {
	tokens, err := listTokens(s)
	if err != nil {
		return err
	}
	return session.ShowList(s, "tokens", tokens, view.TokenColumns(s.Options.Now()), nil,
		"There are no tokens. Create one with `doproxy token create`.")
}

func revokeToken(s *session.Session, req *doproxyv1.RevokeTokenRequest) (*doproxyv1.RevokeTokenResponse, error) {
	res, err := s.RevokeToken(s.Ctx, req)
	if isAlreadyRevoked(err) {
		return &doproxyv1.RevokeTokenResponse{Token: &doproxyv1.Token{Name: req.GetName()}}, nil
	}
	return res, err
}

// isAlreadyRevoked reports whether err is NotFound after an earlier attempt whose response was lost.
func isAlreadyRevoked(err error) bool {
	return status.Code(err) == codes.NotFound && client.DoubtOf(err) != nil
}

func runTokenRevoke(s *session.Session, args []string) error {
	switch {
	case secret.IsOfDigitalOcean(args[0]):
		return s.Fail(clierr.Usagef("token revoke: this is a DigitalOcean token, not a doproxy API token"),
			"delete it in DigitalOcean's control panel, under API")
	case strings.HasPrefix(args[0], secret.JoinToken) && secret.Has(args[0]):
		return revokeJoinTokens(s, "token revoke", args, false)
	}
	name, hash, isToken := auth.ParseToken(args[0]) // only the hash is sent
	if !isToken {
		name, hash = tokenID(args[0]), ""
	}
	s.Op += " " + name
	res, err := revokeToken(s, &doproxyv1.RevokeTokenRequest{Name: "tokens/" + name, SecretHash: hash})
	if err != nil {
		return err
	}
	if err := checkRemaining(s, name); err != nil {
		return err
	}
	return s.Showf(res, "Revoked token %s: calls with it are now rejected.\n", name)
}

func tokenCandidates(s *session.Session, _ []string) []string {
	tokens, _ := listTokens(s)
	return output.Names(tokens, func(t *doproxyv1.Token) string {
		return tokenID(t.GetName()) + "\t" + view.Grant(t.GetRole(), t.GetPools())
	})
}
