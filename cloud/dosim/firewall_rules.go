package dosim

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// The actions of a firewall rule. Source: godo 1.236, firewalls.go.
const (
	ruleAllow = "allow"
	ruleDeny  = "deny"
)

var portRange = lazyregexp.New(`^(all|[0-9]{1,5}(-[0-9]{1,5})?)$`)

// firewallRule is an inbound or outbound rule, in the API's own form.
type firewallRule struct {
	Protocol     string         `json:"protocol"`
	Ports        string         `json:"ports"`
	Action       string         `json:"action,omitempty"`
	Sources      *firewallPeers `json:"sources,omitempty"`
	Destinations *firewallPeers `json:"destinations,omitempty"`
}

// firewallPeers are the sources or destinations of a rule.
type firewallPeers struct {
	Addresses     []string `json:"addresses,omitempty"`
	DropletIDs    []int    `json:"droplet_ids,omitempty"`
	Tags          []string `json:"tags,omitempty"`
	LoadBalancers []string `json:"load_balancer_uids,omitempty"`
	Kubernetes    []string `json:"kubernetes_ids,omitempty"`
}

func (r *firewallRule) peers() *firewallPeers {
	return cmp.Or(r.Sources, r.Destinations, &firewallPeers{})
}

// identity is equal for rules that differ only in the order of their peers.
func (r *firewallRule) identity() string {
	p, sorted := r.peers(), func(list []string) []string { return slices.Sorted(slices.Values(list)) }
	return fmt.Sprint(r.Protocol, "/", r.Ports, "/", cmp.Or(r.Action, ruleAllow), sorted(p.Addresses),
		slices.Sorted(slices.Values(p.DropletIDs)), sorted(p.Tags), sorted(p.LoadBalancers), sorted(p.Kubernetes))
}

func hasRule(all []firewallRule, r *firewallRule) bool {
	return slices.ContainsFunc(all, func(other firewallRule) bool { return other.identity() == r.identity() })
}

// acceptRules validates rules, and rewrites them as the API returns them. It returns the rejection, or nil.
func (s firewallAPI) acceptRules(now time.Time, lists ...[]firewallRule) *answer {
	for _, rules := range lists {
		for i := range rules {
			r := &rules[i]
			if r.Protocol == "icmp" || r.Ports == "all" {
				r.Ports = "0"
			}
			r.Action = cmp.Or(r.Action, ruleAllow)
			switch {
			case !slices.Contains([]string{"tcp", "udp", "icmp"}, r.Protocol):
				return new(unprocessable("invalid protocol"))
			case !portRange.MatchString(r.Ports):
				return new(unprocessable("You must specify a positive value for ports."))
			case r.Action != ruleAllow && r.Action != ruleDeny:
				return new(unprocessable("invalid action"))
			case slices.ContainsFunc(r.peers().Addresses, func(text string) bool { return !peerNetwork(text).IsValid() }):
				return new(unprocessable("invalid address"))
			}
			if refusal := s.checkTagsExist(now, r.peers().Tags); refusal != nil {
				return refusal
			}
		}
	}
	return nil
}

// peerNetwork parses an address or a network. The result is invalid if the text is neither.
func peerNetwork(text string) netip.Prefix {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a, a.BitLen())
	}
	network, _ := netip.ParsePrefix(text)
	return network
}

// checkTagsExist returns the rejection of a firewall that refers to an unknown tag, or nil.
func (s firewallAPI) checkTagsExist(now time.Time, tags []string) *answer {
	for _, tag := range tags {
		if !s.state.hasTag(tag) || s.isLagging(now, varTag, tag) {
			return new(unprocessable("tag " + tag + " does not exist"))
		}
	}
	return nil
}

func (s firewallAPI) addFirewallRules(r *request) answer {
	return s.changeRules(r, func(have, given []firewallRule) []firewallRule {
		for i := range given {
			if !hasRule(have, &given[i]) {
				have = append(have, given[i])
			}
		}
		return have
	})
}

func (s firewallAPI) removeFirewallRules(r *request) answer {
	return s.changeRules(r, func(have, given []firewallRule) []firewallRule {
		return slices.DeleteFunc(have, func(rule firewallRule) bool { return hasRule(given, &rule) })
	})
}

// changeRules applies the rules of a request to a firewall's inbound and outbound rules.
func (s firewallAPI) changeRules(r *request, change func(have, given []firewallRule) []firewallRule) answer {
	f := s.firewall(r)
	if f == nil {
		return notFound
	}
	var given firewall
	if err := r.decode(&given); err != nil {
		return undecodable(err)
	}
	if len(given.InboundRules)+len(given.OutboundRules) == 0 {
		return badRequest("must have at least one rule")
	}
	if refusal := s.acceptRules(r.now, given.InboundRules, given.OutboundRules); refusal != nil {
		return *refusal
	}
	next := *f
	next.InboundRules = change(slices.Clone(f.InboundRules), given.InboundRules)
	next.OutboundRules = change(slices.Clone(f.OutboundRules), given.OutboundRules)
	if refusal := s.replaceFirewall(r.now, f, next); refusal != nil {
		return *refusal
	}
	return noContent
}
