package node

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
)

var errNoProbe = errors.New("no request can reach the droplet")

// ProbeHost sends a droplet the first request of Probe as if its pool had only one name, and follows no redirect. Maintenance and the
// pool's access rules and redirects do not apply, because only the application's response is of interest.
func (p Prober) ProbeHost(ctx context.Context, state *inventory.State, d *inventory.Droplet, host string) (rename.Response, error) {
	pool := state.Pools.Get(d.Pool)
	address, backend, isReachable := p.serverOf(state, pool, d)
	if !isReachable {
		return rename.Response{}, errNoProbe
	}

	own := &pool.Backend
	named := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: pool.Name, Backend: inventory.Backend{
		Hosts: []string{host}, Paths: own.Paths, HTTPSOnly: own.HTTPSOnly, RequestHeaders: own.RequestHeaders,
	}}}
	if len(own.Hosts) == 0 && len(own.Routes) > 0 {
		route := own.Routes[0]
		route.Host = host
		named.Backend.Hosts = nil
		named.Backend.Routes = []inventory.Route{route}
	}
	request, ok := p.findRequest(isolate(state, named))
	if !ok {
		return rename.Response{}, errNoProbe
	}

	// A response counts even if its body is cut off.
	response, err := p.send(ctx, &request.probeRequest, address, &backend, func(int) error { return nil })
	if response == nil {
		return rename.Response{}, err
	}
	result := rename.Response{Status: response.status}
	if location, err := url.Parse(response.header.Get("Location")); err == nil && slices.Contains(redirectStatuses, response.status) {
		result.RedirectHost = inventory.CanonicalHost(location.Hostname())
	}
	return result, nil
}
