package launch

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// checkSites requests each pool's URL at the cluster's address, and returns warnings of those that fail their clients although they
// pass their health checks. s may be nil.
func (l *launcher) checkSites(ctx context.Context, s *pb.GetStatusResponse, address string) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()

	for _, p := range s.GetPools() {
		isAsleep := p.GetServing() == 0 // a request could buy a droplet
		if isAsleep || p.GetBackend().GetMaintenance() != nil {
			continue
		}
		site, err := url.Parse(view.PoolURL(p, s))
		if err != nil || !strings.HasPrefix(site.Scheme, "http") {
			continue
		}
		if problem := l.siteProblem(ctx, site, address); problem != "" {
			warnings = append(warnings, fmt.Sprintf("pool %s: %s %s", view.ID(p.GetName()), site, problem))
		}
	}
	return warnings
}

// siteProblem returns what is wrong with a site's response and how to fix it, or "" if nothing is known to be.
// It uses plain HTTP, because a new cluster has neither DNS records nor certificates.
func (l *launcher) siteProblem(ctx context.Context, site *url.URL, address string) string {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(address, "80")+site.RequestURI(), http.NoBody)
	if err != nil {
		return ""
	}
	request.Host = site.Host
	transport := &http.Transport{DialContext: l.ssh.dial, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()

	if response.StatusCode >= http.StatusInternalServerError {
		return fmt.Sprintf("responds with status %d, although its health check passes: fix the error in the application's log",
			response.StatusCode)
	}
	target, err := response.Location()
	if err != nil {
		return ""
	}
	forcesHTTPS := target.Scheme == "https" && target.Host == site.Host
	if !forcesHTTPS || site.Scheme == "https" {
		return ""
	}
	if conn, err := l.ssh.dial(ctx, "tcp", net.JoinHostPort(address, "443")); err == nil {
		conn.Close()
		return ""
	}
	return "redirects to HTTPS, which the load balancers do not serve: add a domain to ingress.https, or turn off the application's redirect"
}
