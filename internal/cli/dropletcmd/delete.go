package dropletcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func deleteCommand(c *session.CLI) *cobra.Command {
	var req struct {
		id             string
		noWait, dryRun bool
	}
	cmd := &cobra.Command{
		Use:   "delete INDEX|NAME|ID ...",
		Short: "Drain and delete specific droplets",
		Long: `Drain the droplets, remove them from every HAProxy, delete them, and lower the desired
size accordingly. If any of them cannot be deleted, the whole request is rejected.

A number below 10,000 is an INDEX from the last doproxy droplet list in this terminal, and is
rejected if the inventory has changed since. A larger number is a DigitalOcean ID.
Ctrl-C stops waiting but does not cancel the request.`,
		Example: "  doproxy droplet delete 0\n  doproxy droplet delete auto-nginx-3 4202645",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return clierr.ArgumentError("specify the droplets to delete: INDEX, NAME or ID")
			}
			return nil
		},
		ValidArgsFunction: command.CompleteDroplets(c),
	}
	cmd.Flags().BoolVar(&req.noWait, "no-wait", false, "return as soon as the request is stored")
	command.DryRunFlag(cmd, &req.dryRun, "show what would be deleted and the new cost")
	command.RequestIDFlag(cmd, &req.id)
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		which, err := selectDroplets(s, args)
		if err != nil {
			return err
		}
		if !req.dryRun {
			if err := s.ConfirmContext(); err != nil {
				return err
			}
		}
		if req.id == "" {
			req.id = session.NewRequestID()
		}
		return deleteDroplets(s, &doproxyv1.DeleteDropletsRequest{
			Names: which.names, Etag: which.etag, RequestId: req.id, ValidateOnly: req.dryRun, NoWait: req.noWait,
		})
	})
	return cmd
}

func deleteDroplets(s *session.Session, req *doproxyv1.DeleteDropletsRequest) error {
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	res, err := progress.FirstResponse(s, progress.Idempotent, s.DeleteDroplets, req)
	warnOfStranding(s, res.GetProgress().GetDroplets())
	p, err := followRequest(s, req.GetRequestId(), isBrief, res.GetProgress(), err)
	if err != nil {
		return err
	}
	text := successLines(p.GetDeletedDroplets(), deletedVerb)
	if isBrief {
		verb := output.If(req.GetValidateOnly(), "Would delete", "Requested: delete")
		text = view.Each(p.GetDroplets(), func(d *doproxyv1.Droplet) string {
			return fmt.Sprintf("%s %s (pvt ip: %s, id: %s) from %s.\n", verb, output.Sanitize(d.GetHostname()),
				output.OrDash(output.Sanitize(d.GetPrivateIpv4())),
				output.DropletID(d.GetId()), output.PoolID(output.Sanitize(d.GetPool())))
		}) + render.ForecastText(s.Style, res.GetForecast())
	}
	return showProgress(s, req.GetRequestId(), req.GetValidateOnly(), p, res.GetForecast(), text)
}
