package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(statusCommand(c), watchCommand(c), eventsCommand(c), webhookCommand(c), pauseCommand(c), confirmCommand(c),
		topCommand(c), logsCommand(c), verifyCommand(c), versionCommand(c))
	command.Add(c, root, []command.Spec{{
		Use: "operations", GroupID: command.GroupCluster,
		Short:   "List all operations in progress",
		Example: "  doproxy operations\n  doproxy operations -o json | jq -r '.operations[].name'",
		Run:     runOperations,
	}, {
		Use: "follow [NAME]", GroupID: command.GroupCluster,
		Short: "Wait for an operation and show its progress",
		Long: `Wait for an operation from any machine, regardless of who started it. NAME comes from
doproxy operations and is optional if there is only one. The operation may already have
finished. Ctrl-C stops waiting but does not cancel it.`,
		Example:  "  doproxy scale web=5 --no-wait && doproxy follow pools.web.size",
		Complete: completeOperation(c),
		Run:      runFollow,
	}, {
		Use: "resume [POOL]", GroupID: command.GroupCluster,
		Short: "Resume a paused cluster or pool",
		Long: `Resume the cluster, or with POOL one pool. Resuming a pool also lets it create droplets
again after repeated failures. Individually paused pools must be resumed by name.`,
		Example: "  doproxy resume\n  doproxy resume web",
		Change:  runResume,
	}})
}
