package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/view"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	"github.com/doproxy/doproxy/inventory/secret"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func joinTokenID(name string) string { return strings.TrimPrefix(name, "joinTokens/") }

func (s *session) joinTokens() ([]*doproxyv1.JoinToken, error) {
	res, err := s.ListJoinTokens(s.ctx, &doproxyv1.ListJoinTokensRequest{})
	return res.GetJoinTokens(), err
}

func (c *commands) joinTokenListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List unused join tokens, without their secrets",
		Example: "  doproxy cluster token list\n  doproxy cluster token list -o json | jq -r '.join_tokens[].name'",
		RunE: c.run(func(s *session, _ []string) error {
			tokens, err := s.joinTokens()
			if err != nil {
				return err
			}
			return list(s, "join_tokens", tokens, view.JoinTokenColumns(s.opts.Now()), nil, "There are no unused join tokens.")
		}),
	}
}

func (c *commands) joinTokenRevokeCommand() *cobra.Command {
	all := false
	cmd := &cobra.Command{
		Use: "revoke ID|TOKEN... | --all", Short: "Revoke join tokens",
		Long: `Revoke unused join tokens. Nodes that have already joined are not affected: use
cluster remove for those.`,
		Example: "  doproxy cluster token revoke 5f1d0c9a33be7a10\n  doproxy cluster token revoke --all",
		ValidArgsFunction: c.offer(0, func(s *session, _ []string) []string {
			tokens, _ := s.joinTokens()
			return wordsOf(tokens, func(t *doproxyv1.JoinToken) string {
				return joinTokenID(t.GetName()) + "\texpires " + view.Expiry(s.opts.Now(), t.GetExpireTime())
			})
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "revoke all join tokens")
	cmd.RunE = c.run(func(s *session, args []string) error { return s.revokeJoinTokens("cluster token revoke", args, all) })
	return cmd
}

// revokeJoinTokens takes ids of tokens, and tokens themselves, whose secrets are sent to nobody.
func (s *session) revokeJoinTokens(op string, given []string, all bool) error {
	if all == (len(given) > 0) {
		return usage("%s: specify token IDs from `doproxy cluster token list`, or use --all", op)
	}
	req := &doproxyv1.RevokeJoinTokensRequest{All: all}
	for _, id := range given {
		if secret.Has(id) {
			token, err := pki.ParseToken(id)
			if err != nil {
				return &Failure{Op: s.op, Err: err, Exit: ExitUsage}
			}
			id = token.ID
		}
		req.Names = append(req.Names, "joinTokens/"+joinTokenID(id))
	}
	res, err := s.RevokeJoinTokens(s.ctx, req)
	if err != nil {
		return s.notFormed("doproxy cluster token list", err)
	}
	return s.outcome(map[string]any{"revoked": protoList(res.GetJoinTokens())}, "Revoked %s.\n",
		view.Counted(len(res.GetJoinTokens()), "join token"))
}
