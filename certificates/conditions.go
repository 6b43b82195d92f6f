package certificates

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// elsewhereGrace is how long a name may lead elsewhere before anybody hears of it: nodes that start do not answer an authority yet.
const elsewhereGrace = 15 * time.Second

// fallbackGrace is how long a name may be served with the self-signed fallback before that is reported: its first order takes some seconds.
const fallbackGrace = 20 * time.Second

const fixUnreachable = "check the CA's status page, ingress.https.directory, and that the leader can reach it; requests are retried"

// condition reports that a condition stands. What a person can do about it is set in the result.
func (p *planner) condition(kind inventory.EventType, host, message string) *inventory.Condition {
	c := inventory.Condition{Key: strings.TrimSpace(string(kind) + " " + host), Type: kind, Message: message}
	if host != "" {
		c.Parameters = map[string]string{condition.ParameterHost: host}
	}
	p.out.Conditions = append(p.out.Conditions, c)
	return &p.out.Conditions[len(p.out.Conditions)-1]
}

// report reports what stands about one name.
func (p *planner) report(d *draft, isWanted bool) {
	c := &d.next
	if !isWanted {
		return
	}
	if c.Custom {
		p.reportCustom(d)
		return
	}
	if d.f.elsewhere != "" && p.waitUntil(d.f.elsewhereSince.Add(elsewhereGrace)) {
		message := fmt.Sprintf("no certificate is ordered for %s: %s", c.Name, d.f.elsewhere)
		if c.IsValid(p.now) {
			message = fmt.Sprintf("the certificate of %s expires on %s and cannot be renewed: %s", c.Name, c.Ends.Format(time.DateTime+" MST"),
				d.f.elsewhere)
		}
		found := p.condition(condition.HTTPSElsewhere, c.Name, message)
		found.Fix = "point its DNS records to the load balancers, or remove it from ingress.https.names or backend.hosts"
		switch {
		case d.f.dns == dnsBlocked:
			found.Fix = "at DigitalOcean, copy the wildcard's DNS records to each of those names"
		case strings.HasPrefix(c.Name, "*."):
			found.Fix = "add the wildcard's domain at DigitalOcean, or list its subdomains in ingress.https.names"
		case p.https.UsesDNSChallenge(c.Name):
			found.Fix = "add its domain at DigitalOcean, or remove it from ingress.https.dns_challenge"
		case p.isTrustedProxy(d.f.otherServer):
			found.Fix = "have your CDN or proxy pass /.well-known/acme-challenge/ to the load balancers over HTTP, without a redirect to HTTPS"
		}
	}
	if c.Reason != "" {
		found := p.condition(condition.HTTPSRefused, c.Name, refusal(c.Name, p.directory, c.Reason))
		found.Recorded = true
		found.Fix = "after fixing the cause, retry immediately with `doproxy verify --repair`"
		if p.now.Before(c.RetryAt) {
			found.Fix += "; otherwise the next attempt is on " + c.RetryAt.Format(time.DateTime+" MST")
		}
	}
	if c.Chain != "" {
		if p.isNearExpiry(c) {
			verb := "ends"
			if !p.now.Before(c.Ends) {
				verb = "expired"
			}
			p.condition(condition.HTTPSEnding, c.Name, fmt.Sprintf("the certificate of %s %s on %s and is not renewed yet", c.Name, verb,
				c.Ends.Format(time.DateTime+" MST"))).Fix = "see the other conditions of this name in `doproxy https`"
		}
	}
	p.reportNodes(d)
}

func (p *planner) isTrustedProxy(address netip.Addr) bool {
	return slices.ContainsFunc(p.State.Settings.Ingress.TrustedProxies, func(n inventory.Network) bool { return n.Contains(address) })
}

// reportNodes reports nodes that serve a name without its certificate.
func (p *planner) reportNodes(d *draft) {
	c := &d.next
	for _, node := range slices.Sorted(p.State.Nodes.Keys()) {
		if why := p.State.Nodes.Get(node).CertificateErrors[c.Name]; why != "" && c.IsValid(p.now) && !d.f.keys.isUnreadable {
			found := p.condition(condition.HTTPSNotServed, c.Name, fmt.Sprintf("%s cannot serve the certificate of %s: %s", node, c.Name, why))
			found.Node, found.Fix = node, "see the agent's log on "+node+": `journalctl -u doproxy`"
			break // one is enough to look into
		}
	}
	if !c.HasHadCertificate() && !d.f.clients.arrive {
		return // no client is known to get the fallback
	}
	if since := d.f.fallbackSince; since.IsZero() || !p.waitUntil(since.Add(fallbackGrace)) {
		return
	}
	nodes := fallbackNodes(p.State, c.Name, p.now)
	found := p.condition(condition.HTTPSSelfSigned, c.Name,
		fmt.Sprintf("%s is served with a fallback certificate (self-signed, or for another name) by %s", c.Name,
			strings.Join(nodes, ", ")))
	found.Fix = "`doproxy https` shows why the name has no certificate; fix that, or remove the name from ingress.https.names or backend.hosts"
	if c.IsValid(p.now) && len(nodes) > 0 {
		found.Fix = "see the agent's log on " + nodes[0] + "; until it has the certificate, `doproxy node drain " + nodes[0] + "`"
	}
}

// reportHolds reports what holds orders up.
func (p *planner) reportHolds() {
	if a := p.f.account; a.n > 2 {
		p.condition(condition.HTTPSAccountLocked, "", "no certificate can be ordered or renewed: "+a.err).Fix =
			"start the members of the store that are down, or remove those that are gone with `doproxy cluster member delete`"
	}
	https := p.State.Settings.Ingress.HTTPS
	for directory, r := range lists.ByKey(p.f.registered) {
		switch {
		case !p.usesCA() || directory != p.directory: // orders do not depend on a staging environment
		case r.refused != "":
			p.condition(condition.HTTPSAuthorityUnavailable, "", AuthorityName(directory)+" rejected the cluster's ACME account: "+r.refused).Fix =
				"correct ingress.https.email or ingress.https.directory with `doproxy apply`; if the CA has deactivated the account, " +
					"`doproxy verify --repair` creates a new one and keeps the certificates"
		case r.n > 1:
			p.condition(condition.HTTPSAuthorityUnavailable, "", AuthorityName(directory)+" is not responding: "+r.err).Fix = fixUnreachable
		}
	}
	if h := p.f.held[p.directory]; https != nil && h != nil && p.now.Before(h.until) {
		if h.limited {
			p.condition(condition.HTTPSWaiting, "", fmt.Sprintf("%s accepts no orders until %s: %s", AuthorityName(p.directory),
				h.until.Format(time.DateTime+" MST"), h.err))
		} else if h.n > 1 {
			p.condition(condition.HTTPSAuthorityUnavailable, "", AuthorityName(p.directory)+" is not responding: "+h.err).Fix = fixUnreachable
		}
	}
	inOrder := func(a, b wait) int { return cmp.Or(cmp.Compare(a.limit, b.limit), a.until.Compare(b.until)) }
	for _, why := range slices.SortedFunc(maps.Keys(p.pace.waiting), inOrder) {
		who := "1 name is waiting for its certificate"
		if n := p.pace.waiting[why]; n > 1 {
			who = fmt.Sprintf("%d names are waiting for their certificates", n)
		}
		p.condition(condition.HTTPSWaiting, "", who+". "+why.String()).Key += " " + why.limit
	}
}

// isHeld says that a directory is left alone for now.
func (p *planner) isHeld(directory string) bool {
	h := p.f.held[directory]
	return h != nil && !p.waitUntil(h.until)
}
