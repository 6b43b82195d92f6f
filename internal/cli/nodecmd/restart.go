package nodecmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// defaultRestartTimeout is how long a node may take to return.
const defaultRestartTimeout = 2 * time.Minute

// restartOptions are the flags of `node restart`.
type restartOptions struct {
	all, drain, force, yes, dryRun, follow, cancel bool

	wait time.Duration // for each node
}

func nodeRestartCommand(c *session.CLI) *cobra.Command {
	o := restartOptions{}
	cmd := &cobra.Command{
		Use: "restart {NODE... | --all | --follow | --cancel}", Short: "Restart agents one at a time (rolling restart or upgrade)",
		Long: `Restart agents one at a time, the leader last. HAProxy keeps serving, so there is no
downtime. A supervisor such as systemd starts each agent with the installed binary: to
upgrade, install the new version on all nodes first.

The next node restarts once the previous agent is running and in sync with the store, and
its HAProxy is back in its earlier state. If a node does not return, the rest are skipped.
The leader coordinates this, so Ctrl-C stops waiting but does not cancel the restarts.

With --drain, each node is drained first and undrained afterwards. In a terminal, the
command prompts before each restart, so that you can upgrade HAProxy or reboot the node.
Like node drain, it warns if that reboot would end the store's quorum.`,
		Example:           "  doproxy node restart --all --dry-run\n  doproxy node restart --all\n  doproxy node restart lb-2 --yes",
		ValidArgsFunction: command.CompleteNodes(c, 0, false),
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.all, "all", false, "restart all nodes")
	flags.BoolVarP(&o.follow, "follow", "f", false, "wait for the restarts in progress")
	flags.BoolVar(&o.cancel, "cancel", false, "cancel the restarts that have not started")
	flags.BoolVar(&o.drain, "drain", false, "drain each node first and undrain it afterwards")
	flags.BoolVar(&o.force, "force", false, "with --drain, drain a node even if no other node is eligible for its traffic")
	o.wait = defaultRestartTimeout
	command.DurationFlag(flags, &o.wait, "wait", "how long to wait for each node to return")
	flags.BoolVarP(&o.yes, "yes", "y", false, "skip the confirmation prompt")
	flags.BoolVar(&o.dryRun, "dry-run", false, "validate the request and show the order without changing anything")
	cmd.MarkFlagsMutuallyExclusive("all", "follow", "cancel")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		switch {
		case o.all && len(args) > 0:
			return clierr.Usagef("--all cannot be combined with %s: use one or the other", strings.Join(args, " "))
		case (o.follow || o.cancel) && len(args) > 0:
			return clierr.Usagef("%s: --follow and --cancel apply to all restarts in progress and take no node names", strings.Join(args, " "))
		case o.follow:
			return followRestarts(s, false)
		case o.cancel:
			return cancelRestarts(s)
		case !o.all && len(args) == 0:
			return clierr.Usagef("no node specified: name at least one, or use --all")
		case o.wait <= 0:
			return clierr.Usagef("--wait %v: must be greater than 0s, such as 2m", o.wait)
		}
		return restartAgents(s, args, o)
	})
	return cmd
}

func restartAgents(s *session.Session, names []string, o restartOptions) error {
	isAsking := !o.yes && s.Options.Interactive(s.In)
	req := &doproxyv1.RestartAgentsRequest{Drain: o.drain, Confirm: o.drain && isAsking, Timeout: durationpb.New(o.wait), ValidateOnly: true,
		Force: o.force, RequestId: session.NewRequestID()}
	req.Nodes = lists.Map(names, output.NodeName)
	plan, err := s.RestartAgents(s.Ctx, req)
	if err != nil {
		return err
	}
	if o.force {
		warnOfOverride(s, func(string) bool { return true })
	}
	if o.drain {
		for _, a := range plan.GetAgents() {
			warnOfQuorum(s, a.GetNode())
		}
	}
	agents := "the agents of " + view.List(nodeIDs(plan)) + ", one at a time"
	if len(plan.GetAgents()) == 1 {
		agents = "the agent of " + nodeIDs(plan)[0]
	}
	if o.dryRun {
		return s.Show(restartsJSON(plan, true), "Would restart "+agents+".\n"+
			output.If(o.drain, "Would drain each node first and undrain it afterwards.\n", ""))
	}
	if !o.yes {
		if err := s.Confirm("Restart "+agents+"?", "preview with --dry-run, then add --yes"); err != nil {
			return err
		}
	}
	req.ValidateOnly = false
	if _, err := s.RestartAgents(s.Ctx, req); err != nil {
		return err
	}
	return followRestarts(s, isAsking)
}

// warnOfQuorum warns if a reboot of the node would end the store's quorum now. The dry run of a drain has that warning.
func warnOfQuorum(s *session.Session, node string) {
	req := &doproxyv1.DrainNodeRequest{Name: node, ValidateOnly: true, Force: true}
	m, err := progress.FirstResponse(s, client.Retry{Repeat: true}, s.DrainNode, req)
	if err != nil {
		s.Warnf("cannot check whether the store's quorum needs %s: %s", output.NodeID(output.Sanitize(node)), output.Sanitize(err.Error()))
		return
	}
	if warning := m.GetRestartWarning(); warning != "" {
		s.Warnf("%s", output.Sanitize(warning))
	}
}

// nodeIDs returns the names of the nodes in a restart plan.
func nodeIDs(plan *doproxyv1.RestartAgentsResponse) (names []string) {
	for _, a := range plan.GetAgents() {
		names = append(names, output.NodeID(output.Sanitize(a.GetNode())))
	}
	return names
}

// followRestarts waits for a rolling restart. If isAsking is set, it prompts at each drained node.
func followRestarts(s *session.Session, isAsking bool) error {
	for {
		last, err := progress.Follow(s, api.OperationRestart,
			"resume waiting with `doproxy node restart --follow`, or cancel with `doproxy node restart --cancel`")
		if err == nil || last.GetState() != doproxyv1.Operation_STATE_WAITING {
			return showRestarts(s, last, err)
		}

		warnOfQuorum(s, last.GetTarget()) // a member may have failed since the request
		if !isAsking {
			return showRestarts(s, last, err)
		}
		fmt.Fprintf(s.ErrOut, "%s is drained. If you want to replace HAProxy or reboot, do it now; Enter restarts the agent: ",
			output.NodeID(output.Sanitize(last.GetTarget())))
		if _, err := s.ReadLine(); err != nil {
			return err
		}
		req := &doproxyv1.RestartAgentsRequest{Nodes: []string{last.GetTarget()}, RequestId: session.NewRequestID()}
		if _, err := s.RestartAgents(s.Ctx, req); err != nil {
			return err
		}
	}
}

// showRestarts prints the restarted agents and returns err, attributed to the failed node.
func showRestarts(s *session.Session, last *doproxyv1.Operation, err error) error {
	if f, ok := errors.AsType[*clierr.Failure](err); ok && last.GetState() == doproxyv1.Operation_STATE_FAILED {
		f.Op, f.Exit = s.Op+" "+output.NodeID(last.GetTarget()), clierr.ExitFailed
	}
	if s.Format == "json" {
		if err != nil {
			return err
		}
		return s.Show(restartsJSON(last.GetRestart(), false), "")
	}
	for _, agent := range last.GetItems() {
		if agent.GetState() == doproxyv1.Operation_STATE_SUCCEEDED {
			fmt.Fprintf(s.Out, "Success: %s restarted: %s.\n", output.Sanitize(agent.GetName()), output.Sanitize(agent.GetMessage()))
		}
	}
	return err
}

// restartsJSON returns the JSON output of node restart.
func restartsJSON(m *doproxyv1.RestartAgentsResponse, isDryRun bool) any {
	list := make([]map[string]any, len(m.GetAgents()))
	for i, a := range m.GetAgents() {
		list[i] = map[string]any{"node": a.GetNode(), "version_before": a.GetVersion(), "version": nil}
		if a.GetNextVersion() != "" {
			list[i]["version"] = a.GetNextVersion()
		}
	}
	return map[string]any{"dry_run": isDryRun, "restarted": list}
}

// cancelRestarts cancels the remaining restarts and waits for the current one.
func cancelRestarts(s *session.Session) error {
	m, err := s.CancelOperation(s.Ctx, &doproxyv1.CancelOperationRequest{Name: api.OperationName(api.OperationRestart)})
	if err != nil {
		return err
	}
	return s.Show(restartsJSON(m.GetRestart(), false), "Requested: cancel the remaining restarts.\n")
}
