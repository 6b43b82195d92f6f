package storecmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func rebuildCommand(c *session.CLI) *cobra.Command {
	var fromCloud, yes, dryRun bool
	var uid string
	cmd := &cobra.Command{
		Use: "rebuild --from-cloud --uid UID", GroupID: command.GroupCluster,
		Short: "Rebuild the inventory after losing the store (disaster recovery)",
		Long: `Rebuild a lost inventory. Pools and settings come from the connected node's cached copy.
Every droplet with the lost cluster's tag, doproxy:UID, is adopted. No droplet is created,
changed or deleted, and HAProxy keeps serving. The store must not contain any droplets.

Without --uid, the command reports the uid that the node has cached. The uid is also in
every backup and droplet tag. Ctrl-C stops waiting but does not cancel the rebuild.`,
		Example: "  doproxy rebuild --from-cloud\n  doproxy rebuild --from-cloud --uid 01K8Z3M1Q5WVH2TB6Y0D4XJ9RC --dry-run\n  doproxy " +
			"rebuild --from-cloud --uid 01K8Z3M1Q5WVH2TB6Y0D4XJ9RC",
	}
	cmd.Flags().BoolVar(&fromCloud, "from-cloud", false, "rebuild from DigitalOcean tags (the only supported source)")
	cmd.Flags().StringVar(&uid, "uid", "", "uid of the lost cluster")
	command.YesFlag(cmd, &yes)
	command.DryRunFlag(cmd, &dryRun, "show what would be rebuilt")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		if !fromCloud {
			return s.Fail(clierr.Usagef("rebuild requires --from-cloud: it rebuilds the inventory from DigitalOcean tags"),
				"to restore pools and settings from a file: `doproxy restore -f FILE`")
		}
		return rebuild(s, uid, yes, dryRun)
	})
	return cmd
}

func rebuild(s *session.Session, uid string, yes, dryRun bool) error {
	// Without a uid, the node reports the one that it has cached.
	plan, err := s.Rebuild(s.Ctx, &doproxyv1.RebuildRequest{Uid: uid, ValidateOnly: true})
	if err != nil {
		return err
	}
	if uid == "" {
		return clierr.Usagef("rebuild requires --uid UID of the lost cluster: find it in any backup, or in the droplet tag doproxy:UID")
	}
	s.Print(render.RebuildText(s.Style, uid, plan))
	if dryRun {
		return s.Show(map[string]any{"dry_run": true, "rebuild": output.ProtoJSON(plan), "adopted": 0, "serving": 0}, "")
	}
	if !yes {
		if err := s.Confirm("Rebuild the inventory?", "preview with --dry-run, then add --yes"); err != nil {
			return err
		}
	}
	// This call is not retried, because it is rejected once the store has droplets.
	done, err := s.Rebuild(s.Ctx, &doproxyv1.RebuildRequest{Uid: uid, Etag: plan.GetEtag()})
	if err != nil {
		if client.DoubtOf(err) != nil {
			return s.Fail(err, "check with `doproxy status` whether droplets are being adopted before you retry")
		}
		return err
	}
	until := "serving"
	if done.GetUnknownUid() { // pools recreated from tags have no backend settings
		until = "adopted"
	}
	end, err := progress.Follow(s, fmt.Sprintf("droplets.%d.%s", done.GetDroplets(), until), progress.StatusHint)
	if err != nil {
		return err
	}
	adopted, serving := end.GetStages()[0].GetCount(), end.GetStages()[1].GetCount()
	return s.Showf(map[string]any{"dry_run": false, "rebuild": output.ProtoJSON(done), "adopted": adopted, "serving": serving},
		"Success: %s adopted, %d serving. Compare with `doproxy verify`.\n", view.Counted(adopted, "droplet"), serving)
}
