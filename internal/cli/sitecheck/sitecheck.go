// Package sitecheck requests pools' URLs as a client does, to find sites that fail although they pass their health checks. It only
// warns: the leader judges releases.
package sitecheck

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/ui/view"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	connectTime  = 3 * time.Second
	responseTime = 10 * time.Second
)

// Checker requests the sites of one cluster. It uses plain HTTP, because a new site has neither DNS records nor certificates.
type Checker struct {
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	Address string                // the host and port at which the load balancers serve HTTP
	Status  *pb.GetStatusResponse // may be nil
}

// Warnings sends one request to each serving pool, and describes those that fail. If this machine cannot connect, nothing is known
// about the sites, and there are no warnings.
func (c Checker) Warnings(ctx context.Context, pools []*pb.Pool) []string {
	warnings := make([]string, len(pools))
	var requests sync.WaitGroup
	for i, p := range pools {
		isAsleep := p.GetServing() == 0 // a request could buy a droplet
		if isAsleep || p.GetBackend().GetMaintenance() != nil || p.GetManualMaintenance() != nil {
			continue
		}
		site, err := url.Parse(view.PoolURL(p, c.Status))
		if err != nil || !strings.HasPrefix(site.Scheme, "http") {
			continue
		}
		requests.Go(func() {
			if problem := c.findProblem(ctx, site, p.GetBackend()); problem != "" {
				warnings[i] = fmt.Sprintf("pool %s: %s %s", view.ID(p.GetName()), site, problem)
			}
		})
	}
	requests.Wait()
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}

// findProblem returns what is wrong with a site's response and how to fix it, or "" if nothing is known to be.
func (c Checker) findProblem(ctx context.Context, site *url.URL, backend *pb.Backend) string {
	errHangs := errors.New("no response")
	ctx, cancel := context.WithTimeoutCause(ctx, responseTime, errHangs)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.Address+site.RequestURI(), http.NoBody)
	if err != nil {
		return ""
	}
	request.Host = site.Host
	transport := &http.Transport{DialContext: c.connect, DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if errors.Is(err, errHangs) {
		return fmt.Sprintf("does not respond within %s, although its health check passes: check the application's log, "+
			"and that it can reach its database", responseTime)
	}
	if err != nil {
		return ""
	}
	defer response.Body.Close()

	if cause := likelyCause(response.StatusCode, site.Hostname(), backend); cause != "" {
		return fmt.Sprintf("responds with status %d, although its health check passes: %s", response.StatusCode, cause)
	}
	target, err := response.Location()
	if err != nil {
		return ""
	}
	forcesHTTPS := target.Scheme == "https" && target.Hostname() == site.Hostname()
	if !forcesHTTPS || site.Scheme == "https" {
		return ""
	}
	host, _, _ := net.SplitHostPort(c.Address)
	if conn, err := c.connect(ctx, "tcp", net.JoinHostPort(host, "443")); err == nil {
		conn.Close()
		return ""
	}
	return "redirects to HTTPS, which the load balancers do not serve: add a domain to ingress.https, or turn off the application's redirect"
}

// likelyCause returns why a site may respond to a host name with a status, or "" if that is the status of a site that works.
func likelyCause(status int, host string, backend *pb.Backend) string {
	hostFix := "the application may reject the host name " + host + ": allow it there, as in Django's ALLOWED_HOSTS"
	if len(backend.GetHosts()) == 0 {
		hostFix += ", or list the site's names in backend.hosts"
	}

	switch {
	case status >= http.StatusInternalServerError:
		return "fix the error in the application's log"
	case status == http.StatusForbidden && len(backend.GetAccess()) > 0:
		return "backend.access may deny this machine: if the site is public, change or remove that rule"
	case status == http.StatusBadRequest, status == http.StatusForbidden, status == http.StatusMisdirectedRequest:
		return hostFix
	}
	return ""
}

// connect gives up before responseTime, so that a firewall does not look like a hung application.
func (c Checker) connect(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	return c.Dial(ctx, network, address)
}
