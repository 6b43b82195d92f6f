package command

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// DryRunFlag has a command do what is said, and change nothing.
func DryRunFlag(cmd *cobra.Command, dryRun *bool, what string) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, what+" without changing anything")
}

func YesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "skip the confirmation prompt")
}

// RequestIDFlag is for requests that the client gives a random id if they have none.
func RequestIDFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().StringVar(id, "request-id", "", "idempotency key: requests with the same ID run once within an hour (default random)")
}

// CompleteWith offers words for the value of a flag, and no files.
func CompleteWith(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}

// WaitFlags gives a command that changes pools the flag --no-wait. The function
// says whether to wait. --wait, once needed, is still taken.
func WaitFlags(cmd *cobra.Command) func() bool {
	noWait := cmd.Flags().Bool("no-wait", false, "return as soon as the request is stored")
	wait := cmd.Flags().Bool("wait", true, "wait for the operation to finish")
	_ = cmd.Flags().MarkHidden("wait")
	return func() bool { return *wait && !*noWait }
}

func PlanFlags(cmd *cobra.Command, what string) *session.PlanFlags {
	p := &session.PlanFlags{}
	YesFlag(cmd, &p.Yes)
	DryRunFlag(cmd, &p.DryRun, what)
	return p
}
