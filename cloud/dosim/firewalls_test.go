package dosim_test

import (
	"reflect"
	"testing"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/cloud/dosim/openapitest"
)

func TestFirewalls(t *testing.T) {
	w := start(t, dosim.Options{}, openapitest.AllowRefused())
	ctx := t.Context()
	d := w.create("lb-1", "lb")
	rules := []godo.InboundRule{{Protocol: "tcp", PortRange: "80", Sources: &godo.Sources{Addresses: []string{"0.0.0.0/0"}}}}
	f, _, err := w.api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "doproxy-lb", InboundRules: rules, DropletIDs: []int{d.ID}, Tags: []string{"lb"}})
	w.must(err)
	_, _, err = w.api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "doproxy-lb", InboundRules: rules})
	refused(t, err, 409, "duplicate name")
	_, _, err = w.api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "other"})
	refused(t, err, 400, "at least one rule")
	rules[0].PortRange = "443"
	_, _, err = w.api.Firewalls.Update(ctx, f.ID, &godo.FirewallRequest{Name: "doproxy-lb", InboundRules: rules})
	w.must(err)
	got, _, err := w.api.Firewalls.Get(ctx, f.ID)
	if err != nil || got.InboundRules[0].PortRange != "443" || len(got.DropletIDs) != 0 {
		t.Errorf("%+v, %v", got, err)
	}
	if all, _, err := w.api.Firewalls.List(ctx, nil); err != nil || len(all) != 1 {
		t.Errorf("%v, %v", all, err)
	}
	_, err = w.api.Firewalls.Delete(ctx, f.ID)
	w.must(err)
	_, _, err = w.api.Firewalls.Get(ctx, f.ID)
	refused(t, err, 404, "")
	if b, _, err := w.api.Balance.Get(ctx); err != nil || b.AccountBalance != "0.00" {
		t.Errorf("%+v, %v", b, err)
	}
}

func TestFirewallRules(t *testing.T) {
	w := start(t, dosim.Options{})
	ctx := t.Context()
	d := w.create("lb-1", "a", "b")
	deny := godo.InboundRule{Protocol: "tcp", PortRange: "22", Action: godo.FirewallRuleActionDeny, Sources: &godo.Sources{
		Addresses: []string{"192.0.2.0/24"}, Tags: []string{"a", "b"}, DropletIDs: []int{d.ID}, LoadBalancerUIDs: []string{"4de7ac8b"},
	}}
	allow := godo.InboundRule{Protocol: "tcp", PortRange: "22", Sources: deny.Sources}
	out := []godo.OutboundRule{{Protocol: "udp", PortRange: "all", Destinations: &godo.Destinations{Addresses: []string{"::/0"}}}}
	_, _, err := w.api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "lb", OutboundRules: out, Tags: []string{"unknown"}})
	refused(t, err, 422, "tag unknown does not exist")
	f, _, err := w.api.Firewalls.Create(ctx, &godo.FirewallRequest{Name: "lb", OutboundRules: out, Tags: []string{"a"}})
	w.must(err)
	_, err = w.api.Firewalls.AddRules(ctx, f.ID, &godo.FirewallRulesRequest{InboundRules: []godo.InboundRule{deny, allow}})
	w.must(err)
	_, err = w.api.Firewalls.RemoveRules(ctx, f.ID, &godo.FirewallRulesRequest{InboundRules: []godo.InboundRule{allow}})
	w.must(err)
	f, _, err = w.api.Firewalls.Get(ctx, f.ID)
	w.must(err)
	if !reflect.DeepEqual(f.InboundRules, []godo.InboundRule{deny}) || len(f.OutboundRules) != 1 || f.OutboundRules[0].PortRange != "0" {
		t.Errorf("after adding two rules and removing one: %v", f)
	}
	f, _, err = w.api.Firewalls.Update(ctx, f.ID, &godo.FirewallRequest{Name: "lb", InboundRules: []godo.InboundRule{allow}})
	w.must(err)
	if len(f.OutboundRules)+len(f.Tags) > 0 || f.InboundRules[0].Action != godo.FirewallRuleActionAllow {
		t.Errorf("a PUT keeps what it omits: %v", f)
	}
}
