package dropletcmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func showCommand(c *session.CLI) *cobra.Command {
	return &cobra.Command{
		Use: "show INDEX|NAME|ID", Short: "Show one droplet: its state, addresses, price and problems",
		Example:           "  doproxy droplet show web-4\n  doproxy droplet show web-4 --json | jq -r .public_ipv4",
		ValidArgsFunction: command.CompleteDroplets(c),
		RunE:              c.Run(runShow),
	}
}

func runShow(s *session.Session, args []string) error {
	which, err := selectDroplets(s, args)
	if err != nil {
		return err
	}
	d, err := getDroplet(s, which.names[0])
	if err != nil {
		return err
	}
	shown := output.Sanitized(d)
	if s.Format != "table" {
		return s.Show(d, view.DropletLine(shown))
	}
	s.Print(render.Details(s.Style, s.Options.Now(), shown, view.DropletFindings([]*doproxyv1.Droplet{shown}, nil)))
	return nil
}

// getDroplet returns the droplet with a hostname, an ID or a resource name. GetDroplet takes only the last.
func getDroplet(s *session.Session, name string) (*doproxyv1.Droplet, error) {
	ref, err := api.ParseDroplet("droplet", name, true)
	if err != nil {
		return nil, clierr.Usagef("%q is not a droplet's hostname, ID or index: see `doproxy droplet list`", name)
	}
	if ref.ID == 0 {
		return s.GetDroplet(s.Ctx, &doproxyv1.GetDropletRequest{Name: api.DropletName(cmp.Or(ref.Pool, api.Wildcard), ref.Hostname)})
	}

	list, err := s.Droplets("")
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list.GetDroplets(), func(d *doproxyv1.Droplet) bool { return d.GetId() == ref.ID })
	if i < 0 {
		return nil, clierr.New(clierr.ExitNotFound, fmt.Errorf("there is no droplet with the ID %d", ref.ID), "see `doproxy droplet list`")
	}
	return list.GetDroplets()[i], nil
}
