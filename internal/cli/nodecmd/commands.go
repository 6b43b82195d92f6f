package nodecmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(nodeCommand(c), failoverCommand(c), reloadCommand(c), generateCommand(c))
}

func nodeCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "node", Aliases: []string{"nodes"}, GroupID: command.GroupCluster,
		Short: "List, show, drain, undrain, restart, replace or delete nodes",
		Example: "  doproxy node list\n  doproxy node drain lb-2 --reason \"kernel update\"\n  doproxy node undrain lb-2\n" +
			"  doproxy node restart --all\n  doproxy node delete lb-3",
	}
	cmd.AddCommand(nodeDrainCommand(c), nodeRestartCommand(c), nodeReplaceCommand(c), nodeUpgradeCommand(c))
	command.Add(c, cmd, []command.Spec{{
		Use: "list", Short: "List all nodes, including unresponsive ones", Example: "  doproxy node list -o json | jq -r '.nodes[].name'",
		Run: runNodeList, Default: true,
	}, {
		Use: "show NODE", Short: "Show one node: its state, addresses, versions and problems", Example: "  doproxy node show lb-2",
		Run: runNodeShow,
	}, {
		Use: "undrain NODE", Short: "Put a drained node back into service",
		Long: "Put a drained node back into service. It receives reserved IPs and DNS records again\n" +
			"after it has been healthy for ingress.settle_after.",
		Example: "  doproxy node undrain lb-2",
		Change:  runNodeUndrain,
	}, {
		Use: "delete NODE", Short: "Delete the record of a permanently lost node",
		Long: "Delete the record of an unresponsive node, but not its droplet. A live node is rejected.\n" +
			"If the node does return, it registers again.",
		Example:  "  doproxy node delete lb-3",
		Complete: command.CompleteNodes(c, 1, true),
		Change:   runNodeForget,
	}})
	return cmd
}

func runNodeList(s *session.Session, _ []string) error {
	nodes, err := s.Nodes()
	if err != nil {
		return err
	}
	now := s.Options.Now()
	err = session.ShowList(s, "nodes", nodes, view.NodeColumns(0), func(n *doproxyv1.Node) string { return view.NodeLine(now, n) },
		"There are no live nodes.")
	if s.Format == "table" {
		s.Print(s.Style.Findings(now, view.NodeFindings(nodes)))
	}
	return err
}

func runNodeShow(s *session.Session, args []string) error {
	n, err := s.GetNode(s.Ctx, &doproxyv1.GetNodeRequest{Name: output.NodeName(args[0])})
	if err != nil {
		return err
	}
	now, shown := s.Options.Now(), output.Sanitized(n)
	if s.Format != "table" {
		return s.Show(n, view.NodeLine(now, shown))
	}
	s.Print(render.Details(s.Style, now, shown, view.NodeFindings([]*doproxyv1.Node{shown})))
	return nil
}

func nodeDrainCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.DrainNodeRequest{}
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Take a node out of service for maintenance without downtime",
		Long: `Take a node out of service: move its reserved IPs, remove its DNS records and let its
sessions finish. The command waits for that, and warns if restarting the node would end
the store's quorum. Ctrl-C stops waiting but does not cancel the drain; use node undrain
for that.`,
		Example: "  doproxy node drain lb-2 --reason \"kernel update\"",
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to show in the status")
	cmd.Flags().BoolVar(&req.NoWait, "no-wait", false, "return as soon as the request is stored")
	command.DryRunFlag(cmd, &req.ValidateOnly, "show what would move")
	cmd.Flags().BoolVar(&req.Force, "force", false, "drain it even if no other node is eligible for its traffic")
	cmd.Flags().BoolVar(&req.Leave, "leave", false, "decommission the node: forget it once it stops responding")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req.Name = output.NodeName(args[0])
		return drain(s, req)
	})
	return cmd
}

func drain(s *session.Session, req *doproxyv1.DrainNodeRequest) error {
	id := output.NodeID(req.GetName())
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	if req.GetForce() {
		warnOfOverride(s, func(node string) bool { return node != req.GetName() })
	}
	m, err := progress.FirstResponse(s, progress.Idempotent, s.DrainNode, req)
	if err != nil {
		return err
	}
	warning := m.GetRestartWarning()
	text := "Requested: drain " + id + ".\n"
	if req.GetValidateOnly() {
		text = render.DrainForecast(s.Style, id, output.Sanitized(m))
	}
	if !isBrief {
		last, err := progress.Follow(s, "nodes."+id+"."+api.OperationDrain,
			"resume waiting with `doproxy node drain "+id+"`, or cancel with `doproxy node undrain "+id+"`")
		if err != nil {
			return err
		}
		m, text = last.GetDrain(), id+" is drained and safe to restart.\n"
		if warning != "" && m != nil {
			m.RestartWarning = warning
			text = id + " is drained.\n"
		}
	}
	if warning != "" && !req.GetValidateOnly() {
		s.Warnf("%s", output.Sanitize(warning))
	}
	return s.Show(map[string]any{"dry_run": req.GetValidateOnly(), "drain": output.ProtoJSON(m)}, text)
}

func runNodeUndrain(s *session.Session, args []string, dryRun bool) error {
	id := output.NodeID(args[0])
	res, err := s.UndrainNode(s.Ctx, &doproxyv1.UndrainNodeRequest{Name: output.NodeName(id), ValidateOnly: dryRun})
	if err != nil {
		return err
	}
	return s.Showf(map[string]any{"dry_run": dryRun, "node": output.ProtoJSON(res)},
		output.If(dryRun, "Would put %s back into service.\n", "Success: %s is back in service.\n"), id)
}

func runNodeForget(s *session.Session, args []string, dryRun bool) error {
	id := output.NodeID(args[0])
	if !dryRun {
		if err := s.ConfirmContext(); err != nil {
			return err
		}
	}
	// This call is not retried, because a retry would fail with NotFound.
	_, err := s.DeleteNode(s.Ctx, &doproxyv1.DeleteNodeRequest{Name: output.NodeName(id), ValidateOnly: dryRun})
	if err != nil {
		return err
	}
	return s.Showf(map[string]any{"dry_run": dryRun, "forgotten": output.NodeName(id)},
		output.If(dryRun, "Would forget %s.\n", "Success: %s forgotten.\n"), id)
}
