package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// maxChecksTime bounds all checks of one probe. It ends before a caller's verdict.MaxProbeTime, so that the result counts.
	maxChecksTime = verdict.MaxProbeTime - time.Second
	// timeAfterTimeout is what the remaining checks have together once one has timed out. They still run, because otherwise a check that
	// always hangs would hide the failures of those after it.
	timeAfterTimeout = 2 * time.Second
)

// checkVisit is a declared check, with the requests that it makes.
type checkVisit struct {
	inventory.RolloutCheck
	chain *redirectChain
}

// runChecks is Probe for a pool with declared checks. A check that lacks time only because an earlier one timed out is not reported.
func (p Prober) runChecks(ctx context.Context, state *inventory.State, pool *inventory.Pool, address netip.AddrPort, b *haproxy.Backend,
) (isKnown bool, failure error) {
	var failed verdict.ChecksError
	deadline := time.Now().Add(maxChecksTime)
	hasTimedOut := false
	for _, check := range pool.RolloutChecks() {
		first, ok := p.chooseCheckRequest(state, pool, check.Path)
		if !ok {
			return false, nil
		}

		limited, cancel := context.WithDeadline(ctx, deadline)
		err := p.runCheck(limited, checkVisit{check, newRedirectChain(&first, pool, p.Base.Binds)}, address, b)
		isCutShort := limited.Err() != nil
		cancel()

		switch {
		case err == nil:
			continue
		case ctx.Err() != nil:
			return false, nil
		case isCutShort && hasTimedOut:
			return true, failed
		case isCutShort:
			err = fmt.Errorf("GET %s: the checks take longer than %s together", describeURL(first.public), maxChecksTime)
			return true, append(failed, verdict.FailedCheck{Path: check.Path, Err: err})
		}

		failed = append(failed, verdict.FailedCheck{Path: check.Path, Err: err})
		if !hasTimedOut && isTimeout(err) {
			hasTimedOut = true
			deadline = time.Now().Add(min(timeAfterTimeout, time.Until(deadline)))
		}
	}

	if len(failed) == 0 {
		return true, nil
	}
	return true, failed
}

func isTimeout(err error) bool {
	return errors.Is(err, errNoResponse) || errors.Is(err, verdict.ErrStalled)
}

// runCheck sends the requests of one check, until a response has a status that the check accepts.
func (p Prober) runCheck(ctx context.Context, check checkVisit, address netip.AddrPort, b *haproxy.Backend) error {
	first := &check.chain.first.probeRequest
	for request := first; request != nil; {
		var next *probeRequest
		response, err := p.send(ctx, request, address, b, check.judgeStatus)
		if err == nil && !check.accepts(response.status) {
			next, err = check.follow(request, response)
		}
		if err != nil {
			return fmt.Errorf("GET %s: %.300w (expected status %s)", describeRequest(request, first), err, check.Status)
		}
		request = next
	}
	return nil
}

func (c checkVisit) accepts(status int) bool {
	return haproxy.Backend{HealthyStatus: c.Status}.IsHealthy(status)
}

// judgeStatus returns an error for a status that neither passes nor is a redirect to follow.
func (c checkVisit) judgeStatus(status int) error {
	if c.accepts(status) || slices.Contains(redirectStatuses, status) {
		return nil
	}
	return fmt.Errorf("status %d", status)
}

// follow returns the request after a redirect that the check does not accept. A redirect that no probe follows is a failure.
func (c checkVisit) follow(sent *probeRequest, response *probeResponse) (*probeRequest, error) {
	next, err := c.chain.next(sent, response)
	if next != nil || err != nil {
		return next, err
	}

	location := sent.outcome.ResponseHeaders.Apply(response.header, response.status).Get("Location")
	if target := resolveLocation(sent.public, location); target != nil {
		return nil, fmt.Errorf("status %d, a redirect to %s that checks do not follow", response.status, describeURL(target))
	}
	return nil, fmt.Errorf("status %d", response.status)
}

// chooseCheckRequest returns the request that HAProxy would forward for the path of a check. If it would forward none, the droplet gets
// the path as it is written, with the headers of the pool's usual probe.
func (p Prober) chooseCheckRequest(state *inventory.State, pool *inventory.Pool, path string) (firstRequest, bool) {
	target, err := url.ParseRequestURI(path)
	if err != nil {
		return firstRequest{}, false
	}
	target.RawQuery = escapeQuery(target.RawQuery)

	if first, ok := p.findCheckRequest(state, pool, target); ok {
		return first, true
	}
	alone, only := isolate(state, pool)
	if first, ok := p.findCheckRequest(alone, only, target); ok {
		return first, true
	}

	first, ok := p.chooseRequest(state, pool)
	if !ok {
		return firstRequest{}, false
	}
	first.public = first.public.ResolveReference(target)
	first.client.Path = target.EscapedPath()
	first.client.Query = target.RawQuery
	first.outcome = new(*first.outcome)
	first.outcome.ForwardedPath = first.client.Path
	return first, true
}

// findCheckRequest returns the request for a path and query on the first route that forwards them to the pool.
func (p Prober) findCheckRequest(state *inventory.State, pool *inventory.Pool, target *url.URL) (firstRequest, bool) {
	for _, route := range probedRoutes(state, pool) {
		req := p.clientRequest(state, pool, route)
		req.Query = cmp.Or(target.RawQuery, req.Query)
		public := &url.URL{Scheme: req.Scheme(), Host: req.Host, Path: target.Path, RawPath: target.RawPath, RawQuery: req.Query}
		req.Host = public.Hostname()
		req.Path = public.EscapedPath()

		if outcome := outcomeIn(pool.Name, treatment.DeclaredSiteOf(state, req.Host), req); outcome != nil && outcome.Response == nil {
			return firstRequest{probeRequest{public, req, outcome}, state, route.owner}, true
		}
	}
	return firstRequest{}, false
}
