package applycmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// guardOptions say how strictly a command's releases are judged.
type guardOptions struct {
	skip, requireVerified bool
}

func (g *guardOptions) flags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&g.skip, "skip-guard", false, "roll out this release even if it fails its requests")
	cmd.Flags().BoolVar(&g.requireVerified, "require-verified", false, "exit with 4 if the release completes unverified")
}

// check rejects flags that contradict each other. waits says whether the command waits for its rollouts.
func (g *guardOptions) check(waits bool) error {
	switch {
	case g.requireVerified && g.skip:
		return clierr.Usagef("--require-verified needs the guard that --skip-guard turns off: remove one of them")
	case g.requireVerified && !waits:
		return clierr.Usagef("--require-verified needs the result that --no-wait does not wait for: remove one of them")
	}
	return nil
}

// verify returns an error if the flags require verified releases, and a pool of the command or one linked to it has none.
func (g *guardOptions) verify(s *session.Session, done applyResult) error {
	if !g.requireVerified {
		return nil
	}
	for _, res := range done.pools {
		if res.GetPool().GetMembers() != nil {
			continue
		}
		for _, pool := range append([]string{res.GetPool().GetName()}, res.GetLinkedPools()...) {
			r, err := s.GetRollout(s.Ctx, &doproxyv1.GetRolloutRequest{Name: api.RolloutName(output.PoolID(pool))})
			if err != nil {
				return err
			}
			if why := whyUnverified(output.Sanitized(r)); why != "" {
				message := fmt.Sprintf("generation %d of pool %s is unverified: %s", r.GetGeneration(), output.PoolID(pool), why)
				return s.Fail(api.OperationStopped(pool, message, unverifiedFix(r)))
			}
		}
	}
	return nil
}

func unverifiedFix(r *doproxyv1.Rollout) string {
	if r.GetGeneration() <= 1 {
		return "the pool keeps its droplets: check the application, and deploy a fix"
	}
	return "nothing was rolled back: check the application, or roll back"
}

// whyUnverified returns "" for a release that is verified, or that has no guard, such as a worker's or a first one that cannot be probed.
func whyUnverified(r *doproxyv1.Rollout) string {
	switch guard := r.GetGuard(); {
	case view.IsUntried(r):
		return "the pool has no droplets to try it on"
	case r.GetPhase() != string(inventory.RolloutComplete):
		return "its rollout has not completed"
	case guard != nil && guard.GetVerdict() != string(inventory.VerdictPassed):
		return guard.GetMessage()
	}
	return ""
}
