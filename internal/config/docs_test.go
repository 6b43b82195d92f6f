package config

import (
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/schema"
)

const (
	docsPage = "../../docs/configuration.md"
	example  = "../../deploy/doproxy.yml"
)

// docsWorld has every file that the documentation names.
func docsWorld() world {
	return testWorld(map[string]string{
		"token": testToken, "etcd-password": "p", "web.yml": "#cloud-config\n", "user-data.yml": "#cloud-config\n",
		"registry.token": "p", "shop.env": "A=b\n", "settings.env": "B=c\n",
		"inventory": "4202645\n", "haproxy.cfg.erb": "<% %>", "haproxy.tmpl": "global\n",
		"app-ca.pem": inventorytest.CA, "maintenance.html": "<h1>Back at ten</h1>", "error.html": "<h1>Sorry</h1>",
	})
}

// The example is a whole configuration, and what it comments out is the
// default: taking every # away changes nothing.
func TestExample(t *testing.T) {
	data, err := os.ReadFile(example)
	if err != nil {
		t.Fatal(err)
	}
	// doproxy-node-setup adds the addresses.
	got := mustParse(t, string(data)+"\nadvertise: {private_ipv4: 10.132.0.2}\n", docsWorld())
	want := defaults()
	want.Store, want.Etcd = StoreRaft, nil
	want.Raft = &Raft{Address: "10.132.0.2:7477", Listen: "10.132.0.2:7477", DeadAfter: 10 * time.Minute, Unnamed: true}
	want.Advertise.PrivateIPv4 = netip.MustParseAddr("10.132.0.2")
	want.TokenFrom = "token_file /etc/doproxy/token"
	web := inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: DefaultMax, Template: inventory.Template{
		Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64", UserData: "#cloud-config\npackages: [nginx]\n",
	}}
	want.Pools = []Pool{{PoolSpec: web}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}

	option := regexp.MustCompile(`(?m)^( *)#((?: *- |(?:  +)?[a-z_0-9]+:).*|  +#.*)$`)
	text := option.ReplaceAllString(string(data), "$1$2")
	withOtherPools := strings.ReplaceAll(text, "##", "")
	if pools := mustParse(t, withOtherPools, docsWorld()).Pools; len(pools) != 4 {
		t.Errorf("the example has %d pools, want 4", len(pools))
	}
	// The example has an alternative to each of these, or doproxy sets them.
	omitted := []string{"user_data_file", "user_data_source", "ca", "password", "secrets", "digest", "applied_image", "port_detected", "runtime_version",
		"setup_file", "shutdown_file"}
	for _, key := range keysOf(reflect.TypeFor[File](), "") {
		last := key[strings.LastIndex(key, ".")+1:]
		if !slices.Contains(oldKeys, strings.SplitN(key, ".", 2)[0]) && key != "token" && !slices.Contains(omitted, last) && !regexp.MustCompile(`(?m)^[- ]*`+last+`:`).MatchString(withOtherPools) {
			t.Errorf("the example lacks %s", key)
		}
	}
	got = mustParse(t, text, docsWorld())
	// What the defaults of a pool mean is package inventory's; here they are written out.
	b := got.Pools[0].Backend
	if b.Port != 80 || b.Balance != "roundrobin" || b.HealthPath != "/" || b.CheckInterval.String() != "2s" || b.Fall != 3 || b.Rise != 2 {
		t.Errorf("backend is %+v", b)
	}
	if p := got.Pools[0].Policy; p.BootDeadline.String() != "10m0s" || p.DrainDeadline.String() != "5m0s" {
		t.Errorf("policy is %+v", p)
	}
	if !got.Pools[0].DesiredSet || got.Pools[0].Desired != 0 {
		t.Errorf("desired is %+v", got.Pools[0])
	}
	wantSettings := &inventory.Settings{
		Limits: inventory.Limits{Droplets: new(inventory.DefaultDroplets), CreatesHourly: new(inventory.DefaultCreatesHourly), LeavePercent: 100},
		Ingress: inventory.Ingress{
			ReservedIPs:       []netip.Addr{netip.MustParseAddr("203.0.113.10")},
			PinnedIPs:         []netip.Addr{netip.MustParseAddr("203.0.113.10")},
			DNS:               []inventory.DNSName{{Domain: "example.com", Name: "www", TTL: 60}},
			StripProxyHeaders: new(true),
			TrustedProxies:    []inventory.Network{{Prefix: netip.MustParsePrefix("203.0.113.0/24")}},
			ProxyProtocol:     []inventory.Network{{Prefix: netip.MustParsePrefix("10.132.0.0/20")}},
			MaxHeaderKiB:      15,
			HTTPS: &inventory.HTTPS{
				Names: []string{"www.example.com"}, Ciphers: "modern",
				DNSChallenge: []string{"shop.example.com"}, PlainHTTP: []string{"firmware.example.com"},
			},
			FailAfter: inventory.Duration(300 * time.Millisecond), SettleAfter: inventory.Duration(30 * time.Second),
			StaleAfter: inventory.Duration(15 * time.Second), HoldDown: inventory.Duration(5 * time.Second),
		},
		LoadBalancers: &inventory.LoadBalancers{
			Count: 3, Region: "nyc3", Size: "s-1vcpu-1gb", Image: "debian-13-x64", SSHKeys: []string{"4711"},
			ReplaceAfter: inventory.Duration(5 * time.Minute), DrainTimeout: inventory.Duration(5 * time.Minute),
		},
		Defaults:  &inventory.Defaults{SSHKeys: []string{"4711"}, Project: "shop"},
		Firewalls: &inventory.FirewallSettings{Managed: new(true)},
		Backups: &inventory.Backups{
			URL: "https://ams3.digitaloceanspaces.com/acme/shop", AccessKeyID: "EXAMPLE", SecretAccessKey: "example", KeepDays: 30,
			Recipient: "age1xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx", SigningKey: "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
		},
		Notifications: &inventory.Notifications{Webhooks: []inventory.Webhook{{
			Name: "chat", URL: "https://example.com/doproxy", Secret: "whsec_YW4gZXhhbXBsZTogbWFrZSB5b3VyIG93biE=", Format: "standard",
			Types: []string{"healing", "pool.down"}, Pools: []string{"web"}, Incidents: "warning", Headers: map[string]string{"Authorization": "Bearer example"},
		}}, HeartbeatURL: "https://example.com/ping"},
	}
	if !reflect.DeepEqual(got.Settings, wantSettings) {
		t.Errorf("settings are %+v", got.Settings)
	}
	want.Raft.Unnamed = false
	got.Pools, want.Pools, got.Settings, got.Etcd = nil, nil, nil, nil // with its key there, etcd is configured too
	if !reflect.DeepEqual(got, want) {
		t.Errorf("with every # away:\n got %+v\nwant %+v\n%s", got, want, text)
	}
}

var oldKeys = []string{"ssh_key_ids", "userdata_file", "haproxy_cfg_path", "haproxy_cfg_file", "haproxy_template_file", "inventory_file", "droplet_options"}

// keysOf lists the keys that hold values, dotted.
func keysOf(t reflect.Type, path string) (keys []string) {
	for _, f := range schema.Of(t) {
		at := join(path, f.Name)
		if f.IsList() && f.IsStruct() {
			at += "[]"
		}
		if f.IsStruct() {
			keys = append(keys, keysOf(f.Type, at)...)
			continue
		}
		keys = append(keys, at)
		if file := f.Tag.Get("file"); file != "" {
			keys = append(keys, join(path, file))
		}
	}
	return keys
}

// The manual's node configurations load. TestDocumentedYAML in internal/app applies its pools and settings.
func TestDocsNodeExamples(t *testing.T) {
	pages, err := filepath.Glob(filepath.Dir(docsPage) + "/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range regexp.MustCompile("(?s)```yaml\n(# /etc/doproxy/doproxy.yml\n.*?)```").FindAllSubmatch(text, -1) {
			found++
			if _, err := parse(file, b[1], docsWorld()); err != nil {
				t.Errorf("%s: %v\n%s", page, err, b[1])
			}
		}
	}
	if found < 4 {
		t.Errorf("the manual has %d node configurations", found)
	}
}

// The file of the README's first steps can be used as it is, and names no other file.
func TestReadmeExample(t *testing.T) {
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	steps, _, _ := strings.Cut(string(page), "\n## ")
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(steps)
	if block == nil {
		t.Fatal("the first steps have no file")
	}
	got, err := parseDocument("web.yml", []byte(block[1]), testWorld(nil))
	if err != nil || len(got.Pools) != 1 || len(got.Warnings) > 0 {
		t.Errorf("it gives %+v, %v", got, err)
	}
}

// The documentation names every key and no other.
func TestDocs(t *testing.T) {
	data, err := os.ReadFile(docsPage)
	if err != nil {
		t.Fatal(err)
	}
	page := string(data)
	keys := keysOf(reflect.TypeFor[File](), "")
	for _, key := range keys {
		// The table of a pool leaves pools[]. out.
		if !strings.Contains(page, "\n| `"+strings.TrimPrefix(key, "pools[].")+"` |") {
			t.Errorf("docs/configuration.md has no row for %s", key)
		}
	}
	for _, key := range keys { // a list of objects has a row for its limit
		if i := strings.LastIndex(key, "[]."); i > 0 {
			keys = append(keys, key[:i]+"[]")
		}
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(page, -1) {
		if !slices.Contains(keys, row[1]) && !slices.Contains(keys, "pools[]."+row[1]) && row[1] != strings.ToUpper(row[1]) {
			t.Errorf("docs/configuration.md has a row for %s, which is no key", row[1])
		}
	}
}
