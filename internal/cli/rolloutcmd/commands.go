package rolloutcmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Add adds this package's commands to root.
func Add(c *session.CLI, root *cobra.Command) {
	root.AddCommand(rolloutCommand(c), rollbackCommand(c))
}

func rolloutCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollout", Aliases: []string{"rollouts"}, GroupID: command.GroupPools,
		Short: "Follow and control rolling updates and canaries",
		Long: `Changing a pool's template starts a rollout (rolling update): outdated droplets are replaced
a few at a time while the others keep serving. The manual has examples:

    doproxy help docs/deployments.md`,
		Example: "  doproxy rollout status web --follow\n  doproxy rollout history web\n  doproxy rollback web",
	}
	cmd.AddCommand(rolloutStatusCommand(c), rolloutHistoryCommand(c), rolloutPauseCommand(c), rolloutResumeCommand(c),
		rolloutPromoteCommand(c), rolloutRestartCommand(c))
	return cmd
}

func rolloutStatusCommand(c *session.CLI) *cobra.Command {
	var watch bool
	var generation int64
	cmd := &cobra.Command{
		Use: "status POOL", Aliases: []string{"show"}, Short: "Show a rollout's progress and what blocks it",
		Long: `Show the progress of a pool's rollout and what blocks it.

With --follow, wait for it to finish. The exit code is 4 if the rollout needs manual action, 5 if
another generation superseded it, and 7 if it makes no progress for rollout.healthy_deadline.
After an automatic rollback it exits 5, unless --generation names the rollback itself.`,
		Example: "  doproxy rollout status web\n  doproxy rollout status web --follow --generation 4 --timeout 30m",
	}
	command.FollowFlag(cmd, &watch, "wait for the rollout to finish")
	cmd.Flags().Int64Var(&generation, "generation", 0, "only the rollout of this generation (default: the current one)")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if err := checkGeneration(cmd, "generation", args[0]); err != nil {
			return err
		}
		pool := output.PoolID(args[0])
		if watch {
			m, err := progress.FollowRollout(s, pool, generation)
			if err != nil {
				return err
			}
			return s.Show(m, render.RolloutText(s.Style, s.Options.Now(), m))
		}
		req := &doproxyv1.WatchRolloutRequest{Name: api.RolloutName(pool), Generation: generation}
		now, err := progress.FirstResponse(s, client.Retry{Repeat: true}, s.WatchRollout, req)
		if err != nil {
			return err
		}
		warnOfDivergence(s, pool)
		return s.Show(now, render.RolloutText(s.Style, s.Options.Now(), now))
	})
	return cmd
}

// warnOfDivergence names the droplets that a rollout counts as updated although they run another release.
func warnOfDivergence(s *session.Session, pool string) {
	p, _ := s.Pool(api.PoolName(pool), false) // the warning is not worth failing the command for
	for _, c := range p.GetConditions() {
		if c.GetType() == string(condition.PoolDiverged) {
			s.Warnf("%s; %s", output.Sanitize(c.GetMessage()), output.Sanitize(c.GetFix()))
		}
	}
}

func rolloutHistoryCommand(c *session.CLI) *cobra.Command {
	var secrets bool
	cmd := &cobra.Command{
		Use: "history POOL", Aliases: []string{"list"}, Short: "List a pool's recent templates: who changed what, and the outcome",
		Example: "  doproxy rollout history web\n  doproxy rollout history web -o json | jq '.generations[0].template'",
	}
	cmd.Flags().BoolVar(&secrets, "secrets", false, "with -o json, include user data instead of its hash")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		res, err := listGenerations(s, args[0], secrets)
		if err != nil {
			return err
		}
		err = session.ShowList(s, "generations", res.GetGenerations(), view.GenerationColumns, view.GenerationLine, "")
		if s.Format == "table" {
			s.Print(lastFailureLog(res.GetGenerations()))
		}
		return err
	})
	return cmd
}

// lastFailureLog returns the log of the latest generation that has one, or "". JSON has those of all generations.
func lastFailureLog(history []*doproxyv1.GenerationTemplate) string {
	for _, m := range history {
		if g := m.GetGeneration(); len(g.GetFailureLog()) > 0 {
			return fmt.Sprintf("\nThe log of generation %d:\n", g.GetNumber()) + view.Each(g.GetFailureLog(), output.LogLine)
		}
	}
	return ""
}

func listGenerations(s *session.Session, pool string, secrets bool) (*doproxyv1.ListGenerationsResponse, error) {
	return s.ListGenerations(s.Ctx, &doproxyv1.ListGenerationsRequest{Parent: output.PoolName(pool), Secrets: secrets})
}

func rolloutPauseCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.PauseRolloutRequest{}
	cmd := &cobra.Command{
		Use: "pause POOL", Short: "Pause a rollout, or lock an idle pool against other callers",
		Long: `Pause a rollout in progress. Failed droplets are still replaced, and the pool still scales.
Template changes made during the pause wait too.

If no rollout is in progress, lock the pool until doproxy rollout resume.
Releases of other callers then exit with code 4, and store nothing. Your own
releases still run, and so do rollbacks, self-healing and scaling.`,
		Example: "  doproxy rollout pause web --reason \"errors in the log\"",
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to show in the status")
	steer := addChangeFlags(cmd, &req.ValidateOnly, nil)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req.Name = api.RolloutName(output.PoolID(args[0]))
		r, err := s.PauseRollout(s.Ctx, req)
		if r.GetLock() != nil && r.GetPause() == nil {
			return finishChange(s, steer, "lock", rolloutChange{rollout: r}, err)
		}
		if err == nil && r.GetLock() == nil {
			s.Noticef("the pool is not locked, because a rollout is in progress: other callers' deploys are stored, and start when it resumes")
		}
		return finishChange(s, steer, "pause", rolloutChange{rollout: r}, err)
	})
	return cmd
}

func rolloutResumeCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.ResumeRolloutRequest{}
	cmd := &cobra.Command{
		Use: "resume POOL", Short: "Resume or start a paused rollout, or unlock a pool",
		Long: `Resume a rollout that was paused, is waiting for a manual start, or had an inconclusive
canary. An inconclusive canary is evaluated again.

A failed release command runs again. If its outcome is unknown, --release-command is required.

If nothing is paused, unlock the pool. Only the caller who locked it, or an
admin, may do that.`,
		Example: "  doproxy rollout resume web\n  doproxy rollout resume web --release-command skip",
	}
	cmd.Flags().StringVar(&req.ReleaseCommand, "release-command", "", "`ACTION` for a release command that did not succeed: retry or skip")
	_ = cmd.RegisterFlagCompletionFunc("release-command",
		cobra.FixedCompletions([]string{"retry", "skip"}, cobra.ShellCompDirectiveNoFileComp))
	steer := addChangeFlags(cmd, &req.ValidateOnly, command.WaitFlags(cmd))
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req.Name = api.RolloutName(output.PoolID(args[0]))
		r, err := s.ResumeRollout(s.Ctx, req)
		if r.GetUnlocked() {
			return finishChange(s, changeFlags{dryRun: steer.dryRun}, "unlock", rolloutChange{rollout: r}, err)
		}
		return finishChange(s, steer, "resume", rolloutChange{rollout: r, operation: r.GetOperation(), notes: noteLock(r)}, err)
	})
	return cmd
}

// noteLock says that resuming a rollout has not ended its pool's lock.
func noteLock(r *doproxyv1.Rollout) []string {
	if r.GetLock() == nil {
		return nil
	}
	return []string{fmt.Sprintf("the pool stays locked by %s: another `doproxy rollout resume %s` unlocks it",
		output.Sanitize(r.GetLock().GetCaller()), view.RolloutPool(r))}
}

func rolloutPromoteCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.PromoteRolloutRequest{}
	cmd := &cobra.Command{
		Use: "promote POOL", Short: "Promote a canary regardless of its metrics and wait for the rollout",
		Example: "  doproxy rollout status web\n  doproxy rollout promote web --generation 4",
	}
	cmd.Flags().Int64Var(&req.Generation, "generation", 0,
		"promote only the canary of this generation (default: the current one)")
	steer := addChangeFlags(cmd, &req.ValidateOnly, command.WaitFlags(cmd))
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if err := checkGeneration(cmd, "generation", args[0]); err != nil {
			return err
		}
		req.Name = api.RolloutName(output.PoolID(args[0]))
		r, err := s.PromoteRollout(s.Ctx, req)
		return finishChange(s, steer, "promote", rolloutChange{rollout: r, operation: r.GetOperation()}, err)
	})
	return cmd
}

func rollbackCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.UndoRolloutRequest{}
	cmd := &cobra.Command{
		Use: "rollback POOL", GroupID: command.GroupPools, Short: "Roll a pool back to an earlier release",
		Long: `Roll a pool back to the last release that worked, or with --to to any generation in its
history, and wait for the result. The rollback starts immediately, without a canary, even if the
rollout is paused. Droplets that already match are kept.

Secrets keep their current values unless you pass --with-secrets. Routes and access rules never
change. In a terminal, it asks first if the release has failed before, may reject the name of a
renamed site, or undoes the unfinished change of a secret.

Revert your pool file too, or the next doproxy apply deploys its template again.`,
		Example: "  doproxy rollback web --dry-run\n  doproxy rollback web --to 2\n  doproxy rollback web --with-secrets",
	}
	cmd.Flags().Int64Var(&req.ToGeneration, "to", 0, "`GENERATION` to roll back to (default: the last one that worked)")
	cmd.Flags().BoolVar(&req.WithSecrets, "with-secrets", false, "also restore that release's secrets, even if they were replaced")
	_ = cmd.RegisterFlagCompletionFunc("to", completeGenerations(c))
	var yes bool
	command.YesFlag(cmd, &yes)
	command.RequestIDFlag(cmd, &req.RequestId)
	steer := addChangeFlags(cmd, &req.ValidateOnly, command.WaitFlags(cmd))
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		if err := checkGeneration(cmd, "to", args[0]); err != nil {
			return err
		}
		req.Name = api.RolloutName(output.PoolID(args[0]))
		if canAsk := s.Format != "json" && s.Options.Interactive(s.In); canAsk && !yes && !req.GetValidateOnly() {
			if err := confirmRollback(s, req); err != nil {
				return err
			}
		}
		res, err := s.UndoRollout(s.Ctx, req)
		return finishChange(s, steer, "undo", rolloutChange{rollout: res.GetRollout(), restored: res.GetRestoredGeneration(),
			changes: res.GetChanges(), warnings: render.RollbackWarnings(res), forecast: res.GetForecast(), operation: res.GetOperation(),
			notes: res.GetNotes()}, err)
	})
	return cmd
}

// confirmRollback asks before a rollback that may fail clients. It leaves the errors of its dry run to the request itself, which may be a
// repeat of one that has succeeded.
func confirmRollback(s *session.Session, req *doproxyv1.UndoRolloutRequest) error {
	dryRun := &doproxyv1.UndoRolloutRequest{
		Name: req.GetName(), ToGeneration: req.GetToGeneration(), WithSecrets: req.GetWithSecrets(), ValidateOnly: true,
	}
	plan, _ := s.UndoRollout(s.Ctx, dryRun)
	if !slices.ContainsFunc(plan.GetWarnings(), (*doproxyv1.PoolWarning).GetDisruptive) {
		return nil
	}
	s.PrintWarnings(render.RollbackWarnings(plan))
	return s.Confirm("Roll back anyway?", "confirm it with --yes")
}

func rolloutRestartCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.RestartRolloutRequest{}
	cmd := &cobra.Command{
		Use: "restart POOL", Short: "Replace all droplets without changing the template",
		Long: `Replace all droplets of a pool, a few at a time, without changing the template. Use this
to pick up a change in something that the template references, such as a user data file on
the nodes, or to replace adopted droplets.`,
		Example: "  doproxy rollout restart web --dry-run",
	}
	command.RequestIDFlag(cmd, &req.RequestId)
	steer := addChangeFlags(cmd, &req.ValidateOnly, command.WaitFlags(cmd))
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		req.Name = api.RolloutName(output.PoolID(args[0]))
		res, err := s.RestartRollout(s.Ctx, req)
		return finishChange(s, steer, "restart",
			rolloutChange{rollout: res.GetRollout(), forecast: res.GetForecast(), operation: res.GetOperation()}, err)
	})
	return cmd
}

// changeFlags holds the flags shared by commands that change a rollout.
type changeFlags struct {
	dryRun *bool
	wait   func() bool // nil if the command never waits
}

func addChangeFlags(cmd *cobra.Command, dryRun *bool, wait func() bool) changeFlags {
	command.DryRunFlag(cmd, dryRun, "show the effect")
	return changeFlags{dryRun: dryRun, wait: wait}
}

// rolloutChange is the response to a request that changes a rollout.
type rolloutChange struct {
	rollout   *doproxyv1.Rollout
	restored  int64
	changes   []*doproxyv1.FieldChange
	forecast  *doproxyv1.RolloutForecast
	warnings  []string
	notes     []string
	operation string
}

// finishChange prints the result of a request and, if required, waits for the rollout.
func finishChange(s *session.Session, flags changeFlags, verb string, done rolloutChange, err error) error {
	if err != nil {
		return err
	}
	pool := view.RolloutPool(done.rollout)
	s.Print(changeText(s.Style, verb, pool, done, *flags.dryRun))
	s.Print(render.NoteLines(done.notes))
	s.PrintWarnings(done.warnings)
	out := map[string]any{"dry_run": *flags.dryRun, "rollout": output.ProtoJSON(done.rollout), "forecast": output.OrNull(done.forecast)}
	if len(done.warnings) > 0 {
		out["warnings"] = done.warnings
	}
	if len(done.notes) > 0 {
		out["notes"] = done.notes
	}
	if flags.wait != nil && flags.wait() && !*flags.dryRun {
		last, err := progress.FollowStep(s, done.operation)
		if err != nil {
			return err
		}
		m := last.GetRollout()
		out["rollout"] = output.ProtoJSON(m.GetRollout())
		progress.ShowRolledOut(s, m.GetRollout())
	}
	return s.Show(out, "")
}

// checkGeneration rejects an explicit generation below 1, because 0 would mean unset.
func checkGeneration(cmd *cobra.Command, flag, pool string) error {
	number, err := cmd.Flags().GetInt64(flag)
	if err == nil && number <= 0 && cmd.Flags().Changed(flag) {
		return clierr.Usagef("--%s %d: must be a generation listed by `doproxy rollout history %s`", flag, number, output.PoolID(pool))
	}
	return err
}

// completeGenerations offers the generations of the pool that was named.
func completeGenerations(c *session.CLI) command.Completer {
	return command.Complete(c, 0, func(s *session.Session, args []string) []string {
		if len(args) == 0 {
			return nil
		}
		res, _ := listGenerations(s, args[0], false)
		return output.Names(res.GetGenerations(), func(g *doproxyv1.GenerationTemplate) string {
			if g.GetGeneration().GetEndTime() == nil {
				return ""
			}
			return fmt.Sprintf("%d\t%s", g.GetGeneration().GetNumber(), view.GenerationText(g))
		})
	})
}

// changeText describes a request's effect on a rollout.
func changeText(st output.Style, verb, pool string, done rolloutChange, dryRun bool) string {
	generation := done.rollout.GetGeneration()
	var text string
	switch verb {
	case "pause":
		text = fmt.Sprintf("%s: the rollout of generation %d %s until `doproxy rollout resume %s`.\n", pool, generation,
			output.If(dryRun, "would be paused", "is paused"), pool)
	case "lock":
		text = st.Text(render.LockText(output.Sanitized(done.rollout), output.If(dryRun, "would be", "is")) + "\n")
	case "unlock":
		text = fmt.Sprintf("%s: the pool %s.\n", pool, output.If(dryRun, "would be unlocked", "is unlocked"))
	case "resume":
		text = fmt.Sprintf("%s: the rollout of generation %d %s.\n", pool, generation, output.If(dryRun, "would continue", "continues"))
	case "promote":
		text = fmt.Sprintf("%s: the canary of generation %d %s.\n", pool, generation, output.If(dryRun, "would be promoted", "is promoted"))
	case "undo":
		text = fmt.Sprintf("%s: generation %d %s the template of generation %d again\n", pool, generation, output.If(dryRun, "would have", "has"),
			done.restored)
		if st.Brief {
			text = fmt.Sprintf("%s: %s back to generation %d\n", st.Bold(pool), output.If(dryRun, "would roll", "rolling"), done.restored)
		}
		text += render.ChangesText(st, done.changes)
	case "restart":
		text = fmt.Sprintf("%s: generation %d %s all droplets, using the same template.\n", pool, generation,
			output.If(dryRun, "would replace", "replaces"))
	}
	return text + st.Text(view.RolloutForecastText(done.forecast))
}
