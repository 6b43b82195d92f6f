package cli

import "github.com/spf13/cobra"

// dryRunFlag has a command do what is said, and change nothing.
func dryRunFlag(cmd *cobra.Command, dryRun *bool, what string) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, what+" without changing anything")
}

func yesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "skip the confirmation prompt")
}

// requestIDFlag is for requests that the client gives a random id if they have none.
func requestIDFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().StringVar(id, "request-id", "", "idempotency key: requests with the same ID run once within an hour (default random)")
}

// completeWith offers words for the value of a flag, and no files.
func completeWith(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}
