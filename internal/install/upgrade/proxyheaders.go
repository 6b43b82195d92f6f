package upgrade

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/model/frontproxy"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	proxyHeadersKey = "ingress.strip_proxy_headers"
	// recentRequests is how many of the cluster's last requests show where they come from.
	recentRequests = 1000
)

// checkFrontProxy fails if the changes begin to remove proxy headers while most requests seem to come through a proxy.
func (h *host) checkFrontProxy(ctx context.Context, changes []changedDefault, st *inventory.State, o Options) error {
	isNew := slices.ContainsFunc(changes, func(d changedDefault) bool { return d.key == proxyHeadersKey })
	if !isNew || o.StripsProxyHeaders || !st.Settings.Ingress.StripsByDefault() {
		return nil
	}

	clients, err := h.recentClients(ctx)
	if err != nil {
		return unchecked("whether requests come through a proxy", err, o.Force)
	}
	finding, fix := frontproxy.Describe(frontproxy.SourceOf(clients))
	if finding == "" {
		return nil
	}
	return fmt.Errorf("%s, and the new version removes X-Forwarded-For and similar headers unless they come from a trusted proxy: "+
		"%s, or add --strip-proxy-headers to accept that", finding, fix)
}

// recentClients returns the client of each recent HTTP request. Nodes that have no log contribute none.
func (h *host) recentClients(ctx context.Context) (clients []netip.Addr, err error) {
	err = h.call(ctx, func(ctx context.Context, c *client.Client) error {
		log, err := c.GetAccessLog(ctx, &pb.GetAccessLogRequest{Limit: recentRequests})
		for _, e := range log.GetEntries() {
			if address, err := netip.ParseAddr(e.GetClient()); err == nil && e.GetMethod() != "" {
				clients = append(clients, address)
			}
		}
		return err
	})
	return clients, err
}
