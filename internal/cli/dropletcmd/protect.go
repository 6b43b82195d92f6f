package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) protectCommand() *cobra.Command {
	cmd := c.protectionCommand("protect", true)
	cmd.Short = "Protect droplets from deletion"
	cmd.Long = `Protect droplets from deletion until doproxy unprotect. Scale-in removes other droplets,
delete requests are rejected, and a droplet that misses its health deadline is kept.
This does not prevent deleting the droplet directly at DigitalOcean.`
	cmd.Example = "  doproxy protect web-3\n  doproxy protect 0 4202645"
	return cmd
}

func (c *commands) unprotectCommand() *cobra.Command {
	cmd := c.protectionCommand("unprotect", false)
	cmd.Short = "Remove deletion protection from droplets"
	cmd.Long = `Remove deletion protection from droplets. If protection kept a pool above its desired
size, the surplus droplets are removed immediately: preview them with --dry-run.`
	cmd.Example = "  doproxy unprotect web-3 --dry-run\n  doproxy unprotect web-3"
	return cmd
}

func (c *commands) protectionCommand(verb string, protected bool) *cobra.Command {
	req := &doproxyv1.SetDropletProtectionRequest{Protected: protected}
	cmd := &cobra.Command{
		Use: verb + " INDEX|NAME|ID ...", GroupID: GroupDroplets,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return argumentError("specify the droplets to " + verb + ": INDEX, NAME or ID")
			}
			return nil
		},
		ValidArgsFunction: c.completeDroplets(),
	}
	dryRunFlag(cmd, &req.ValidateOnly, "show the effect")
	cmd.RunE = c.run(func(s *session, args []string) error {
		which, err := s.pickDroplets(args)
		if err != nil {
			return err
		}
		req.Names, req.Etag = which.names, which.etag
		return s.setProtection(req)
	})
	return cmd
}

func (s *session) setProtection(req *doproxyv1.SetDropletProtectionRequest) error {
	res, err := s.SetDropletProtection(s.ctx, req)
	if err != nil {
		return err
	}
	text := view.Each(res.GetDroplets(), func(d *doproxyv1.Droplet) string {
		is := either(req.GetValidateOnly(), "could be deleted", "may be deleted")
		if d.GetProtected() {
			is = either(req.GetValidateOnly(), "would be protected from deletion", "protected from deletion")
		}
		return fmt.Sprintf("%s (id: %s): %s.\n", clean(d.GetHostname()), idOf(d.GetId()), is)
	})
	if req.GetValidateOnly() {
		text += forecastText(s.style, res.GetForecast())
	}
	return s.show(map[string]any{"dry_run": req.GetValidateOnly(), "droplets": protoList(res.GetDroplets())}, text)
}
