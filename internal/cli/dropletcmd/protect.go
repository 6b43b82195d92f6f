package dropletcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func protectCommand(c *session.CLI) *cobra.Command {
	cmd := protectionCommand(c, "protect", true)
	cmd.Short = "Protect droplets from deletion"
	cmd.Long = `Protect droplets from deletion until doproxy droplet unprotect. Scale-in removes other droplets,
delete requests are rejected, and a droplet that misses its health deadline is kept.
This does not prevent deleting the droplet directly at DigitalOcean.`
	cmd.Example = "  doproxy droplet protect web-3\n  doproxy droplet protect 0 4202645"
	return cmd
}

func unprotectCommand(c *session.CLI) *cobra.Command {
	cmd := protectionCommand(c, "unprotect", false)
	cmd.Short = "Remove deletion protection from droplets"
	cmd.Long = `Remove deletion protection from droplets. If protection kept a pool above its desired
size, the surplus droplets are removed immediately: preview them with --dry-run.`
	cmd.Example = "  doproxy droplet unprotect web-3 --dry-run\n  doproxy droplet unprotect web-3"
	return cmd
}

func protectionCommand(c *session.CLI, verb string, protected bool) *cobra.Command {
	req := &doproxyv1.SetDropletProtectionRequest{Protected: protected}
	cmd := &cobra.Command{
		Use: verb + " INDEX|NAME|ID ...",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return clierr.ArgumentError("specify the droplets to " + verb + ": INDEX, NAME or ID")
			}
			return nil
		},
		ValidArgsFunction: command.CompleteDroplets(c),
	}
	if !protected {
		cmd.Flags().BoolVar(&req.Close, "close", false, "also close them to their old load balancer")
	}
	command.DryRunFlag(cmd, &req.ValidateOnly, "show the effect")
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		which, err := selectDroplets(s, args)
		if err != nil {
			return err
		}
		req.Names, req.Etag = which.names, which.etag
		return setProtection(s, req)
	})
	return cmd
}

func setProtection(s *session.Session, req *doproxyv1.SetDropletProtectionRequest) error {
	res, err := s.SetDropletProtection(s.Ctx, req)
	if err != nil {
		return err
	}
	text := view.Each(res.GetDroplets(), func(d *doproxyv1.Droplet) string {
		is := output.If(req.GetValidateOnly(), "could be deleted", "may be deleted")
		if d.GetProtected() {
			is = output.If(req.GetValidateOnly(), "would be protected from deletion", "protected from deletion")
		}
		if req.GetClose() {
			is = output.If(req.GetValidateOnly(), "would be closed", "closed") + ", and " + is
		}
		return fmt.Sprintf("%s (id: %s): %s.\n", output.Sanitize(d.GetHostname()), output.DropletID(d.GetId()), is)
	})
	if req.GetValidateOnly() {
		text += render.ForecastText(s.Style, res.GetForecast())
	}
	return s.Show(map[string]any{"dry_run": req.GetValidateOnly(), "droplets": output.ProtoList(res.GetDroplets())}, text)
}
