package digitalocean

import (
	"context"
	"slices"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/remote/cloudaccess"
)

// FirewallRule is an inbound rule.
type FirewallRule = cloudaccess.FirewallRule

// Firewall is a firewall for the droplets with a tag.
type Firewall = cloudaccess.Firewall

// Firewalls returns the account's firewalls, without their outbound rules.
func (a *Account) Firewalls(ctx context.Context) ([]Firewall, error) {
	answer, err := listAll(ctx, "firewalls", false, a.c.api.Firewalls.List, func(f *godo.Firewall) string { return f.ID })
	if err != nil {
		return nil, err
	}
	all := make([]Firewall, len(answer))
	for i, f := range answer {
		all[i] = Firewall{ID: f.ID, Name: f.Name, Droplets: append([]int(nil), f.DropletIDs...)}
		all[i].IsPending, all[i].HasFailed = f.Status == "waiting" || len(f.PendingChanges) > 0, f.Status == "failed"
		if len(f.Tags) == 1 {
			all[i].Tag = f.Tags[0]
		} else {
			all[i].Tags = f.Tags
		}
		for _, r := range f.InboundRules {
			all[i].Rules = append(all[i].Rules, ruleOf(r))
		}
	}
	return all, nil
}

const (
	icmp     = "icmp"
	allPorts = "all"
	noPorts  = "0" // what the API wants for a protocol without ports, and for allPorts
)

func ruleOf(r godo.InboundRule) FirewallRule {
	rule := FirewallRule{Protocol: r.Protocol, Ports: r.PortRange, Deny: r.Action == godo.FirewallRuleActionDeny}
	if r.Protocol == icmp {
		rule.Ports = ""
	} else if rule.Ports == noPorts {
		rule.Ports = allPorts
	}
	if r.Sources == nil {
		return rule
	}
	others := *r.Sources
	rule.From, others.Addresses = others.Addresses, nil
	if len(others.Tags) == 1 {
		rule.FromTag, others.Tags = others.Tags[0], nil
	}
	if len(others.Tags)+len(others.DropletIDs)+len(others.LoadBalancerUIDs)+len(others.KubernetesIDs) > 0 {
		rule.Others = &others
	}
	return rule
}

func inboundRules(rules []FirewallRule) []godo.InboundRule {
	all := make([]godo.InboundRule, len(rules))
	for i, r := range rules {
		all[i] = godo.InboundRule{Protocol: r.Protocol, PortRange: r.Ports, Sources: new(r.Sources())}
		if r.Protocol == icmp || r.Ports == allPorts {
			all[i].PortRange = noPorts
		}
		if r.Deny {
			all[i].Action = godo.FirewallRuleActionDeny
		}
	}
	return all
}

// SetFirewall creates a firewall that allows all outbound traffic. The tag must exist, and a name that another firewall has is rejected.
// With an ID it replaces the whole firewall, outbound rules included: AddFirewallRules and RemoveFirewallRules keep what others have set.
func (a *Account) SetFirewall(ctx context.Context, f Firewall) error {
	everywhere := &godo.Destinations{Addresses: []string{"0.0.0.0/0", "::/0"}}
	request := &godo.FirewallRequest{
		Name: f.Name, Tags: f.Tags, DropletIDs: f.Droplets, InboundRules: inboundRules(f.Rules),
		OutboundRules: []godo.OutboundRule{
			{Protocol: "tcp", PortRange: noPorts, Destinations: everywhere},
			{Protocol: "udp", PortRange: noPorts, Destinations: everywhere},
			{Protocol: icmp, PortRange: noPorts, Destinations: everywhere},
		},
	}
	if f.Tag != "" {
		request.Tags = slices.Concat([]string{f.Tag}, f.Tags)
	}
	if f.ID != "" {
		_, _, err := a.c.api.Firewalls.Update(ctx, f.ID, request)
		return translate(err, true, "changing firewall %s", f.Name)
	}
	_, _, err := a.c.api.Firewalls.Create(ctx, request)
	return translate(err, false, "creating firewall %s", f.Name)
}

// AddFirewallRules adds inbound rules to a firewall, and changes nothing else. Errors: cloud.ErrNotFound.
func (a *Account) AddFirewallRules(ctx context.Context, id string, rules []FirewallRule) error {
	_, err := a.c.api.Firewalls.AddRules(ctx, id, &godo.FirewallRulesRequest{InboundRules: inboundRules(rules)})
	return translate(err, true, "adding rules to firewall %s", id)
}

// RemoveFirewallRules removes inbound rules, as Firewalls returned them, and changes nothing else. Errors: cloud.ErrNotFound.
func (a *Account) RemoveFirewallRules(ctx context.Context, id string, rules []FirewallRule) error {
	_, err := a.c.api.Firewalls.RemoveRules(ctx, id, &godo.FirewallRulesRequest{InboundRules: inboundRules(rules)})
	return translate(err, true, "removing rules from firewall %s", id)
}

// DeleteFirewall deletes a firewall by its ID. cloud.ErrNotFound means that it is gone already.
func (a *Account) DeleteFirewall(ctx context.Context, id string) error {
	_, err := a.c.api.Firewalls.Delete(ctx, id)
	return translate(err, true, "deleting firewall %s", id)
}
