package accesscmd

import (
	"net/netip"
	"net/url"

	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func runPage(s *session.Session, _ []string) error {
	link, err := s.CreatePageLink(s.Ctx, &doproxyv1.CreatePageLinkRequest{})
	if err != nil {
		return err
	}
	err = s.Showf(link, "%s\n", link.GetUrl())
	if s.Format != "json" && s.ErrStyle.Terminal {
		suggestTunnel(s, link.GetUrl())
	}
	return err
}

// suggestTunnel prints an SSH tunnel command if the link has a loopback address.
func suggestTunnel(s *session.Session, link string) {
	to, err := url.Parse(link)
	if err != nil {
		return
	}
	if address, err := netip.ParseAddr(to.Hostname()); err == nil && address.IsLoopback() {
		s.Noticef("the link works once, expires in five minutes, and is only reachable on the load balancer. To open it from your own "+
			"machine, first run: ssh -L %s:%s HOST", to.Port(), to.Host)
	}
}
