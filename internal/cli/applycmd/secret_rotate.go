package applycmd

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func secretRotateCommand(c *session.CLI) *cobra.Command {
	req, yes := new(doproxyv1.RotateSecretKeyRequest), false
	cmd := &cobra.Command{
		Use: "rotate-key", Short: "Encrypt all pools' secrets with a new key",
		Long: `Create a new key, and re-encrypt the secrets and registry passwords of all pools. Each pool
with secrets starts a rollout, which does not repeat its release command. The command does
not wait for these rollouts.

The values stay the same. After a leak, change them once you have rotated the key.`,
		Example: "  doproxy secret rotate-key\n  doproxy secret rotate-key --resume --yes",
	}
	cmd.Flags().BoolVar(&req.Resume, "resume", false, "keep the current key, and re-encrypt the pools that use an earlier one")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	command.DryRunFlag(cmd, &req.ValidateOnly, "show which pools would change")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return rotateSecretKey(s, req, yes) })
	return cmd
}

func rotateSecretKey(s *session.Session, req *doproxyv1.RotateSecretKeyRequest, yes bool) error {
	res, err := s.RotateSecretKey(s.Ctx, &doproxyv1.RotateSecretKeyRequest{Resume: req.GetResume(), ValidateOnly: true})
	switch {
	case err != nil:
		return err
	case req.GetValidateOnly():
		return showRotation(s, req, res)
	}
	var replaced []string
	for _, p := range res.GetPools() {
		if p.GetReplacesDroplets() {
			replaced = append(replaced, output.PoolID(output.Sanitize(p.GetPool())))
		}
	}
	if len(replaced) > 0 && !yes {
		if err := s.Confirm("Replace the droplets of "+view.List(replaced)+"?", "preview with --dry-run, then add --yes"); err != nil {
			return err
		}
	}
	if res, err = s.RotateSecretKey(s.Ctx, req); err != nil {
		return s.Fail(err, "run the command again; add --resume if `doproxy events` shows that the key was rotated")
	}
	return showRotation(s, req, res)
}

// showRotation prints the result, and fails if a pool was skipped.
func showRotation(s *session.Session, req *doproxyv1.RotateSecretKeyRequest, res *doproxyv1.RotateSecretKeyResponse) error {
	dryRun, skipped := req.GetValidateOnly(), 0
	var lines []string
	if !req.GetResume() {
		lines = append(lines, output.If(dryRun, "Would rotate", "Rotated")+" the key.")
	}
	for _, p := range res.GetPools() {
		name := output.PoolID(output.Sanitize(p.GetPool()))
		line := output.If(dryRun, "Would re-encrypt", "Re-encrypted") + " pool " + name
		switch {
		case p.GetSkipReason() != "":
			line = output.If(dryRun, "Would skip", "Skipped") + " pool " + name + ": " + output.Sanitize(p.GetSkipReason())
			skipped++
		case p.GetReplacesDroplets():
			line += output.If(dryRun, " and replace its droplets", "; follow its rollout with `doproxy rollout status "+name+"`")
		}
		lines = append(lines, line+".")
	}
	if len(res.GetPools()) == 0 {
		lines = append(lines, "No pool uses an earlier key.")
	}
	err := s.Show(map[string]any{"dry_run": dryRun, "pools": output.ProtoList(res.GetPools())}, strings.Join(lines, "\n")+"\n")
	if err != nil || dryRun || skipped == 0 {
		return err
	}
	return clierr.New(clierr.ExitFailed, errors.New("an earlier key is still in use by "+view.Counted(skipped, "pool")),
		"see `doproxy status`, then run `doproxy secret rotate-key --resume`")
}
