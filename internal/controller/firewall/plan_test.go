package firewall

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/inventory"
)

const lbTag = "doproxy-lb:shop"

func droplet(id int64, name, pool, tag string) cloud.Droplet {
	return cloud.Droplet{Tags: []string{tag}, Droplet: inventory.Droplet{
		ID: id, Name: name, Pool: pool, Region: "nyc3",
		PrivateIPv4: netip.MustParseAddr(fmt.Sprint("10.0.0.", id)), PublicIPv4: netip.MustParseAddr(fmt.Sprint("203.0.113.", id)),
	}}
}

// inSync returns a launched cluster whose firewalls need no change.
func inSync() *input {
	in := &input{
		desired: &desired{
			uid: "U1", isManaged: true, isDecided: true, httpPorts: []uint16{80}, nodes: []node{{name: "lb-1", droplet: 1}},
			pools: []pool{{name: "web", digest: "a", ports: []uint16{80}, regions: []string{"nyc3"}}},
		},
		observed: &observed{
			balancers: []cloud.Droplet{droplet(1, "lb-1", "", lbTag)},
			droplets:  []cloud.Droplet{droplet(2, "web-0", "web", "doproxy-fw:u1:web")},
			firewalls: []digitalocean.Firewall{
				{ID: "1", Name: "shop-lb", Tag: lbTag, Rules: []Rule{portRule(80, Anywhere(), ""), {Protocol: tcp, Ports: allPorts, FromTag: lbTag}}},
				{ID: "2", Name: "doproxy-web-u1", Tag: "doproxy-fw:u1:web", Rules: []Rule{portRule(22, nil, lbTag), portRule(80, nil, lbTag)}},
			},
		},
	}
	r := plan(in)
	in.recorded = inventory.FirewallStatus{Rules: r.rules, Checks: r.checks}
	return in
}

func TestOpenDropletGetsNoFirstFirewall(t *testing.T) {
	in := inSync()
	in.droplets = append(in.droplets, droplet(3, "old-0", "web", "own"))
	in.pools[0].open = []int64{3}
	if got := plan(in).changes; len(got) > 0 {
		t.Errorf("without a firewall: got %v, want no change", got)
	}

	in.firewalls = append(in.firewalls, digitalocean.Firewall{ID: "3", Name: "own", Tag: "own", Rules: []Rule{portRule(80, nil, "old-lb")}})
	if got := plan(in).changes; len(got) != 1 || got[0].action != tagDroplets {
		t.Errorf("behind its owner's firewall: got %v, want the pool's too, which admits the load balancers", got)
	}
}

func TestPlan(t *testing.T) {
	add := func(in *input, firewall int, r Rule) {
		in.firewalls[firewall].Rules = append(in.firewalls[firewall].Rules, r)
	}
	useTCP := func(in *input) { in.pools[0].tcpPort, in.pools[0].tcpPorts = 5432, []uint16{5432} }
	movePort := func(in *input) { in.pools[0].ports = []uint16{81}; add(in, 1, portRule(81, nil, lbTag)) }
	for name, test := range map[string]struct {
		change func(*input)
		want   string // in the only change or condition
		isOpen bool
	}{
		"in sync":                {func(*input) {}, "", true},
		"a new port opens first": {func(in *input) { in.pools[0].ports, in.isQuiet = []uint16{81}, true }, "added: tcp 81", false},
		"the old port lingers":   {movePort, "", true},
		"the old port closes":    {func(in *input) { movePort(in); in.isQuiet = true }, "removed: tcp 80", false},
		"a lost record":          {func(in *input) { movePort(in); in.isQuiet, in.recorded.Rules = true, nil }, "", true},
		"pending rules":          {func(in *input) { in.firewalls[1].IsPending, in.pools[0].digest = true, "b" }, "", false},
		"a pending droplet":      {func(in *input) { in.firewalls[1].IsPending = true }, "", true},
		"failed":                 {func(in *input) { in.firewalls[1].HasFailed = true }, "failed to apply", false},
		"a TCP port":             {useTCP, "shop-lb: added: tcp 5432 from 0.0.0.0/0 ::/0", false},
		"a narrowed TCP port":    {func(in *input) { useTCP(in); add(in, 0, portRule(5432, nil, "office")) }, "", true},
		"another's firewall":     {func(in *input) { useTCP(in); in.firewalls[0].Name = "theirs" }, "theirs drops connections to port 5432", false},
		"another region":         {func(in *input) { in.pools[0].regions = []string{"fra1"} }, "tcp 80 from 10.0.0.1/32 203.0.113.1/32", false},
		"an untagged node":       {func(in *input) { in.balancers[0].Tags = nil }, "tcp 80 from 10.0.0.1/32", false},
		"an unknown node":        {func(in *input) { in.nodes = append(in.nodes, node{name: "lb-2"}) }, "cannot admit lb-2", false},
		"a new uid":              {func(in *input) { in.uid = "U2" }, "doproxy-web-u2: created", false},
		"a previous uid's tag":   {func(in *input) { in.droplets[0].Tags = []string{"doproxy-fw:u0:web", "doproxy-fw:u1:web"} }, "replaced", false},
		"no IPv6":                {func(in *input) { in.usesIPv6, in.firewalls[0].Rules[0].From = true, Anywhere()[:1] }, "over IPv6", true},
		"a deleted firewall":     {func(in *input) { in.firewalls = in.firewalls[1:] }, "load balancers have no cloud firewall", true},
		"switched off":           {func(in *input) { in.isManaged, in.firewalls = false, nil }, "", true},
		"a deny rule": {func(in *input) {
			add(in, 1, Rule{Protocol: tcp, Ports: "1-99", From: []string{"10.0.0.0/8"}, Deny: true})
		},
			"from lb-1 to port 80 of web-0", true},
		"exposed SSH": {func(in *input) {
			in.isManaged, in.isDecided = false, false
			add(in, 1, portRule(22, Anywhere()[1:], ""))
		},
			"web (port 22)", true},
	} {
		t.Run(name, func(t *testing.T) {
			in := inSync()
			test.change(in)
			r := plan(in)
			var got []string
			for _, c := range r.changes {
				got = append(got, c.String())
			}
			for _, c := range r.conditions {
				got = append(got, c.Message)
			}
			if len(got) != min(1, len(test.want)) || !strings.Contains(strings.Join(got, ""), test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if isOpen := len(r.checks) == 1 && r.checks[0].Problem == ""; isOpen != test.isOpen {
				t.Errorf("checks are %+v", r.checks)
			}
		})
	}
}

func TestOwnTag(t *testing.T) {
	f := &inSync().firewalls[1]
	if OwnTag(f, "", "U1") != f.Tag || OwnTag(f, lbTag, "U2") != f.Tag {
		t.Error("the cluster does not recognize its firewall")
	}
	if OwnTag(f, "doproxy-lb:staging", "U2") != "" {
		t.Error("another cluster claims it")
	}
	if f.Name = "theirs"; OwnTag(f, lbTag, "U1") != "" {
		t.Error("the cluster claims a user's firewall for the same tag")
	}
}

func TestPortsStayOpenWhileInUse(t *testing.T) {
	p := &inventory.Pool{
		PoolSpec: inventory.PoolSpec{Name: "web", Backend: inventory.Backend{HealthPort: 81}},
		FormerEndpoints: []inventory.FormerEndpoint{
			{Endpoint: inventory.Endpoint{Port: 82}, TemplateHashes: []string{"gone"}},
			{Endpoint: inventory.Endpoint{Port: 83}, TemplateHashes: []string{"old"}},
		},
	}
	var pools inventory.Pools
	var droplets inventory.Droplets
	pools.Set("web", p)
	droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", TemplateHash: "old"})
	s := new(inventory.State).With(pools, droplets)
	s.StagedBackends.Set("web", &inventory.StagedBackend{Pool: "web", Former: inventory.Backend{Port: 84}})
	if got := poolOf(s, p).ports; !slices.Equal(got, []uint16{80, 81, 83, 84}) {
		t.Errorf("ports %v", got)
	}
	p.Template.Container = &inventory.Container{Image: "shop"}
	if got := poolOf(s, p).ports; !slices.Equal(got, []uint16{80, 81, 83, 84, 7439}) {
		t.Errorf("ports with a container: %v", got)
	}
}
