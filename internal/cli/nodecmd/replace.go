package nodecmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// replaceOptions are the flags of `node replace`.
type replaceOptions struct{ all, cancel, yes, dryRun, noWait bool }

func nodeReplaceCommand(c *session.CLI) *cobra.Command {
	o := replaceOptions{}
	cmd := &cobra.Command{
		Use: "replace {NODE... | --all | --cancel}", Short: "Replace load balancers with new, patched droplets",
		Long: `Replace load balancers with new droplets, one at a time and regardless of the maintenance
window. Each new node installs security updates. Once it serves, an old one is drained and
deleted. Connections through a reserved IP break when that address moves.

The leader does the work, so Ctrl-C stops waiting but does not cancel the replacements.`,
		Example:           "  doproxy node replace shop-lb-2\n  doproxy node replace --all --yes\n  doproxy node replace --cancel",
		ValidArgsFunction: command.CompleteNodes(c, 0, false),
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.all, "all", false, "replace all load balancers")
	flags.BoolVar(&o.cancel, "cancel", false, "cancel the replacements that have not started")
	flags.BoolVar(&o.noWait, "no-wait", false, "return as soon as the request is stored")
	flags.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt")
	command.DryRunFlag(cmd, &o.dryRun, "show which nodes would be replaced")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		switch {
		case o.all && len(args) > 0:
			return clierr.Usagef("--all cannot be combined with %s: use one or the other", strings.Join(args, " "))
		case !o.all && !o.cancel && len(args) == 0:
			return clierr.Usagef("no node specified: name at least one, or use --all")
		}
		return replaceNodes(s, args, o)
	})
	return cmd
}

func replaceNodes(s *session.Session, names []string, o replaceOptions) error {
	req := &doproxyv1.ReplaceNodesRequest{Cancel: o.cancel, ValidateOnly: true, RequestId: session.NewRequestID()}
	req.Nodes = lists.Map(names, output.NodeName)
	plan, err := s.ReplaceNodes(s.Ctx, req)
	if err != nil {
		return err
	}
	var ids []string
	for _, name := range plan.GetNodes() {
		ids = append(ids, output.NodeID(output.Sanitize(name)))
	}
	for _, warning := range plan.GetWarnings() {
		s.Warnf("%s", output.Sanitize(warning))
	}
	result := map[string]any{"dry_run": o.dryRun, "cancel": o.cancel, "nodes": append([]string{}, plan.GetNodes()...)}
	what := output.If(o.cancel, "cancel the replacement of ", "replace ") + view.List(ids)
	switch {
	case len(ids) == 0:
		return s.Show(result, "No replacement is pending.\n")
	case o.dryRun:
		return s.Show(result, "Would "+what+".\n")
	case !o.yes && !o.cancel:
		if err := s.Confirm("Replace and delete "+view.List(ids)+"?", "preview with --dry-run, then add --yes"); err != nil {
			return err
		}
	}
	req.Nodes, req.ValidateOnly = plan.GetNodes(), false
	res, err := s.ReplaceNodes(s.Ctx, req)
	if err != nil {
		return err
	}
	if o.noWait || o.cancel {
		return s.Show(result, "Requested: "+what+".\n")
	}
	if err := progress.FollowOperation(s, res.GetOperation()); err != nil {
		return err
	}
	return s.Show(result, "Success: replaced "+view.List(ids)+".\n")
}
