package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/treatment"
)

// HAProxy can track three counters. The first has a pool's rate limit and its concurrent requests, the second a rule's rate limit, and
// the third a client's connections.

const (
	// clientKey counts an IPv6 /64 as one client.
	clientKey        = "src,ipmask(32,64)"
	connectionsTable = "doproxy.connections" // no pool has a dot in its name
	tableOptions     = "type ipv6 size 100k"
)

// LimitTables returns the lines of the peers section for all counters but the pools' rate limits.
func (v *view) LimitTables() []string {
	var l ruleList
	if v.MaxClientConnections > 0 {
		l.addf("table %s %s expire 1m store conn_cur", connectionsTable, tableOptions)
	}
	for n := range v.Backends {
		b := &v.Backends[n].Backend
		if b.Options.MaxRequestsPerClient > 0 && b.RateLimit == nil {
			l.addf("table %s %s expire 1m store conn_cur", b.Name, tableOptions)
		}
		for _, r := range b.rules() {
			if limit := newRateLimit(r.RateLimit); limit != nil {
				l.addOnce(fmt.Sprintf("table %s %s expire %s store gpc0_rate(%[3]s)", r.Counter(), tableOptions, duration(limit.Period)))
			}
		}
	}
	return l
}

// ConnectionRules returns a frontend's lines that limit each client's connections. A proxy's connections are those of many clients.
func (v *view) ConnectionRules() []string {
	if v.MaxClientConnections == 0 {
		return nil
	}
	var l ruleList
	l.addf("acl has_no_connection_limit src 127.0.0.1 ::1")
	l.addNetworks("has_no_connection_limit", slices.Concat(v.TrustedProxies, v.ProxyProtocol))
	l.addf("tcp-request connection track-sc2 %s table doproxy_limits/%s unless has_no_connection_limit", clientKey, connectionsTable)
	l.addf("tcp-request connection reject if { sc_conn_cur(2) gt %d }", v.MaxClientConnections)
	return l
}

func (l *ruleList) addNetworks(acl string, networks []netip.Prefix) {
	for _, line := range networkLines(networks) {
		l.addf("acl %s src %s", acl, line)
	}
}

// networksPerLine keeps an acl line within HAProxy's 64 words.
const networksPerLine = 56

// networkLines returns the values of an ACL's lines. HAProxy tests lines one by one, but looks up the networks of a line in a tree.
func networkLines(networks []netip.Prefix) (lines []string) {
	for line := range slices.Chunk(networks, networksPerLine) {
		lines = append(lines, strings.Join(lists.Map(line, netip.Prefix.String), " "))
	}
	return lines
}

func tooManyRequests(retryAfter int) string {
	return fmt.Sprintf("%s hdr Retry-After %d", respond(429, "Too many requests: please slow down."), retryAfter)
}

// addConcurrencyLimit rejects a client's request while it has too many others. A rate limit tracks the client already, unless it is exempt.
func (l *ruleList) addConcurrencyLimit(owner *party) {
	limit := owner.Options.MaxRequestsPerClient
	if limit == 0 {
		return
	}
	if owner.RateLimit == nil {
		l.addf("http-request track-sc0 %s table doproxy_limits/%s if %s !{ var(txn.asked) -m found }", clientKey, owner.Name, owner.on)
	}
	l.addf("%s if %s { sc_conn_cur(0) gt %d }", tooManyRequests(1), owner.on, limit)
}

// addRuleRateLimits applies the limit of the first rule in treatment.LimitOrder that matches. Rejected requests do not count.
func (l *ruleList) addRuleRateLimits(c *chain) {
	owner := c.owner()
	for i := range c.parties[1:] {
		target := &c.parties[i+1]
		if slices.ContainsFunc(target.rules(), func(r treatment.Rule) bool { return r.RateLimit != nil }) {
			l.addLimitChoice(target, slices.Concat(owner.rules(), target.rules()))
		}
	}
	l.addLimitChoice(owner, owner.rules())

	for i := range c.parties {
		for _, r := range c.parties[i].rules() {
			if r.RateLimit != nil {
				l.addRuleRateLimit(&c.parties[i], r)
			}
		}
	}
}

// addLimitChoice names in txn.limited_by the rule whose limit applies to a party's request, unless one is named already.
func (l *ruleList) addLimitChoice(p *party, rules []treatment.Rule) {
	for _, r := range treatment.LimitOrder(rules) {
		restricted := ruleVariable("limit", r.Pool, r.Index)
		l.addf("http-request set-var(txn.limited_by) str(%s) if %s { var(%[1]s) -m found } !{ var(txn.limited_by) -m found }", restricted, p.on)
	}
}

func (l *ruleList) addRuleRateLimit(p *party, r treatment.Rule) {
	limit, exempt := newRateLimit(r.RateLimit), fmt.Sprintf("exempt_from_%s_%d", p.id, r.Index)
	on := p.on + " { var(txn.limited_by) -m str " + p.ruleVariable("limit", r.Index) + " }"
	l.addNetworks(exempt, limit.Exempt)
	if len(limit.Exempt) > 0 {
		on += " !" + exempt
	}

	l.addf("http-request track-sc1 %s table doproxy_limits/%s if %s", clientKey, r.Counter(), on)
	l.addf("%s if %s { sc_gpc0_rate(1) ge %d }", tooManyRequests(limit.RetryAfter()), on, limit.Requests)
	l.addf("http-request sc-inc-gpc0(1) if %s", on)
}
