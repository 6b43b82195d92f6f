package config

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestLoadShared: what a file says of a cluster is the same on another machine, without the files beside it.
func TestLoadShared(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("web.yml", "#cloud-config\npackages: [nginx]\n")
	path := write("doproxy.yml", `
node: laptop
token_file: /nowhere
advertise: {private_ipv4: 10.0.0.9}
digitalocean: {url: "http://127.0.0.1:1/", allow_addresses: [10.99.0.0/16]}
haproxy: {log_level: info, bind: ["*:80", "[::]:8080"]}
limits: {droplets: 7}
ingress: {trusted_proxies: [192.0.2.0/24]}
pools:
  - {name: web, desired: 2, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64, user_data_file: web.yml}}
  - {name: mqtt, backend: {tcp_port: 1883}, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}
`)
	s, err := LoadShared(path)
	if err != nil || s.DigitalOcean.URL != "http://127.0.0.1:1/" {
		t.Fatalf("%+v, %v", s, err)
	}
	if ports := s.Ports(); !slices.Equal(ports, []int{80, 443, 1883, 8080}) {
		t.Errorf("ports %v", ports)
	}
	text, err := s.YAML([]string{"4711"}, netip.MustParseAddr("203.0.113.10"))
	if err != nil {
		t.Fatal(err)
	}
	// As on the new machine, with what it adds itself.
	moved := "node: lb-1\ntoken: sim-token\nraft: {address: \"10.0.0.1:7477\"}\n" + string(text)
	c, err := Parse(filepath.Join(t.TempDir(), "doproxy.yml"), []byte(moved), nil)
	if err != nil {
		t.Fatalf("%v in\n%s", err, moved)
	}
	if len(c.Pools) != 2 || c.Pools[0].Desired != 2 || !strings.Contains(c.Pools[0].Template.UserData, "nginx") {
		t.Errorf("%+v", c.Pools)
	}
	if s := c.Settings; *s.Limits.Droplets != 7 || len(s.Ingress.TrustedProxies) != 1 || len(s.Ingress.ReservedIPs) != 1 ||
		!slices.Equal(s.Ingress.PinnedIPs, s.Ingress.ReservedIPs) || !slices.Equal(s.DefaultSSHKeys(), []string{"4711"}) {
		t.Errorf("%+v", c.Settings)
	}
	if c.DigitalOcean.URL != s.DigitalOcean.URL || len(c.DigitalOcean.Allow) != 1 || c.HAProxy.LogLevel != "info" || c.Advertise.PrivateIPv4.IsValid() {
		t.Errorf("%+v", c)
	}

	for name, text := range map[string]string{"": "", "empty.yml": "# nothing\n"} {
		if name != "" {
			name = write(name, text)
		}
		s, err := LoadShared(name)
		if err != nil {
			t.Fatal(err)
		}
		if text, err := s.YAML(nil); err != nil || !strings.HasPrefix(string(text), "# ") || strings.Count(string(text), "\n") != 1 {
			t.Errorf("%q, %v", text, err)
		}
	}

	for text, want := range map[string]string{
		"haproxy: {certificate: site.pem}":              `haproxy.certificate: the file "site.pem" does not exist on new load balancers`,
		"etcd: {endpoints: [\"http://10.0.0.1:2379\"]}": "add --store etcd. For an existing etcd, see `doproxy help docs/etcd.md#use-your-own-etcd`",
		"pols: []":              "pols",
		"pools: [{name: Web!}]": "pools[0].name",
	} {
		if _, err := LoadShared(write("bad.yml", text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func TestLaunchRegionOfOnePool(t *testing.T) {
	s := Shared{Pools: make([]Pool, 3)}
	s.Pools[1].Template.Region = "nyc3"
	if got := s.Template().Region; got != "nyc3" {
		t.Errorf("got %q, although the other pools default to the load balancers' region", got)
	}
}
