package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

	"github.com/doproxy/doproxy/api"
)

// joining also copies the store.
var joining = client.Retry{Attempt: 11 * time.Minute}

// leastTTL and mostTTL bound a token's life, as the server does.
const leastTTL, mostTTL = time.Minute, 720 * time.Hour

func (c *commands) clusterCommand() *cobra.Command {
	members := c.clusterMembersCommand()
	cmd := &cobra.Command{
		Use: "cluster", GroupID: GroupCluster,
		Short: "Manage the members of the integrated store (Raft)",
		Long: `Create the integrated store (Raft) and manage its members. Each member is a node with
raft.address in its doproxy.yml. Run init on the first node; the others join with a token
created on a member. High availability requires at least three members.`,
		Example: "  doproxy cluster init                     # on the first node\n  doproxy cluster token                    # on a member, " +
			"for each other node\n  doproxy cluster join - < token           # on the other node\n  doproxy cluster members",
		RunE: members.RunE,
	}
	cmd.AddCommand(c.clusterInitCommand(), c.clusterJoinCommand(), c.clusterTokenCommand(), members,
		c.clusterRemoveCommand(), c.clusterStepDownCommand(), c.clusterRotateCommand())
	return cmd
}

// oneServer refuses several servers where the node that is asked makes the
// difference.
func (s *session) oneServer(op string) error {
	if len(s.Via.Addresses()) > 1 {
		return usage("%s acts on one node, but %d servers are configured: choose one with --server", op, len(s.Via.Addresses()))
	}
	return nil
}

// notFormed makes the end of a change of the members a failure, which says what
// to do if it is not known whether it was done.
func (s *session) notFormed(look string, err error) *Failure {
	isPassing := client.IsPassing(err) || s.ctx.Err() != nil
	if client.DoubtOf(err) != nil && isPassing && client.ReasonOf(err) != api.ReasonOutcomeUnknown { // which says it itself
		return s.fail(err, "the request may have succeeded anyway: check with `"+look+"` before you retry")
	}
	return s.fail(err)
}

// warnOfReplacement says which configuration of HAProxy gives way when the node that is asked belongs to a store.
func (s *session) warnOfReplacement() {
	once := client.Retry{Attempt: 5 * time.Second} // what comes next says what is wrong with the node
	if res, err := s.GetStore(s.ctx, &doproxyv1.GetStoreRequest{}, once); err == nil && res.GetReplacementWarning() != "" {
		s.warnf("%s", res.GetReplacementWarning())
	}
}

func (c *commands) clusterInitCommand() *cobra.Command {
	req := &doproxyv1.InitStoreRequest{}
	cmd := &cobra.Command{
		Use: "init", Short: "Initialize a new store with this node as its first member",
		Long: `Initialize a new store with the connected node as its first member. Run this on one node
only, and join on the others. It fails if the node is already a member, or if the
DigitalOcean account has droplets from a cluster that this node does not know.`,
		Example: "  doproxy cluster init",
		RunE: c.run(func(s *session, _ []string) error {
			if err := s.oneServer("cluster init"); err != nil {
				return err
			}
			s.warnOfReplacement()
			res, err := s.InitStore(s.ctx, req)
			if err != nil {
				return s.notFormed("doproxy store status", err)
			}
			return s.outcome(res, `Success: %s is the first member of store %s.
It is a single point of failure. Add two more nodes, one at a time:
  doproxy cluster token     here, once per node
  doproxy cluster join -    on the new node, then paste the token
`, nodeID(res.GetNode()), res.GetCluster())
		}),
	}
	cmd.Flags().BoolVar(&req.Force, "force", false, "initialize even if the account has droplets from another cluster")
	return cmd
}

func (c *commands) clusterJoinCommand() *cobra.Command {
	var abandon bool
	cmd := &cobra.Command{
		Use: "join TOKEN", Short: "Join this node to a cluster with a join token",
		Long: `Join the connected node to the store that issued the token, and wait until it has caught
up. It becomes a voter after a stabilization period.

Use - to read the token from standard input. A token on the command line is visible in
the process list and the shell history.`,
		Example: "  doproxy cluster join - < token\n  ssh lb1 doproxy cluster token | doproxy cluster join -",
		RunE: c.run(func(s *session, args []string) error {
			if err := s.oneServer("cluster join"); err != nil {
				return err
			}
			s.warnOfReplacement()
			token := args[0]
			if token == "-" {
				var err error
				if s.opts.Interactive(s.in) {
					fmt.Fprint(s.err, "Token: ")
				}
				if token, err = s.readLine(); err != nil {
					return err
				}
			}
			if token = strings.TrimSpace(token); token == "" {
				return s.fail(usage("cluster join: the token is empty"), "create one on a member with `doproxy cluster token`")
			}
			return s.join(token, abandon)
		}),
	}
	cmd.Flags().BoolVar(&abandon, "abandon", false, "discard this node's single-member store, such as one initialized by mistake")
	return cmd
}

func (s *session) join(token string, abandon bool) error {
	res, err := s.JoinStore(s.ctx, &doproxyv1.JoinStoreRequest{Token: token, Abandon: abandon}, joining)
	if err != nil {
		return s.notFormed("doproxy cluster members", err)
	}
	err = s.outcome(res, "Success: %s joined the store and has caught up.\n", nodeID(res.GetNode()))
	if res.GetMembership() != nil {
		s.tell(voterText(s.style, res.GetMembership()))
	}
	return err
}

func (c *commands) clusterTokenCommand() *cobra.Command {
	var ttl time.Duration
	cmd := &cobra.Command{
		Use: "token", Short: "Create a join token for one node",
		Long: `Create a secret, single-use join token. When the output is piped, only the token is
printed. Unused tokens can be listed and revoked.`,
		Example: "  doproxy cluster token\n  doproxy cluster token --ttl 10m | ssh lb2 doproxy cluster join -\n" +
			"  doproxy cluster token revoke --all",
	}
	cmd.AddCommand(c.joinTokenListCommand(), c.joinTokenRevokeCommand())
	ttl = time.Hour
	durationFlag(cmd.Flags(), &ttl, "ttl", "lifetime of the token, 1m to 720h")
	completeWith(cmd, "ttl", "10m", "1h", "24h")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		if ttl < leastTTL || ttl > mostTTL {
			return usage("--ttl %v: must be 1m to 720h", ttl)
		}
		res, err := s.CreateJoinToken(s.ctx, &doproxyv1.CreateJoinTokenRequest{Ttl: durationpb.New(ttl)}, client.Changing)
		if err != nil {
			return err
		}
		err = s.outcome(res, "%s\n", res.GetToken())
		if s.format == "table" {
			left := short(res.GetExpireTime().AsTime().Sub(s.opts.Now()))
			fmt.Fprintf(s.err, "\nWithin %s, run this on the new node and paste the token:\n  doproxy cluster join -\n", left)
		}
		return err
	})
	return cmd
}

func (c *commands) clusterMembersCommand() *cobra.Command {
	return &cobra.Command{
		Use: "members", Short: "List the store's members and its failure tolerance",
		Example: "  doproxy cluster members\n  doproxy cluster members -o json | jq .failure_tolerance",
		RunE: c.run(func(s *session, _ []string) error {
			m, err := s.members()
			if err != nil {
				return err
			}
			if s.format == "json" {
				return s.show(m, "")
			}
			err = list(s, "members", m.GetMembers(), view.MemberColumns, view.MemberLine, "")
			s.tell(s.style.memberNotes(s.opts.Now(), m))
			return err
		}),
	}
}

// members asks one node after the other until one knows them.
func (s *session) members() (*doproxyv1.Membership, error) {
	var res *doproxyv1.Store
	err := s.Try(s.ctx, client.Reading, func(ctx context.Context, _ func()) (err error) {
		res, err = s.GetStore(ctx, &doproxyv1.GetStoreRequest{})
		if err == nil && res.GetError() != "" {
			err = status.Error(codes.Unavailable, res.GetError())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if res.GetMembership() == nil {
		why := fmt.Errorf("%s uses %s, whose members doproxy does not manage", nodeID(clean(res.GetNode())), clean(res.GetType()))
		return nil, exitWith(ExitRefused, why, "to use the integrated store, set raft.address in the node's doproxy.yml, restart its "+
			"agent, then run `doproxy cluster init` or `doproxy cluster join`")
	}
	return res.GetMembership(), nil
}

func (c *commands) clusterRemoveCommand() *cobra.Command {
	req := &doproxyv1.RemoveMemberRequest{}
	cmd := &cobra.Command{
		Use: "remove NODE", Short: "Permanently remove a member from the store",
		Long: `Show the remaining members, ask for confirmation, and remove the member. A removed node
must join again to return. The request is rejected if too few healthy members would
remain for a quorum.`,
		Example:           "  doproxy cluster remove lb3 --dry-run\n  doproxy cluster remove lb3",
		ValidArgsFunction: c.completeMember(),
	}
	cmd.Flags().BoolVar(&req.Force, "force", false, "remove it even if the store loses quorum")
	planning := planningFlags(cmd, "show the remaining members")
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Node = nodeName(args[0])
		if req.Node == "" {
			return usage("cluster remove: the node name is empty: see `doproxy cluster members`")
		}
		plan, err := s.RemoveMember(s.ctx, &doproxyv1.RemoveMemberRequest{Node: req.GetNode(), Force: req.GetForce(), ValidateOnly: true})
		if err != nil {
			return err
		}
		question := "Remove " + clean(nodeID(req.GetNode())) + "?"
		return s.planned(planning, "remove", plan, removalText(s.style, s.opts.Now(), plan), question, func() error {
			req.Etag = plan.GetEtag() // what was shown is done, or nothing
			done, err := s.RemoveMember(s.ctx, req)
			if err != nil {
				return s.notFormed("doproxy cluster members", err)
			}
			err = s.outcome(map[string]any{"dry_run": false, "remove": protoJSON(done)}, "Success: %s was removed from the store.\n",
				nodeID(done.GetRemoved().GetNode()))
			s.tell(voterText(s.style, done.GetRemaining()))
			return err
		})
	})
	return cmd
}

func (c *commands) clusterStepDownCommand() *cobra.Command {
	return &cobra.Command{
		Use: "step-down", Short: "Transfer leadership of the store to another member",
		Example: "  doproxy cluster step-down",
		RunE: c.run(func(s *session, _ []string) error {
			res, err := s.StepDown(s.ctx, &doproxyv1.StepDownRequest{})
			from, to := dash(nodeID(res.GetPreviousLeader())), nodeID(res.GetLeader())
			switch {
			case err != nil:
				return s.notFormed("doproxy cluster members", err)
			case to == "":
				return s.outcome(res, "Success: %s stepped down. See the new leader with `doproxy cluster members`.\n", from)
			}
			return s.outcome(res, "Success: %s is the store's leader (previously %s).\n", to, from)
		}),
	}
}

func (c *commands) completeMember() completer {
	return c.offer(1, func(s *session, _ []string) []string {
		m, _ := s.members()
		return wordsOf(m.GetMembers(), func(one *doproxyv1.Member) string {
			return nodeID(one.GetNode()) + "\t" + view.MemberState(s.opts.Now(), one)
		})
	})
}
