package config

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const template1 = "template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\n"

// Words that are booleans in YAML 1.1, and what programs make of them, are modes.
func TestAutoscalingModeNeedsNoQuotes(t *testing.T) {
	for text, want := range map[string]inventory.AutoscalingMode{
		"on": inventory.AutoscalingOn, "off": inventory.AutoscalingOff, `"on"`: inventory.AutoscalingOn,
		"true": inventory.AutoscalingOn, "false": inventory.AutoscalingOff, "out-only": inventory.AutoscalingOutOnly, "": inventory.AutoscalingAdvise,
	} {
		got := mustParse(t, pool("autoscaling: {mode: "+text+", requests_per_second: 100}"), testWorld(badFiles))
		if mode := got.Pools[0].Autoscaling.Mode; mode != want {
			t.Errorf("mode: %s is %q, want %q", text, mode, want)
		}
	}
}

func TestParsePools(t *testing.T) {
	spec := func(name string) Pool {
		return Pool{PoolSpec: inventory.PoolSpec{
			Name: name, HostnamePrefix: name, Max: DefaultMax,
			Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"},
		}}
	}
	withDesired := spec("web")
	withDesired.Desired, withDesired.DesiredSet = 3, true
	for _, c := range []struct {
		name, text string
		want       []Pool
	}{
		{"one pool", "name: web\ndesired: 3\n" + template1, []Pool{withDesired}},
		{"a list", "pools:\n- name: web\n  " + template1 + "- name: api\n  " + template1, []Pool{spec("web"), spec("api")}},
		{"documents", "---\nname: web\n" + template1 + "---\nname: api\n" + template1 + "---\n", []Pool{spec("web"), spec("api")}},
		{"a whole configuration", "cluster: x\ntoken_file: nowhere\npools:\n- name: web\n  " + template1, []Pool{spec("web")}},
	} {
		got, err := parseDocument("p.yml", []byte(c.text), testWorld(nil))
		if want := (&Document{Pools: c.want}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v\n got %+v\nwant %+v", c.name, err, got, want)
		}
	}
}

func TestParsePoolsBad(t *testing.T) {
	for _, c := range []problem{
		{"", "p.yml: contains nothing to apply: add a pool (starting with name:), limits: or ingress:"},
		{"pools: []\n", "p.yml: contains nothing to apply: add a pool (starting with name:), limits: or ingress:"},
		{"web\n", `p.yml:1: "web" is not a mapping: add keys below it, such as name:`},
		{"name: web\nmax: 5000\n" + template1, "p.yml:2: max: 5000 must be 1 to 1000"},
		{"name: web\ncolor: red\n" + template1, "p.yml:2: color: unknown key: use one of name, hostname_prefix, desired, min, max, template, members, backend, policy, autoscaling, healing, rollout, firewall, worker, ephemeral_data, max_severity"},
		{"name: web\n" + template1 + "---\nname: web\n" + template1, `p.yml:4: name: "web" is already the name of the pool on line 1: rename one`},
		{"name: web\nmax: x\n" + template1 + "---\nname: api\nmax: -1\n" + template1, "p.yml:2: max: \"x\" is not an integer: use a value such as 20\np.yml:6: max: -1 must be 1 to 1000"},
		{"limits: {droplets: 5}\n---\nlimits: {droplets: 6}\n", "p.yml:3: limits: is a duplicate of line 1: remove one"},
		{"limits: {leave_percent: 101}\n---\nname: web\nmax: -1\n" + template1, "p.yml:1: limits.leave_percent: 101 must be 1 to 100, or omitted for no limit\np.yml:4: max: -1 must be 1 to 1000"},
	} {
		_, err := parseDocument("p.yml", []byte(c.text), testWorld(nil))
		if fmt.Sprint(err) != c.want {
			t.Errorf("%q:\n got %v\nwant %s", c.text, err, c.want)
		}
	}
}

func TestParseSettings(t *testing.T) {
	limits := inventory.Limits{Droplets: new(60), CostHourly: 1_500_000}
	ingress := inventory.Ingress{ReservedIPs: []netip.Addr{netip.MustParseAddr("203.0.113.10")}}
	const limitsText, ingressText = "limits: {droplets: 60, cost_hourly: 1.5}\n", "ingress:\n  reserved_ips: 203.0.113.10\n"
	web := []Pool{{PoolSpec: inventory.PoolSpec{
		Name: "web", HostnamePrefix: "web", Max: DefaultMax,
		Template: inventory.Template{Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-12-x64"},
	}}}
	for _, c := range []struct {
		name, text string
		want       Document
	}{
		{"limits alone", limitsText, Document{Settings: &inventory.Settings{Limits: limits}, HasLimits: true}},
		{"ingress alone", ingressText, Document{Settings: &inventory.Settings{Ingress: ingress}, HasIngress: true}},
		{"none", "limits: {}\ningress: {}\n", Document{Settings: &inventory.Settings{}, HasLimits: true, HasIngress: true}},
		{"a key without a value", "limits:\nname: web\n", Document{}},
		{"beside pools", limitsText + "pools:\n- name: web\n  " + template1, Document{Pools: web, Settings: &inventory.Settings{Limits: limits}, HasLimits: true}},
		{"documents", limitsText + "---\nname: web\n" + template1 + "---\n" + ingressText, Document{Pools: web, Settings: &inventory.Settings{Limits: limits, Ingress: ingress}, HasLimits: true, HasIngress: true}},
	} {
		got, err := parseDocument("p.yml", []byte(c.text), testWorld(nil))
		if c.name == "a key without a value" {
			if err == nil {
				t.Errorf("%s: no error", c.name)
			}
			continue
		}
		if err != nil || !reflect.DeepEqual(got, &c.want) {
			t.Errorf("%s: %v\n got %+v\nwant %+v", c.name, err, got, c.want)
		}
	}
}

// oldFile is DOProxy's own sample, filled in as its README says.
const oldFile = `---
token: 878a490235d53e34b44369b8e78
ssh_key_ids:           # DigitalOcean ID for your SSH Key
  - 163420
userdata_file: user-data.yml

haproxy_cfg_file: haproxy.cfg
haproxy_cfg_path: /etc/haproxy
haproxy_template_file: haproxy.cfg.erb


inventory_file: inventory

droplet_options:
  hostname_prefix: auto-nginx
  region: nyc3
  size: 1gb
  image: ubuntu-14-04-x64
`

func TestOldFile(t *testing.T) {
	w := testWorld(map[string]string{"user-data.yml": "#cloud-config\n", "inventory": "4202645\n4202646\n", "haproxy.cfg.erb": "<% %>"})
	w.env = func(string) (string, bool) { return "", false }
	got := mustParse(t, oldFile, w)
	if len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], "ERB template") {
		t.Errorf("warnings are %q", got.Warnings)
	}
	want := defaults()
	want.Warnings = got.Warnings
	want.Token, want.TokenFrom = "878a490235d53e34b44369b8e78", "token"
	want.InventoryFile, want.Inventory = "/etc/doproxy/inventory", []int64{4202645, 4202646}
	want.Raft.Founds = true
	want.Pools = []Pool{{PoolSpec: inventory.PoolSpec{
		Name: "web", HostnamePrefix: "auto-nginx", Max: 20,
		Template: inventory.Template{Region: "nyc3", Size: "1gb", Image: "ubuntu-14-04-x64", SSHKeys: []string{"163420"}, UserData: "#cloud-config\n"},
	}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}

// Only a file of 2015 that names no address lets a node begin a store by itself.
func TestWhoFoundsAStore(t *testing.T) {
	w := testWorld(map[string]string{"user-data.yml": "", "haproxy.cfg.erb": "<% %>"})
	for more, want := range map[string]Raft{
		"":                                      {Address: "127.0.0.1:7477", Listen: "127.0.0.1:7477", Alone: true, Founds: true},
		"raft: {listen: '127.0.0.2:7000'}\n":    {Address: "127.0.0.2:7000", Listen: "127.0.0.2:7000", Alone: true, Founds: true},
		"raft: {address: '10.0.0.5:7477'}\n":    {Address: "10.0.0.5:7477", Listen: "10.0.0.5:7477"},
		"advertise: {private_ipv4: 10.0.0.5}\n": {Address: "10.0.0.5:7477", Listen: "10.0.0.5:7477"},
	} {
		want.DeadAfter, want.Unnamed = 10*time.Minute, !strings.HasPrefix(more, "raft")
		if got := mustParse(t, oldFile+more, w).Raft; !reflect.DeepEqual(got, &want) {
			t.Errorf("%q: %+v, want %+v", more, got, want)
		}
	}
	if got := mustParse(t, "pools: []\n", testWorld(nil)).Raft; !got.Alone || got.Founds {
		t.Errorf("a new file: %+v", got)
	}
}

func TestOldConfigFile(t *testing.T) {
	for text, want := range map[string]string{
		"haproxy_cfg_path: /opt/haproxy\n":                           "/opt/haproxy/haproxy.cfg",
		"haproxy_cfg_file: lb.cfg\n":                                 "/etc/haproxy/lb.cfg",
		"haproxy_cfg_file: /opt/lb.cfg\n":                            "/opt/lb.cfg",
		"haproxy_cfg_file: lb.cfg\nhaproxy_cfg_path: /opt/haproxy\n": "/opt/haproxy/lb.cfg",
		"haproxy_cfg_path: here\n":                                   "/etc/doproxy/here/haproxy.cfg",
	} {
		if got := mustParse(t, text, testWorld(nil)).HAProxy.ConfigFile; got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
}

func TestParseInventory(t *testing.T) {
	got, err := ParseInventory("inventory", []byte("\ufeff4202645\n\n# old\n 4202646 \r\n4202647"))
	if want := []int64{4202645, 4202646, 4202647}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
	_, err = ParseInventory("inventory", []byte("1\nweb-1\n2\n1\n-5\n"))
	const want = `inventory:2: "web-1" is not a droplet ID: put one ID on each line, such as 4202645
inventory:4: 1 is a duplicate of line 1: remove one
inventory:5: "-5" is not a droplet ID: put one ID on each line, such as 4202645`
	if fmt.Sprint(err) != want {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
}

func TestParsePolicy(t *testing.T) {
	got, err := ParsePolicy("p.yml", []byte("min: 3\nautoscaling: {requests_per_second: 150, seasonal: true}\n"))
	if err != nil || got.Min != 3 || got.Max != 0 || got.Autoscaling.RequestsPerSecond != 150 || !got.Autoscaling.Seasonal {
		t.Errorf("%+v, %v", got, err)
	}
	for text, want := range map[string]string{
		"":                                      "p.yml: must define exactly one pool with an autoscaling block",
		"min: 3":                                "p.yml: must define exactly one pool with an autoscaling block",
		"autoscaling: {}\n---\nautoscaling: {}": "p.yml: must define exactly one pool with an autoscaling block",
		"autoscale: {}":                         "p.yml:1: autoscale: unknown key",
		"autoscaling:\n  tolerance: 3":          "p.yml:2: autoscaling.tolerance: 3 must be above 0",
	} {
		if _, err := ParsePolicy("p.yml", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// TestValuesAsPeopleWriteThem: what YAML takes for text may be a number or a switch all the same.
func TestValuesAsPeopleWriteThem(t *testing.T) {
	text := "name: web\nmax: \"30\"\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, monitoring: \"true\", ipv6: Yes}\n" +
		"backend: {port: '3000'}\nautoscaling: {requests_per_second: \"12.5\", idle_timeout: 1d}\nmin: 0\n"
	pools, err := ParsePools("pools.yml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	p := pools[0]
	if p.Max != 30 || !p.Template.Monitoring || !p.Template.IPv6 || p.Backend.Port != 3000 || p.Autoscaling.RequestsPerSecond != 12.5 ||
		time.Duration(p.Autoscaling.IdleTimeout) != 24*time.Hour {
		t.Errorf("%+v", p)
	}
}

// Hosts, paths and names as other programs write them mean what they mean there.
func TestRoutesAsPeopleWriteThem(t *testing.T) {
	d, err := ParseDocument("pools.yml", []byte(`
pools:
- name: shop
  template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}
  backend: {hosts: [Shop.example.com., "*.Shop.example.com", bücher.example], paths: [/shop/*, /shop, /cart/**]}
- name: web
  template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}
  backend: {hosts: "*", paths: "/*"}
ingress:
  dns: [{domain: shop.test, name: www.shop.test}, {domain: other.test., name: other.test}]
  trusted_proxies: [203.0.113.7, 2001:db8::/32]
`))
	if err != nil {
		t.Fatal(err)
	}
	shop, web, in := d.Pools[0].Backend, d.Pools[1].Backend, d.Settings.Ingress
	got := fmt.Sprint(shop.Hosts, shop.Paths, web.Hosts, web.Paths, in.DNS, in.TrustedProxies)
	want := "[shop.example.com *.shop.example.com xn--bcher-kva.example] [/shop /cart] [] [/] [www.shop.test other.test] [203.0.113.7/32 2001:db8::/32]"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// ParsePools is ParseDocument for the pools alone.
func ParsePools(file string, data []byte) ([]Pool, error) {
	d, err := ParseDocument(file, data)
	if err != nil {
		return nil, err
	}
	return d.Pools, nil
}

// An international name means the same as its ASCII form, in every key that takes a host.
func TestInternationalNames(t *testing.T) {
	const file = `
pools:
- name: shop
  members: {addresses: ["app.HOST:8080"]}
  backend:
    hosts: [HOST, "*.HOST", old.HOST]
    redirect_hosts: [www.HOST]
    health_host: "HOST:8080"
    tls: {system_ca: true, server_name: HOST}
    sticky_cookie: SRV
    sticky_cookie_options: {domain: HOST}
    routes: [{host: api.HOST, path: /v1}]
    redirects: [{host: old.HOST, to: "https://HOST/New"}]
    rules: [{host: HOST, path: /api, cors: {allow_origins: ["https://*.HOST:8443"]}}]
ingress:
  dns: [{domain: HOST, name: HOST.HOST}]
  https: {email: Ops@HOST, names: [HOST, "*.HOST"], dns_challenge: [HOST], plain_http: [old.HOST]}
`
	parse := func(host string) string {
		d, err := ParseDocument("pools.yml", []byte(strings.ReplaceAll(file, "HOST", host)))
		if err != nil {
			t.Fatal(err)
		}
		text, _ := json.Marshal([]any{d.Pools[0].Members, d.Pools[0].Backend, d.Settings.Ingress})
		return string(text)
	}
	if got, want := parse("Bücher.de"), parse("xn--bcher-kva.de"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
