package certificates

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/keyring/certchain"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// Only a CDN trusts its origin certificates, so a host that has one must not resolve to the cluster itself. Locate cannot tell, because
// its request also arrives through the CDN.

const stepResolve Step = "look up the addresses of a host"

const (
	// lookupInterval is the time between two lookups of a host.
	lookupInterval = time.Minute
	// lookupLife is how long addresses count while later lookups fail, so that one timeout does not close and reopen an incident.
	lookupLife = 5 * time.Minute
	// maxLookups bounds the concurrent lookups.
	maxLookups = 16
)

// addressResolver is a Locator that can also look up a name. With any other, no origin certificate is reported.
type addressResolver interface {
	Resolve(ctx context.Context, name string) ([]netip.Addr, error)
}

var _ addressResolver = Network{}

// lookup is what DNS has said about a host.
type lookup struct {
	addresses []netip.Addr
	expires   time.Time // when the addresses stop counting
	due       time.Time // when the next lookup begins
	isRunning bool
}

// checkOrigins looks up the hosts that have an origin certificate, and reports those that resolve to the cluster.
func (p *planner) checkOrigins() {
	own := p.ownAddresses()
	isOwn := func(a netip.Addr) bool { return slices.Contains(own, a) }
	var due []string
	for host, source := range lists.ByKey(p.hosts.CustomHosts()) {
		if leaf, err := leafOf(source.Chain); err != nil || !certchain.IsOrigin(leaf) {
			continue
		}

		l := p.f.lookups[host]
		if !l.isRunning && p.waitUntil(l.due) {
			due = append(due, host)
		}
		if i := slices.IndexFunc(l.addresses, isOwn); i >= 0 && !p.waitUntil(l.expires) {
			p.reportOrigin(host, source.Name, l.addresses[i])
		}
	}

	slices.SortStableFunc(due, func(a, b string) int { return p.f.lookups[a].due.Compare(p.f.lookups[b].due) })
	room := max(0, maxLookups-p.f.countRunningLookups())
	for _, host := range due[:min(len(due), room)] {
		p.out.Calls = append(p.out.Calls, Call{Step: stepResolve, Name: host})
	}
}

// reportOrigin reports a host that resolves to an address of the cluster. certified is the name of its certificate's record.
func (p *planner) reportOrigin(host, certified string, address netip.Addr) {
	message := fmt.Sprintf("%s resolves directly to %s, but only Cloudflare trusts its origin certificate, so clients get certificate errors",
		host, address)
	p.condition(condition.HTTPSOriginExposed, host, message).Fix = "proxy its DNS records through Cloudflare, or add a publicly trusted " +
		"certificate with `doproxy https add`; to switch to automatic certificates, allow them in ingress.https and run " +
		"`doproxy https delete '" + certified + "'`"
}

func (c *controller) resolveCall(q Call) control.Call {
	lookups := c.facts.lookups
	return control.NewCall(string(q.Step),
		func(time.Time) {
			l := lookups[q.Name]
			l.isRunning = true
			lookups[q.Name] = l
		},
		func(ctx context.Context) ([]netip.Addr, error) { return c.resolve(ctx, q.Name) },
		func(a control.Answer[[]netip.Addr]) {
			l := lookups[q.Name]
			l.isRunning = false
			l.due = a.Ended.Add(lookupInterval)
			if a.Err == nil {
				l.addresses = a.Value
				l.expires = a.Ended.Add(lookupLife)
			}
			lookups[q.Name] = l
		}, "name", q.Name)
}

// resolve returns the sorted addresses of a host, or of a subdomain if it is a wildcard. A host without DNS records is no error.
func (c *controller) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	resolver, canResolve := c.Locator.(addressResolver)
	if !canResolve {
		return nil, nil
	}
	if domain, isWildcard := strings.CutPrefix(host, "*"); isWildcard {
		host = probeLabel + domain
	}

	found, err := resolver.Resolve(ctx, host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return nil, nil
	}
	addresses := lists.Map(found, netip.Addr.Unmap)
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses, err
}

func (f *Facts) countRunningLookups() (n int) {
	for _, l := range f.lookups {
		if l.isRunning {
			n++
		}
	}
	return n
}

// forgetLookups drops the lookups that are neither repeated nor count any more.
func (f *Facts) forgetLookups(now time.Time) {
	maps.DeleteFunc(f.lookups, func(_ string, l lookup) bool { return !l.isRunning && now.After(l.due) && now.After(l.expires) })
}
