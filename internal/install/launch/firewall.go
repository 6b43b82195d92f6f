package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/controller/firewall"
	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
)

type firewallRule = cloudaccess.FirewallRule

var anywhere = firewall.Anywhere()

// isFirewallOf reports whether launch created a firewall for a cluster. Users may have applied it to more droplets since.
func isFirewallOf(cluster string, f *cloudaccess.Firewall) bool {
	return firewall.IsOfBalancers(f, tagOf(cluster))
}

// firewall returns the cluster's firewall, or nil.
func (s *observed) firewall(cluster string) *cloudaccess.Firewall {
	for i := range s.firewalls {
		if isFirewallOf(cluster, &s.firewalls[i]) {
			return &s.firewalls[i]
		}
	}
	return nil
}

// planFirewall decides which rules to add and remove. ownAdmins is record.AdminFrom. The only rules that are ever removed are launch's own
// for SSH and the API.
func (p *plan) planFirewall(w *spec, ownAdmins []string, all []cloudaccess.Firewall) error {
	name, tag := firewallOf(w.name), tagOf(w.name)
	have := cloudaccess.Firewall{Name: name, Tag: tag}
	if i := slices.IndexFunc(all, func(f cloudaccess.Firewall) bool { return f.Name == name }); i >= 0 {
		if have = all[i]; !isFirewallOf(w.name, &have) {
			return refused(fmt.Sprintf("firewall %s already exists and was not created by launch: it does not apply to the tag %s",
				name, tag), "choose another --name")
		}
	}
	want := slices.Clone(have.Rules)
	for _, port := range []int{sshPort, apiPort} {
		if w.adminFrom == nil {
			want = openPort(want, port, orAnywhere(ownAdmins))
			continue
		}
		want = restrictPort(want, port, ownAdmins, w.adminFrom)
		for _, r := range want {
			for _, source := range without(r.From, w.adminFrom) {
				if allows(r, port) && !slices.Contains(p.otherAdmins, source) {
					p.otherAdmins = append(p.otherAdmins, source)
				}
			}
		}
	}
	for _, port := range w.ports {
		want = openPort(want, port, anywhere)
	}
	// Among themselves they speak the store's protocol, and ask one another for what only one of them knows.
	for _, rule := range []firewallRule{
		{Protocol: "tcp", Ports: "all", FromTag: tag}, {Protocol: "udp", Ports: "all", FromTag: tag}, {Protocol: "icmp", FromTag: tag},
	} {
		if !slices.ContainsFunc(want, func(r firewallRule) bool {
			return !r.Deny && r.Protocol == rule.Protocol && r.Ports == rule.Ports && r.FromTag == tag
		}) {
			want = append(want, rule)
		}
	}
	p.addRules, p.removeRules = firewall.Missing(want, have.Rules), firewall.Missing(have.Rules, want)
	if len(p.addRules)+len(p.removeRules) > 0 {
		have.Rules = want
		p.firewall = &have
	}
	return nil
}

func orAnywhere(networks []string) []string {
	if networks == nil {
		return anywhere
	}
	return networks
}

func allows(r firewallRule, port int) bool {
	return !r.Deny && r.Protocol == "tcp" && r.Ports == strconv.Itoa(port)
}

// openPort adds a rule that admits networks to a TCP port, unless the port has an allow rule: a user may have narrowed it.
func openPort(rules []firewallRule, port int, from []string) []firewallRule {
	if slices.ContainsFunc(rules, func(r firewallRule) bool { return allows(r, port) }) {
		return rules
	}
	return append(rules, firewallRule{Protocol: "tcp", Ports: strconv.Itoa(port), From: from})
}

// restrictPort replaces launch's own networks in its rule for a TCP port. Sources that a user has added to that rule stay.
func restrictPort(rules []firewallRule, port int, own, from []string) []firewallRule {
	find := func(matches func(firewallRule) bool) int {
		return slices.IndexFunc(rules, func(r firewallRule) bool { return allows(r, port) && matches(r) })
	}
	admitting := func(networks []string) int {
		if i := find(func(r firewallRule) bool { return r.HasOnlyAddresses() && isSameNetworks(r.From, networks) }); i >= 0 {
			return i
		}
		return find(func(r firewallRule) bool { return len(without(networks, r.From)) == 0 })
	}
	i := admitting(orAnywhere(own))
	if i < 0 && own == nil { // a version that did not record them has restricted the first rule
		if i = find(firewallRule.HasOnlyAddresses); i >= 0 {
			own = rules[i].From
		}
	}
	switch {
	case i >= 0:
		rules[i].From = slices.Concat(without(without(rules[i].From, orAnywhere(own)), from), from)
	case admitting(from) < 0:
		rules = append(rules, firewallRule{Protocol: "tcp", Ports: strconv.Itoa(port), From: from})
	}
	return rules
}

// without returns the networks of a that are not in b. An address equals the network that has only it.
func without(a, b []string) []string {
	canonical := func(text string) string {
		if network, err := netip.ParsePrefix(text); err == nil && network.IsSingleIP() {
			return network.Addr().String()
		}
		return text
	}
	return slices.DeleteFunc(slices.Clone(a), func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return canonical(x) == canonical(y) })
	})
}

func isSameNetworks(a, b []string) bool { return len(without(a, b))+len(without(b, a)) == 0 }

// errRulesChanged asks for another check of a firewall whose rules were just changed.
var errRulesChanged = fmt.Errorf("the firewall does not have the requested rules: %w", cloud.ErrLagging)

// applyFirewall creates the firewall or changes its rules, and records whom launch's own rules admit.
func (a *resources) applyFirewall(ctx context.Context, w *spec, p *plan) error {
	admins := w.adminFrom
	var err error
	switch {
	case p.firewall == nil:
	case p.firewall.ID == "":
		if admins == nil {
			admins = orAnywhere(a.folder.read().AdminFrom)
		}
		err = a.repeat(ctx, func() error { return a.SetFirewall(ctx, *p.firewall) })
		if cloud.IsRefused(err, http.StatusConflict) { // a lost answer was about this one
			err = nil
		}
	default:
		err = a.changeRules(ctx, w)
	}
	if err != nil || admins == nil {
		return err
	}
	return a.folder.change(func(r *record) { r.AdminFrom = admins })
}

// changeRules adds and removes rules until the firewall has what it needs. Each round plans from the firewall as it is then, so that a
// lost response repeats nothing, and a source that the old and the new rule share is restored if the removal took it along.
func (a *resources) changeRules(ctx context.Context, w *spec) error {
	own := a.folder.read().AdminFrom
	return a.repeat(ctx, func() error {
		all, err := a.Firewalls(ctx)
		if err != nil {
			return err
		}
		var p plan
		if err := p.planFirewall(w, own, all); err != nil || p.firewall == nil {
			return err
		}
		if p.firewall.ID == "" {
			return errors.New("the firewall " + p.firewall.Name + " was deleted during the launch")
		}
		if len(p.addRules) > 0 { // first, so that the port is never closed
			err = a.AddFirewallRules(ctx, p.firewall.ID, p.addRules)
		}
		if err == nil && len(p.removeRules) > 0 {
			if err = a.RemoveFirewallRules(ctx, p.firewall.ID, p.removeRules); err == nil {
				own = w.adminFrom // the old rule is gone, and no other one may be taken for it
			}
		}
		return cmp.Or(err, errRulesChanged)
	})
}
