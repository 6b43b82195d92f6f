package hostcert

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Fix ends any Problem.
const Fix = "list the name in ingress.https.names, or run `doproxy https add`; if it needs no certificate here, as behind a CDN, " +
	"list it in ingress.https.plain_http"

// Problem is a routed host whose clients get certificate errors, or soon will.
type Problem struct {
	Reason Reason
	// From is a host that redirects to it, for RedirectedTo.
	From string
}

// Reason is the kind of a Problem.
type Reason int

// The reasons.
const (
	Lost            Reason = iota + 1 // it had a valid certificate
	Losing                            // its certificate is neither renewed nor replaced
	RedirectedTo                      // it gets none, and a host that has one redirects to it
	RedirectedEarly                   // it is being ordered, and a redirect to it cannot wait
)

// Text describes the problem. It follows the host in a sentence.
func (p Problem) Text() string {
	switch p.Reason {
	case Lost:
		return "has lost its TLS certificate, so its HTTPS clients get certificate errors"
	case RedirectedEarly:
		return "has no TLS certificate yet, but " + p.From + " redirects its clients there, " +
			"because waiting would bypass an access rule or a denial"
	case Losing:
		return "loses its TLS certificate within a week, although a pool still serves it"
	}
	return "has no TLS certificate, but " + p.From + " redirects its HTTPS clients there"
}

// Problems returns the problems by host. A host that never had a certificate is none by itself, because TLS may end at a CDN. An expired
// certificate that is still configured has a condition of its own.
func (t *Table) Problems() map[string]Problem {
	all := map[string]Problem{}
	sources := t.redirectSources()
	for host := range t.pools {
		c := t.Of(host)
		switch {
		case !t.needsCertificate(host):
		case c.Current.Kind == None && recordWithHost(t.st, host) != nil:
			all[host] = Problem{Reason: Lost}
		case c.Planned.Kind != None:
		case c.IsValid:
			all[host] = Problem{Reason: Losing}
		case sources[host] != "":
			all[host] = Problem{Reason: RedirectedTo, From: sources[host]}
		}
	}
	for host, target := range lists.ByKey(t.targets) {
		if _, isKnown := all[target]; !isKnown && t.isUnheld(host) {
			all[target] = Problem{Reason: RedirectedEarly, From: host}
		}
	}
	return all
}

// Uncovered returns the routed domain names that have no valid certificate, get none and are not in plain_http, sorted.
func (t *Table) Uncovered() (hosts []string) {
	for host := range lists.ByKey(t.pools) {
		_, err := netip.ParseAddr(host)
		isDomain := err != nil && strings.Contains(host, ".")
		if isDomain && t.needsCertificate(host) && !t.IsCovered(host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// CustomHosts returns the valid custom certificate of each host that needs one: the routed hosts, the listed names, and the
// certificates' own names except wildcards.
func (t *Table) CustomHosts() map[string]Source {
	own := slices.DeleteFunc(t.st.CustomNames(), func(name string) bool { return strings.HasPrefix(name, "*") })
	all := map[string]Source{}
	for _, host := range lists.Set(t.hosts(), own) {
		if c := t.Of(host); c.IsValid && c.Current.Kind == Custom && t.needsCertificate(host) {
			all[host] = c.Current
		}
	}
	return all
}

// IsCovered reports whether a host has a valid certificate, or gets one.
func (t *Table) IsCovered(host string) bool {
	c := t.Of(host)
	return c.IsValid || c.Planned.Kind != None
}

func (t *Table) needsCertificate(host string) bool {
	return t.https != nil && !t.https.KeepsPlainHTTP(host)
}

// redirectSources returns, for each target of a redirect, a covered host that sends its HTTPS clients there.
func (t *Table) redirectSources() map[string]string {
	sources := map[string]string{}
	add := func(from, to string) {
		if t.IsCovered(from) {
			sources[to] = min(cmp.Or(sources[to], from), from)
		}
	}

	for from, to := range t.targets {
		add(from, to)
	}
	for p := range t.st.Pools.Values() {
		for _, r := range p.Backend.Redirects {
			if to, err := url.Parse(r.To); err == nil && to.Scheme == "https" {
				from := cmp.Or(r.Host, cmp.Or(p.Backend.ClientHosts()...))
				add(inventory.CanonicalHost(from), inventory.CanonicalHost(to.Hostname()))
			}
		}
	}
	return sources
}
