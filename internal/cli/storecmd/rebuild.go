package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) rebuildCommand() *cobra.Command {
	var fromCloud, yes, dryRun bool
	var uid string
	cmd := &cobra.Command{
		Use: "rebuild --from-cloud --uid UID", GroupID: GroupCluster,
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
	yesFlag(cmd, &yes)
	dryRunFlag(cmd, &dryRun, "show what would be rebuilt")
	cmd.RunE = c.run(func(s *session, _ []string) error {
		if !fromCloud {
			return s.fail(usage("rebuild requires --from-cloud: it rebuilds the inventory from DigitalOcean tags"),
				"to restore pools and settings from a file: `doproxy restore -f FILE`")
		}
		return s.rebuild(uid, yes, dryRun)
	})
	return cmd
}

func (s *session) rebuild(uid string, yes, dryRun bool) error {
	// Asked without a uid, the node says which it remembers.
	plan, err := s.Rebuild(s.ctx, &doproxyv1.RebuildRequest{Uid: uid, ValidateOnly: true})
	if err != nil {
		return err
	}
	if uid == "" {
		return usage("rebuild requires --uid UID of the lost cluster: find it in any backup, or in the droplet tag doproxy:UID")
	}
	s.tell(rebuildText(s.style, uid, plan))
	if dryRun {
		return s.show(map[string]any{"dry_run": true, "rebuild": protoJSON(plan), "adopted": 0, "serving": 0}, "")
	}
	if !yes {
		if err := s.agree("Rebuild the inventory?", "preview with --dry-run, then add --yes"); err != nil {
			return err
		}
	}
	// A second one may find droplets in the store, and is refused then.
	done, err := s.Rebuild(s.ctx, &doproxyv1.RebuildRequest{Uid: uid, Etag: plan.GetEtag()})
	if err != nil {
		if client.DoubtOf(err) != nil {
			return s.fail(err, "check with `doproxy status` whether droplets are being adopted before you retry")
		}
		return err
	}
	until := "serving"
	if done.GetUnknownUid() { // pools made from tags do not say how their droplets are reached
		until = "adopted"
	}
	end, err := s.follow(fmt.Sprintf("droplets.%d.%s", done.GetDroplets(), until), nil, seeWork)
	if err != nil {
		return err
	}
	adopted, serving := end.GetStages()[0].GetCount(), end.GetStages()[1].GetCount()
	return s.outcome(map[string]any{"dry_run": false, "rebuild": protoJSON(done), "adopted": adopted, "serving": serving},
		"Success: %s adopted, %d serving. Compare with `doproxy verify`.\n", counted(adopted, "droplet"), serving)
}

// rebuildText explains what a rebuild does.
func rebuildText(st style, uid string, plan *doproxyv1.RebuildResponse) string {
	plan = cleaned(plan)
	var b strings.Builder
	line := func(format string, args ...any) {
		b.WriteString(wrap(fmt.Sprintf(format, args...), st.width, "  ") + "\n")
	}
	line("The inventory of cluster %s will be rebuilt in the store.", st.bold(clean(uid)))
	names := make([]string, len(plan.GetPools()))
	for i, p := range plan.GetPools() {
		names[i] = fmt.Sprintf("%s (desired %d)", poolID(p.GetName()), p.GetDesired())
	}
	pools := noneOr(listed(names))
	if plan.GetUnknownUid() {
		b.WriteString(st.yellow(wrap(st.sign("▲", "!")+" The nodes do not know this uid and will switch to it: make sure that no other "+
			"load balancers use it.", st.width, "  ")) + "\n")
		line("Pools: %s, as currently defined. Others are recreated from droplet tags. Restore templates and settings with `doproxy "+
			"restore -f FILE`.", pools)
	} else {
		line("Pools: %s, from the node's cached copy.", pools)
	}
	line("Droplets: %s expected at DigitalOcean.", countedAs(int(plan.GetDroplets()), "droplet is", "droplets are"))
	line("Every droplet tagged doproxy:%s is adopted. None is created, changed or deleted, and HAProxy keeps serving.", clean(uid))
	return b.String()
}
