package certificates

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// A name may be configured long before its DNS records point to the cluster. Until then no client gets the fallback certificate, so that
// is no outage. The check before an HTTP-01 order shows whether clients arrive. A name that gets no such check, because it uses DNS-01 or
// its order cannot begin, is probed instead.

const stepProbe Step = "find out whether the clients of a name arrive"

const (
	// maxChecks bounds the concurrent HTTP checks of names that need a certificate. Each may wait askTimeout for somebody else's server,
	// so they take no slots from orders. Probes and repeats of failed checks leave half to the names that may be ready for an order.
	maxChecks = 256
	// probeInterval is how long a check or a probe is evidence of where the clients of a name go.
	probeInterval = 30 * time.Second
	// probeLabel stands for the subdomains of a wildcard.
	probeLabel = "doproxy-probe"
)

// clientFacts say whether the clients of a name arrive at the cluster.
type clientFacts struct {
	// arrive is true if one of the name's addresses is the cluster's, or routes to it.
	arrive    bool
	checked   time.Time
	isProbing bool
}

// observe takes the result of Locate. A failed lookup does not change what is known.
func (c *clientFacts) observe(now time.Time, result error) {
	c.checked = now
	if !errors.Is(result, errLookup) {
		c.arrive = reachesCluster(result)
	}
}

// reachesCluster reports whether a result of Locate means that at least some clients arrive.
func reachesCluster(result error) bool {
	_, isPartial := errors.AsType[partlyHereError](result)
	return result == nil || isPartial
}

// planCheck checks a name before its order, if there is room for that.
func (p *planner) planCheck(d *draft) {
	hasFailed := d.f.elsewhere != ""
	switch {
	case p.https.UsesDNSChallenge(d.next.Name):
		p.slots-- // it asks only DigitalOcean, whose rate limit allows few
	case p.checks <= 0, hasFailed && p.checks <= maxChecks/2:
		return
	default:
		p.checks--
	}
	p.out.Calls = append(p.out.Calls, Call{Step: StepLocate, Name: d.next.Name, Port: p.httpPort(), Own: p.ownAddresses()})
}

// planProbes probes the names that lack their first certificate, unless a recent check has answered the question.
func (p *planner) planProbes() {
	var due []*draft
	for _, d := range p.drafts {
		if at, ok := p.nextProbe(d); ok && p.waitUntil(at) {
			due = append(due, d)
		}
	}

	slices.SortStableFunc(due, func(a, b *draft) int { return a.f.clients.checked.Compare(b.f.clients.checked) })
	room := max(0, p.checks-maxChecks/2)
	for _, d := range due[:min(len(due), room)] {
		p.out.Calls = append(p.out.Calls, Call{Step: stepProbe, Name: d.next.Name, Port: p.httpPort(), Own: p.ownAddresses()})
	}
}

// nextProbe returns when to probe a name, if it needs that.
func (p *planner) nextProbe(d *draft) (at time.Time, ok bool) {
	switch {
	case !p.wanted[d.next.Name], d.next.HasHadCertificate(), d.f.fallbackSince.IsZero():
		return at, false // no page depends on it
	case d.f.clients.isProbing, d.f.isCheckingOverHTTP():
		return at, false
	case d.f.clients.checked.IsZero():
		return d.f.fallbackSince.Add(fallbackGrace - askTimeout), true
	}
	return d.f.clients.checked.Add(max(probeInterval, time.Duration(len(p.candidates))*2*checkSpacing)), true
}

func (n *nameFacts) isCheckingOverHTTP() bool { return n.isChecking() && !n.byDNS }

func (n *nameFacts) isChecking() bool { return n.busy && n.step == StepLocate }

func (c *controller) probeCall(q Call) control.Call {
	clients := &c.facts.names[q.Name].clients
	hosts := probedHosts(c.state, q.Name)
	question := Question{Port: q.Port, Own: q.Own}
	if account := c.state.ACMEAccount; account != nil {
		question.Thumbprint = account.Thumbprint
	}

	return control.NewCall(string(q.Step),
		func(time.Time) { clients.isProbing = true },
		func(ctx context.Context) (found location, _ error) {
			for _, question.Name = range hosts {
				if found.problem = c.Locator.Locate(ctx, question); reachesCluster(found.problem) {
					break
				}
			}
			return found, nil
		},
		func(a control.Answer[location]) {
			clients.isProbing = false
			if a.Err == nil {
				clients.observe(a.Ended, a.Value.problem)
			}
		}, "name", q.Name)
}

// probedHosts returns the hosts that stand for a name. A wildcard may have a DNS record of its own, or only the pools' hosts may.
func probedHosts(s *inventory.State, name string) []string {
	domain, isWildcard := strings.CutPrefix(name, "*")
	if !isWildcard {
		return []string{name}
	}

	var covered []string
	for pool := range s.Pools.Values() {
		for _, host := range pool.Backend.ClientHosts() {
			if host != name && inventory.CoversHost(name, host) {
				covered = append(covered, host)
			}
		}
	}
	return append([]string{probeLabel + domain}, lists.Set(covered)...)
}
