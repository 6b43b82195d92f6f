package dropletcmd

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func closeCommand(c *session.CLI) *cobra.Command {
	var pool string
	req := &doproxyv1.SetDropletProtectionRequest{Close: true}
	cmd := &cobra.Command{
		Use:   "close [POOL]",
		Short: "Close imported droplets to their old load balancer",
		Long: `Close imported droplets, once no client uses their old load balancer. If
firewalls are managed, the pool's firewall then applies to them: only this
cluster's load balancers can reach them, also over SSH, unless the pool allows
others. This cannot be undone.

They also lose their deletion protection, so healing and scale-in treat them
like other droplets. Surplus droplets are removed immediately.`,
		Example: "  doproxy droplet close --dry-run\n  doproxy droplet close web",
	}
	cmd.Flags().StringVar(&pool, "pool", "", "")
	cmd.Flags().BoolVar(&req.Protected, "protect", false, "keep the droplets protected from deletion")
	command.DryRunFlag(cmd, &req.ValidateOnly, "show the effect")
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error { return closeDroplets(s, pool, req) })
	return cmd
}

func closeDroplets(s *session.Session, pool string, req *doproxyv1.SetDropletProtectionRequest) error {
	list, err := s.Droplets(output.PoolName(pool))
	if err != nil {
		return err
	}
	for _, d := range list.GetDroplets() {
		if d.GetOpen() {
			req.Names = append(req.Names, d.GetName())
		}
	}
	if len(req.GetNames()) == 0 {
		return s.Show(map[string]any{"dry_run": req.GetValidateOnly(), "droplets": []any{}}, "No droplets are open.\n")
	}

	if !req.GetValidateOnly() {
		if err := s.ConfirmContext(); err != nil {
			return err
		}
	}
	return setProtection(s, req)
}

// warnOfStranding warns if one of some droplets, which are to be deleted or have no protection, is open.
func warnOfStranding(s *session.Session, droplets []*doproxyv1.Droplet) {
	for _, d := range droplets {
		if d.GetOpen() {
			s.Warnf("%s is still open: %s", output.Sanitize(d.GetHostname()), inventory.StrandsText)
		}
	}
}
