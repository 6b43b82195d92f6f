package command

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/session"
)

// DryRunFlag adds --dry-run. what begins its help text.
func DryRunFlag(cmd *cobra.Command, dryRun *bool, what string) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, what+" without changing anything")
}

// YesFlag adds --yes.
func YesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVarP(yes, "yes", "y", false, "skip the confirmation prompt")
}

// RemoveSafeguardsFlag adds --remove-safeguards.
func RemoveSafeguardsFlag(cmd *cobra.Command, remove *bool) {
	cmd.Flags().BoolVar(remove, "remove-safeguards", false, "accept a change that removes a safeguard, which --yes does not")
}

// RequestIDFlag adds --request-id.
func RequestIDFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().StringVar(id, "request-id", "", "idempotency key: requests with the same ID run once within an hour (default random)")
}

// CompleteWith completes a flag with fixed words instead of file names.
func CompleteWith(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}

// WaitFlags adds --no-wait. The returned function reports whether to wait.
func WaitFlags(cmd *cobra.Command) func() bool {
	noWait := cmd.Flags().Bool("no-wait", false, "return as soon as the request is stored")
	return func() bool { return !*noWait }
}

// FollowFlag adds --follow and, for compatibility, a hidden --watch.
func FollowFlag(cmd *cobra.Command, follow *bool, usage string) {
	cmd.Flags().BoolVarP(follow, "follow", "f", false, usage)
	cmd.Flags().BoolVarP(follow, "watch", "w", false, usage)
	_ = cmd.Flags().MarkHidden("watch")
}

// PlanFlags adds --yes and --dry-run for Session.ConfirmPlan.
func PlanFlags(cmd *cobra.Command, what string) *session.PlanFlags {
	p := &session.PlanFlags{}
	YesFlag(cmd, &p.Yes)
	DryRunFlag(cmd, &p.DryRun, what)
	return p
}

// OneFile is a file flag that rejects a second value instead of silently dropping the first.
type OneFile string

// String implements pflag.Value.
func (f *OneFile) String() string { return string(*f) }

// Type implements pflag.Value.
func (*OneFile) Type() string { return "string" }

// Set implements pflag.Value.
func (f *OneFile) Set(name string) error {
	if *f != "" {
		return fmt.Errorf("already set to %s: pass one file, or combine both with a --- line between them", *f)
	}
	*f = OneFile(name)
	return nil
}
