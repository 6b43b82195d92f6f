package cli

import (
	"net/netip"
	"net/url"

	"github.com/spf13/cobra"

	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) pageCommand() *cobra.Command {
	return &cobra.Command{
		Use: "page", Aliases: []string{"ui"}, GroupID: groupAccess, Short: "Print a login link for the web UI",
		Long: `Print a link to the web UI (dashboard) of the connected node. The link logs you in with
your current identity. It works once and expires after five minutes.`,
		Example: "  doproxy page\n  xdg-open \"$(doproxy page)\"",
		RunE: c.run(func(s *session, _ []string) error {
			link, err := s.CreatePageLink(s.ctx, &doproxyv1.CreatePageLinkRequest{})
			if err != nil {
				return err
			}
			err = s.outcome(link, "%s\n", link.GetUrl())
			if s.format != "json" && s.errStyle.terminal {
				s.explainPage(link.GetUrl())
			}
			return err
		}),
	}
}

// explainPage says how a browser on another machine opens a link that leads to the node itself.
func (s *session) explainPage(link string) {
	to, err := url.Parse(link)
	if err != nil {
		return
	}
	if address, err := netip.ParseAddr(to.Hostname()); err == nil && address.IsLoopback() {
		s.noticef("the link works once, expires in five minutes, and is only reachable on the load balancer. To open it from your own "+
			"machine, first run: ssh -L %s:%s HOST", to.Port(), to.Host)
	}
}
