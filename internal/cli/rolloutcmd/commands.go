package cli

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) rolloutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollout", GroupID: groupPools,
		Short: "Manage deployments: rolling updates, canaries and rollbacks",
		Long: `Changing a pool's template starts a rollout (rolling update): outdated droplets are replaced
a few at a time while the others keep serving. See docs/deployments.md for examples.`,
		Example: "  doproxy rollout status web --watch\n  doproxy rollout history web\n  doproxy rollout undo web",
	}
	cmd.AddCommand(c.rolloutStatusCommand(), c.rolloutHistoryCommand(), c.rolloutPauseCommand(), c.rolloutResumeCommand(),
		c.rolloutPromoteCommand(), c.rolloutUndoCommand(), c.rolloutRestartCommand())
	return cmd
}

func (c *commands) rolloutStatusCommand() *cobra.Command {
	var watch bool
	var generation int64
	cmd := &cobra.Command{
		Use: "status POOL", Short: "Show a rollout's progress and what blocks it",
		Long: `Show the progress of a pool's rollout and what blocks it.

With --watch, wait for it to finish. The exit code is 4 if the rollout needs manual action, 5 if
another generation superseded it, and 7 if it makes no progress for rollout.healthy_deadline.
After an automatic rollback it exits 5, unless --generation names the rollback itself.`,
		Example: "  doproxy rollout status web\n  doproxy rollout status web --watch --generation 4 --timeout 30m",
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "wait for the rollout to finish")
	cmd.Flags().Int64Var(&generation, "generation", 0, "only the rollout of this generation (default: the current one)")
	cmd.RunE = c.run(func(s *session, args []string) error {
		if err := checkGeneration(cmd, "generation", args[0]); err != nil {
			return err
		}
		pool := poolID(args[0])
		if watch {
			m, err := s.followRollout(pool, generation)
			if err != nil {
				return err
			}
			return s.show(m, rolloutText(s.style, s.opts.Now(), m))
		}
		req := &doproxyv1.WatchRolloutRequest{Name: api.RolloutName(pool), Generation: generation}
		now, err := first(s, client.Retry{Repeat: true}, s.WatchRollout, req)
		if err != nil {
			return err
		}
		return s.show(now, rolloutText(s.style, s.opts.Now(), now))
	})
	return cmd
}

func (c *commands) rolloutHistoryCommand() *cobra.Command {
	var secrets bool
	cmd := &cobra.Command{
		Use: "history POOL", Short: "List a pool's recent templates: who changed what, and the outcome",
		Example: "  doproxy rollout history web\n  doproxy rollout history web -o json | jq '.generations[0].template'",
	}
	cmd.Flags().BoolVar(&secrets, "secrets", false, "with -o json, include user data instead of its hash")
	cmd.RunE = c.run(func(s *session, args []string) error {
		res, err := s.listGenerations(args[0], secrets)
		if err != nil {
			return err
		}
		return list(s, "generations", res.GetGenerations(), view.GenerationColumns, view.GenerationLine, "")
	})
	return cmd
}

func (s *session) listGenerations(pool string, secrets bool) (*doproxyv1.ListGenerationsResponse, error) {
	return s.ListGenerations(s.ctx, &doproxyv1.ListGenerationsRequest{Parent: poolName(pool), Secrets: secrets})
}

func (c *commands) rolloutPauseCommand() *cobra.Command {
	req := &doproxyv1.PauseRolloutRequest{}
	cmd := &cobra.Command{
		Use: "pause POOL", Short: "Pause a rollout; scaling and self-healing continue",
		Long: `Pause a rollout in progress. Failed droplets are still replaced, and the pool still scales.
Template changes made during the pause wait too.`,
		Example: "  doproxy rollout pause web --reason \"errors in the log\"",
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to show in the status")
	steer := steeringFlags(cmd, &req.ValidateOnly, nil)
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Name = api.RolloutName(poolID(args[0]))
		r, err := s.PauseRollout(s.ctx, req)
		return s.steered(steer, "pause", steering{rollout: r}, err)
	})
	return cmd
}

func (c *commands) rolloutResumeCommand() *cobra.Command {
	req := &doproxyv1.ResumeRolloutRequest{}
	cmd := &cobra.Command{
		Use: "resume POOL", Short: "Resume or start a paused rollout and wait for it",
		Long: `Resume a rollout that was paused, is waiting for a manual start, or had an inconclusive
canary. An inconclusive canary is evaluated again.`,
		Example: "  doproxy rollout resume web",
	}
	steer := steeringFlags(cmd, &req.ValidateOnly, waitFlags(cmd))
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Name = api.RolloutName(poolID(args[0]))
		r, err := s.ResumeRollout(s.ctx, req)
		return s.steered(steer, "resume", steering{rollout: r}, err)
	})
	return cmd
}

func (c *commands) rolloutPromoteCommand() *cobra.Command {
	req := &doproxyv1.PromoteRolloutRequest{}
	cmd := &cobra.Command{
		Use: "promote POOL", Short: "Promote a canary regardless of its metrics and wait for the rollout",
		Example: "  doproxy rollout status web\n  doproxy rollout promote web --generation 4",
	}
	cmd.Flags().Int64Var(&req.Generation, "generation", 0,
		"promote only the canary of this generation (default: the current one)")
	steer := steeringFlags(cmd, &req.ValidateOnly, waitFlags(cmd))
	cmd.RunE = c.run(func(s *session, args []string) error {
		if err := checkGeneration(cmd, "generation", args[0]); err != nil {
			return err
		}
		req.Name = api.RolloutName(poolID(args[0]))
		r, err := s.PromoteRollout(s.ctx, req)
		return s.steered(steer, "promote", steering{rollout: r}, err)
	})
	return cmd
}

func (c *commands) rolloutUndoCommand() *cobra.Command {
	req := &doproxyv1.UndoRolloutRequest{}
	cmd := &cobra.Command{
		Use: "undo POOL", Aliases: []string{"rollback"}, Short: "Roll back to an earlier template (alias: rollback)",
		Long: `Roll a pool back to the last fully deployed template before the current one, or with --to
to any generation in its history, and wait for the result. The rollback starts immediately,
without a canary, even if the rollout is paused. Droplets that already match are kept.

Revert your pool file too, or the next doproxy apply deploys its template again.`,
		Example: "  doproxy rollout undo web --dry-run\n  doproxy rollout undo web --to 2",
	}
	cmd.Flags().Int64Var(&req.ToGeneration, "to", 0, "`GENERATION` to roll back to (default: the last fully deployed one)")
	_ = cmd.RegisterFlagCompletionFunc("to", c.completeGenerations())
	requestIDFlag(cmd, &req.RequestId)
	steer := steeringFlags(cmd, &req.ValidateOnly, waitFlags(cmd))
	cmd.RunE = c.run(func(s *session, args []string) error {
		if err := checkGeneration(cmd, "to", args[0]); err != nil {
			return err
		}
		req.Name = api.RolloutName(poolID(args[0]))
		res, err := s.UndoRollout(s.ctx, req)
		return s.steered(steer, "undo", steering{rollout: res.GetRollout(), restored: res.GetRestoredGeneration(),
			changes: res.GetChanges(), forecast: res.GetForecast()}, err)
	})
	return cmd
}

func (c *commands) rolloutRestartCommand() *cobra.Command {
	req := &doproxyv1.RestartRolloutRequest{}
	cmd := &cobra.Command{
		Use: "restart POOL", Short: "Replace all droplets without changing the template",
		Long: `Replace all droplets of a pool, a few at a time, without changing the template. Use this
to pick up a change in something that the template references, such as a user data file on
the nodes, or to replace adopted droplets.`,
		Example: "  doproxy rollout restart web --dry-run",
	}
	requestIDFlag(cmd, &req.RequestId)
	steer := steeringFlags(cmd, &req.ValidateOnly, waitFlags(cmd))
	cmd.RunE = c.run(func(s *session, args []string) error {
		req.Name = api.RolloutName(poolID(args[0]))
		res, err := s.RestartRollout(s.ctx, req)
		return s.steered(steer, "restart", steering{rollout: res.GetRollout(), forecast: res.GetForecast()}, err)
	})
	return cmd
}

// steerFlags are those of all commands that change a rollout.
type steerFlags struct {
	dryRun *bool
	wait   func() bool // nil: there is nothing to wait for
}

func steeringFlags(cmd *cobra.Command, dryRun *bool, wait func() bool) steerFlags {
	dryRunFlag(cmd, dryRun, "show the effect")
	return steerFlags{dryRun: dryRun, wait: wait}
}

// steering is the answer to a request that changes a rollout.
type steering struct {
	rollout  *doproxyv1.Rollout
	restored int64
	changes  []*doproxyv1.FieldChange
	forecast *doproxyv1.RolloutForecast
}

// steered shows what came of a request, and follows the rollout to its end.
func (s *session) steered(flags steerFlags, verb string, done steering, err error) error {
	if err != nil {
		return err
	}
	pool := view.RolloutPool(done.rollout)
	s.tell(steeredText(s.style, verb, pool, done, *flags.dryRun))
	out := map[string]any{"dry_run": *flags.dryRun, "rollout": protoJSON(done.rollout), "forecast": orNull(done.forecast)}
	if flags.wait != nil && flags.wait() && !*flags.dryRun {
		m, err := s.followRollout(pool, done.rollout.GetGeneration())
		if err != nil {
			return err
		}
		out["rollout"] = protoJSON(m.GetRollout())
		s.tell(rolledOutText(s.style, m.GetRollout()))
	}
	return s.show(out, "")
}

// followRollout shows how the rollout of a generation comes along, the present one if that is 0, and returns its end.
func (s *session) followRollout(pool string, generation int64) (*doproxyv1.WatchRolloutResponse, error) {
	name := "pools." + pool + "." + api.OperationRollout
	if generation > 0 {
		name += "." + strconv.FormatInt(generation, 10)
	}
	req := &doproxyv1.WatchRolloutRequest{Name: api.RolloutName(pool), Generation: generation}
	last, err := s.follow(name, byRequest(s, s.WatchRollout, req), "resume waiting with `doproxy rollout status "+pool+" --watch`")
	return last.GetRollout(), err
}

// checkGeneration refuses a flag that was given and cannot be the number of a generation: zero would pass for none given.
func checkGeneration(cmd *cobra.Command, flag, pool string) error {
	number, err := cmd.Flags().GetInt64(flag)
	if err == nil && number <= 0 && cmd.Flags().Changed(flag) {
		return usage("--%s %d: must be a generation listed by `doproxy rollout history %s`", flag, number, poolID(pool))
	}
	return err
}

// completeGenerations offers the generations of the pool that was named.
func (c *commands) completeGenerations() completer {
	return c.offer(0, func(s *session, args []string) []string {
		if len(args) == 0 {
			return nil
		}
		res, _ := s.listGenerations(args[0], false)
		return wordsOf(res.GetGenerations(), func(g *doproxyv1.GenerationTemplate) string {
			if g.GetGeneration().GetEndTime() == nil {
				return ""
			}
			return fmt.Sprintf("%d\t%s", g.GetGeneration().GetNumber(), view.GenerationText(g))
		})
	})
}
