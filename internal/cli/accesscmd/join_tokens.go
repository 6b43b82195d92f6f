package accesscmd

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	"github.com/doproxy/doproxy/inventory/secret"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func joinTokenID(name string) string { return strings.TrimPrefix(name, "joinTokens/") }

func joinTokens(s *session.Session) ([]*doproxyv1.JoinToken, error) {
	res, err := s.ListJoinTokens(s.Ctx, &doproxyv1.ListJoinTokensRequest{})
	return res.GetJoinTokens(), err
}

func runJoinTokenList(s *session.Session, _ []string) error {
	tokens, err := joinTokens(s)
	if err != nil {
		return err
	}
	return session.ShowList(s, "join_tokens", tokens, view.JoinTokenColumns(s.Options.Now()), nil, "There are no unused join tokens.")
}

func joinTokenRevokeCommand(c *session.CLI) *cobra.Command {
	all := false
	cmd := &cobra.Command{
		Use: "revoke ID|TOKEN... | --all", Short: "Revoke join tokens",
		Long: `Revoke unused join tokens. Nodes that have already joined are not affected: use
doproxy cluster member delete for those.`,
		Example: "  doproxy cluster token revoke 5f1d0c9a33be7a10\n  doproxy cluster token revoke --all",
		ValidArgsFunction: command.Complete(c, 0, func(s *session.Session, _ []string) []string {
			tokens, _ := joinTokens(s)
			return output.Names(tokens, func(t *doproxyv1.JoinToken) string {
				return joinTokenID(t.GetName()) + "\texpires " + view.Expiry(s.Options.Now(), t.GetExpireTime())
			})
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, "revoke all join tokens")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		return revokeJoinTokens(s, "cluster token revoke", args, all)
	})
	return cmd
}

// revokeJoinTokens revokes join tokens given by ID or in full. Only IDs are sent to the server.
func revokeJoinTokens(s *session.Session, op string, given []string, all bool) error {
	if all == (len(given) > 0) {
		return clierr.Usagef("%s: specify token IDs from `doproxy cluster token list`, or use --all", op)
	}
	req := &doproxyv1.RevokeJoinTokensRequest{All: all}
	for _, id := range given {
		if secret.Has(id) {
			token, err := pki.ParseToken(id)
			if err != nil {
				return &clierr.Failure{Op: s.Op, Err: err, Exit: clierr.ExitUsage}
			}
			id = token.ID
		}
		req.Names = append(req.Names, "joinTokens/"+joinTokenID(id))
	}
	res, err := s.RevokeJoinTokens(s.Ctx, req)
	if err != nil {
		return s.FailUncertain("doproxy cluster token list", err)
	}
	return s.Showf(map[string]any{"revoked": output.ProtoList(res.GetJoinTokens())}, "Revoked %s.\n",
		view.Counted(len(res.GetJoinTokens()), "join token"))
}

// minTTL and maxTTL match the server's limits on a join token's lifetime.
const minTTL, maxTTL = time.Minute, 720 * time.Hour

// JoinTokenCommand returns the token subcommand of `doproxy cluster`.
func JoinTokenCommand(c *session.CLI) *cobra.Command {
	var ttl time.Duration
	cmd := &cobra.Command{
		Use: "token", Short: "Create a join token for one node",
		Long: `Create a secret, single-use join token. When the output is piped, only the token is
printed. Unused tokens can be listed and revoked.`,
		Example: "  doproxy cluster token\n  doproxy cluster token --ttl 10m | ssh lb2 doproxy cluster join -\n" +
			"  doproxy cluster token revoke --all",
	}
	cmd.AddCommand(joinTokenRevokeCommand(c))
	command.Add(c, cmd, []command.Spec{{
		Use: "list", Short: "List unused join tokens, without their secrets",
		Example: "  doproxy cluster token list\n  doproxy cluster token list -o json | jq -r '.join_tokens[].name'",
		Run:     runJoinTokenList,
	}})
	ttl = time.Hour
	command.DurationFlag(cmd.Flags(), &ttl, "ttl", "lifetime of the token, 1m to 720h")
	command.CompleteWith(cmd, "ttl", "10m", "1h", "24h")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		if ttl < minTTL || ttl > maxTTL {
			return clierr.Usagef("--ttl %v: must be 1m to 720h", ttl)
		}
		res, err := s.CreateJoinToken(s.Ctx, &doproxyv1.CreateJoinTokenRequest{Ttl: durationpb.New(ttl)}, client.Changing)
		if err != nil {
			return err
		}
		err = s.Showf(res, "%s\n", res.GetToken())
		if s.Format == "table" {
			left := view.Short(res.GetExpireTime().AsTime().Sub(s.Options.Now()))
			fmt.Fprintf(s.ErrOut, "\nWithin %s, run this on the new node and paste the token:\n  doproxy cluster join -\n", left)
		}
		return err
	})
	return cmd
}
