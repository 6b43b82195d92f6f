package cli

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) nodeCommand() *cobra.Command {
	list := c.run(func(s *session, _ []string) error {
		nodes, err := s.listNodes()
		if err != nil {
			return err
		}
		now := s.opts.Now()
		err = list(s, "nodes", nodes, view.NodeColumns(0), func(n *doproxyv1.Node) string { return view.NodeLine(now, n) },
			"There are no live nodes.")
		if s.format == "table" {
			s.tell(s.style.findings(now, view.NodeFindings(nodes)))
		}
		return err
	})
	cmd := &cobra.Command{
		Use: "node", Aliases: []string{"nodes"}, GroupID: GroupCluster,
		Short: "List, drain, undrain, restart or forget nodes",
		Example: "  doproxy nodes\n  doproxy node drain lb-2 --reason \"kernel update\"\n  doproxy node undrain lb-2\n" +
			"  doproxy node restart --all\n  doproxy node forget lb-3",
		RunE: list,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use: "list", Short: "List all nodes, including unresponsive ones", Example: "  doproxy node list -o json | jq -r '.nodes[].name'",
			RunE: list,
		},
		c.nodeDrainCommand(), c.nodeUndrainCommand(), c.nodeRestartCommand(), c.nodeUpgradeCommand(), c.nodeForgetCommand())
	return cmd
}

func (s *session) listNodes() ([]*doproxyv1.Node, error) {
	req := &doproxyv1.ListNodesRequest{}
	return pages(s, s.ListNodes, req, &req.PageToken, (*doproxyv1.ListNodesResponse).GetNodes)
}

// nodeName makes a resource name of a node's name; both are taken.
func nodeName(node string) string {
	if node == "" {
		return ""
	}
	return "nodes/" + nodeID(node)
}

func (c *commands) nodeDrainCommand() *cobra.Command {
	req := &doproxyv1.DrainNodeRequest{}
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Take a node out of service for maintenance without downtime",
		Long: `Take a node out of service: move its reserved IPs, remove its DNS records and let its
sessions finish. The command waits until the node is safe to restart. Ctrl-C stops
waiting but does not cancel the drain; use node undrain for that.`,
		Example: "  doproxy node drain lb-2 --reason \"kernel update\"",
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to show in the status")
	cmd.Flags().BoolVar(&req.NoWait, "no-wait", false, "return as soon as the request is stored")
	dryRunFlag(cmd, &req.ValidateOnly, "show what would move")
	cmd.Flags().BoolVar(&req.Leave, "leave", false, "decommission the node: forget it once it stops responding")
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Name = nodeName(args[0])
		return s.drain(req)
	})
	return cmd
}

func (s *session) drain(req *doproxyv1.DrainNodeRequest) error {
	id := nodeID(req.GetName())
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	m, err := first(s, asked, s.DrainNode, req)
	if err != nil {
		return err
	}
	text := "Requested: drain " + id + ".\n"
	if req.GetValidateOnly() {
		text = drainForecast(s.style, id, cleaned(m))
	}
	if !isBrief {
		last, err := s.follow("nodes."+id+"."+api.OperationDrain, byRequest(s, s.DrainNode, req),
			"resume waiting with `doproxy node drain "+id+"`, or cancel with `doproxy node undrain "+id+"`")
		if err != nil {
			return err
		}
		m, text = last.GetDrain(), id+" is drained and safe to restart.\n"
	}
	return s.show(map[string]any{"dry_run": req.GetValidateOnly(), "drain": protoJSON(m)}, text)
}

func (c *commands) nodeUndrainCommand() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "undrain NODE", Short: "Put a drained node back into service",
		Long: "Put a drained node back into service. It receives reserved IPs and DNS records again\n" +
			"after it has been healthy for ingress.settle_after.",
		Example: "  doproxy node undrain lb-2",
	}
	dryRunFlag(cmd, &dryRun, "validate the request")
	cmd.RunE = c.run(func(s *session, args []string) error {
		id := nodeID(args[0])
		res, err := s.UndrainNode(s.ctx, &doproxyv1.UndrainNodeRequest{Name: nodeName(id), ValidateOnly: dryRun})
		if err != nil {
			return err
		}
		return s.outcome(map[string]any{"dry_run": dryRun, "node": protoJSON(res)},
			either(dryRun, "Would put %s back into service.\n", "Success: %s is back in service.\n"), id)
	})
	return cmd
}

func (c *commands) nodeForgetCommand() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "forget NODE", Short: "Forget a permanently lost node",
		Long: "Forget an unresponsive node that will not return. A live node cannot be forgotten.\n" +
			"If the node does return, it registers again.",
		Example:           "  doproxy node forget lb-3",
		ValidArgsFunction: c.completeNodes(1, true),
	}
	dryRunFlag(cmd, &dryRun, "validate the request")
	cmd.RunE = c.run(func(s *session, args []string) error {
		id := nodeID(args[0])
		if !dryRun {
			if err := s.agreeToContext(); err != nil {
				return err
			}
		}
		// Sent twice, the second would find no node: it is not repeated.
		_, err := s.DeleteNode(s.ctx, &doproxyv1.DeleteNodeRequest{Name: nodeName(id), ValidateOnly: dryRun})
		if err != nil {
			return err
		}
		return s.outcome(map[string]any{"dry_run": dryRun, "forgotten": nodeName(id)},
			either(dryRun, "Would forget %s.\n", "Success: %s forgotten.\n"), id)
	})
	return cmd
}

func (c *commands) completeNodes(most int, silent bool) completer {
	return c.offer(most, func(s *session, _ []string) []string {
		nodes, _ := s.listNodes()
		return wordsOf(nodes, func(n *doproxyv1.Node) string {
			if silent && n.GetSilentTime() == nil {
				return ""
			}
			state := view.NodeState(n).Text
			if since := cmp.Or(n.GetSilentTime(), n.GetDrainTime()); since != nil {
				state += " for " + ago(s.opts.Now(), since)
			}
			return nodeID(n.GetName()) + "\t" + state
		})
	})
}
