package storecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// joinRetry allows time for copying the store.
var joinRetry = client.Retry{Attempt: 11 * time.Minute}

func clusterCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "cluster", GroupID: command.GroupCluster,
		Short: "Manage the integrated store (Raft), or delete a launched cluster",
		Long: `Create the integrated store (Raft) and manage its members. Each member is a node with
raft.address in its doproxy.yml. Run init on the first node; the others join with a token
created on a member. High availability requires at least three members.`,
		Example: "  doproxy cluster init                     # on the first node\n  doproxy cluster token                    # on a member, " +
			"for each other node\n  doproxy cluster join - < token           # on the other node\n  doproxy cluster member list",
	}
	member := &cobra.Command{Use: "member", Short: "List or delete the store's members"}
	member.AddCommand(clusterRemoveCommand(c))
	cmd.AddCommand(clusterInitCommand(c), clusterJoinCommand(c), member, clusterRotateCommand(c))
	command.Add(c, member, []command.Spec{{
		Use: "list", Short: "List the store's members and its failure tolerance",
		Example: "  doproxy cluster member list\n  doproxy cluster member list -o json | jq .failure_tolerance",
		Run:     runClusterMembers, Default: true,
	}})
	cmd.RunE = member.RunE
	command.Add(c, cmd, []command.Spec{{
		Use: "step-down", Short: "Transfer leadership of the store to another member",
		Example: "  doproxy cluster step-down",
		Run:     runClusterStepDown,
	}})
	return cmd
}

// requireOneServer rejects multiple servers for a command that acts on the connected node.
func requireOneServer(s *session.Session, op string) error {
	if len(s.Via.Addresses()) > 1 {
		return clierr.Usagef("%s acts on one node, but %d servers are configured: choose one with --server", op, len(s.Via.Addresses()))
	}
	return nil
}

// warnConfigReplacement warns if joining a store will replace the node's HAProxy configuration.
func warnConfigReplacement(s *session.Session) {
	once := client.Retry{Attempt: 5 * time.Second} // the next call reports any error
	if res, err := s.GetStore(s.Ctx, &doproxyv1.GetStoreRequest{}, once); err == nil && res.GetReplacementWarning() != "" {
		s.Warnf("%s", res.GetReplacementWarning())
	}
}

func clusterInitCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.InitStoreRequest{}
	cmd := &cobra.Command{
		Use: "init", Short: "Initialize a new store with this node as its first member",
		Long: `Initialize a new store with the connected node as its first member. Run this on one node
only, and join on the others. It fails if the node is already a member, or if the
DigitalOcean account has droplets from a cluster that this node does not know.`,
		Example: "  doproxy cluster init",
		RunE: c.Run(func(s *session.Session, _ []string) error {
			if err := requireOneServer(s, "cluster init"); err != nil {
				return err
			}
			warnConfigReplacement(s)
			res, err := s.InitStore(s.Ctx, req)
			if err != nil {
				return s.FailUncertain("doproxy store status", err)
			}
			if res.GetWarning() != "" {
				s.Warnf("%s", res.GetWarning())
			}
			return s.Showf(res, `Success: %s is the first member of store %s.
It is a single point of failure. Add two more nodes, one at a time:
  doproxy cluster token     here, once per node
  doproxy cluster join -    on the new node, then paste the token
`, output.NodeID(res.GetNode()), res.GetCluster())
		}),
	}
	cmd.Flags().BoolVar(&req.Force, "force", false, "initialize even if the account has droplets from another cluster")
	return cmd
}

func clusterJoinCommand(c *session.CLI) *cobra.Command {
	var abandon bool
	cmd := &cobra.Command{
		Use: "join TOKEN", Short: "Join this node to a cluster with a join token",
		Long: `Join the connected node to the store that issued the token, and wait until it has caught
up. It becomes a voter after a stabilization period.

Use - to read the token from standard input. A token on the command line is visible in
the process list and the shell history.`,
		Example: "  doproxy cluster join - < token\n  ssh lb1 doproxy cluster token | doproxy cluster join -",
		RunE: c.Run(func(s *session.Session, args []string) error {
			if err := requireOneServer(s, "cluster join"); err != nil {
				return err
			}
			warnConfigReplacement(s)
			token := args[0]
			if token == "-" {
				var err error
				if s.Options.Interactive(s.In) {
					fmt.Fprint(s.ErrOut, "Token: ")
				}
				if token, err = s.ReadLine(); err != nil {
					return err
				}
			}
			if token = strings.TrimSpace(token); token == "" {
				return s.Fail(clierr.Usagef("cluster join: the token is empty"), "create one on a member with `doproxy cluster token`")
			}
			return join(s, token, abandon)
		}),
	}
	cmd.Flags().BoolVar(&abandon, "abandon", false, "discard this node's single-member store, such as one initialized by mistake")
	return cmd
}

func join(s *session.Session, token string, abandon bool) error {
	res, err := s.JoinStore(s.Ctx, &doproxyv1.JoinStoreRequest{Token: token, Abandon: abandon}, joinRetry)
	if err != nil {
		return s.FailUncertain("doproxy cluster member list", err)
	}
	err = s.Showf(res, "Success: %s joined the store and has caught up.\n", output.NodeID(res.GetNode()))
	if res.GetMembership() != nil {
		s.Print(render.VoterText(s.Style, res.GetMembership()))
	}
	return err
}

func runClusterMembers(s *session.Session, _ []string) error {
	store, err := getMembers(s)
	if err != nil {
		return err
	}
	m := store.GetMembership()
	if m == nil {
		return s.Show(store.GetEtcd(), render.EtcdText(s.Style, store.GetEtcd(), s.Format == "table"))
	}
	if s.Format == "json" {
		return s.Show(m, "")
	}
	err = session.ShowList(s, "members", m.GetMembers(), view.MemberColumns, view.MemberLine, "")
	s.Print(render.MemberNotes(s.Style, s.Options.Now(), m))
	return err
}

// getMembers tries each server until one returns the members of the integrated store or of etcd.
func getMembers(s *session.Session) (*doproxyv1.Store, error) {
	var res *doproxyv1.Store
	err := s.Try(s.Ctx, client.Reading, func(ctx context.Context, _ func()) (err error) {
		res, err = s.GetStore(ctx, &doproxyv1.GetStoreRequest{})
		if err == nil && res.GetError() != "" {
			err = status.Error(codes.Unavailable, res.GetError())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if res.GetMembership() == nil && res.GetEtcd() == nil {
		why := fmt.Errorf("%s does not report the members of its store", output.NodeID(output.Sanitize(res.GetNode())))
		return nil, clierr.New(clierr.ExitRefused, why, "upgrade the cluster: see `doproxy help docs/upgrading.md`")
	}
	return res, nil
}

func clusterRemoveCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.RemoveMemberRequest{}
	cmd := &cobra.Command{
		Use: "delete NODE", Short: "Permanently remove a member from the store",
		Long: `Show the remaining members, ask for confirmation, and remove the member. A removed node
must join again to return. The request is rejected if too few healthy members would
remain for a quorum.`,
		Example:           "  doproxy cluster member delete lb3 --dry-run\n  doproxy cluster member delete lb3",
		ValidArgsFunction: completeMember(c),
	}
	cmd.Flags().BoolVar(&req.Force, "force", false, "remove it even if the store loses quorum")
	planning := command.PlanFlags(cmd, "show the remaining members")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req.Node = output.NodeName(args[0])
		if req.Node == "" {
			return clierr.Usagef("the node name is empty: see `doproxy cluster member list`")
		}
		plan, err := s.RemoveMember(s.Ctx, &doproxyv1.RemoveMemberRequest{Node: req.GetNode(), Force: req.GetForce(), ValidateOnly: true})
		if err != nil {
			return err
		}
		question := "Remove " + output.Sanitize(output.NodeID(req.GetNode())) + "?"
		return s.ConfirmPlan(planning, "remove", plan, render.RemovalText(s.Style, s.Options.Now(), plan), question, func() error {
			req.Etag = plan.GetEtag() // fail if the plan has changed
			done, err := s.RemoveMember(s.Ctx, req)
			if err != nil {
				return s.FailUncertain("doproxy cluster member list", err)
			}
			err = s.Showf(map[string]any{"dry_run": false, "remove": output.ProtoJSON(done)}, "Success: %s was removed from the store.\n",
				output.NodeID(done.GetRemoved().GetNode()))
			s.Print(render.VoterText(s.Style, done.GetRemaining()))
			return err
		})
	})
	return cmd
}

func runClusterStepDown(s *session.Session, _ []string) error {
	res, err := s.StepDown(s.Ctx, &doproxyv1.StepDownRequest{})
	from, to := output.OrDash(output.NodeID(res.GetPreviousLeader())), output.NodeID(res.GetLeader())
	switch {
	case err != nil:
		return s.FailUncertain("doproxy cluster member list", err)
	case to == "":
		return s.Showf(res, "Success: %s stepped down. See the new leader with `doproxy cluster member list`.\n", from)
	}
	return s.Showf(res, "Success: %s is the store's leader (previously %s).\n", to, from)
}

func completeMember(c *session.CLI) command.Completer {
	return command.Complete(c, 1, func(s *session.Session, _ []string) []string {
		m, _ := getMembers(s)
		return output.Names(m.GetMembership().GetMembers(), func(one *doproxyv1.Member) string {
			return output.NodeID(one.GetNode()) + "\t" + view.MemberState(s.Options.Now(), one)
		})
	})
}
