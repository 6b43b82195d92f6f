package e2e

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// isInOwnNetwork says whether the test runs in its own network and mount namespaces, where it may bind the default ports. If not, it
// runs the test again in them.
func isInOwnNetwork(t *testing.T) bool {
	const variable = "DOPROXY_TEST_OWN_NETWORK"
	if os.Getenv(variable) != "" {
		return true
	}
	if out, err := exec.Command("unshare", "-rnm", "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Skipf("needs iproute2 and network namespaces: %v: %s", err, out)
	}
	cmd := exec.Command("unshare", "-rnm", "sh", "-c", `ip link set lo up && exec "$@"`, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), variable+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}

// awaitAAAA waits until the cluster's name has an A record and exactly these AAAA records.
func (c *cluster) awaitAAAA(want ...string) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint("the AAAA records are ", want), func() error {
		_, domain, _ := strings.Cut(c.Name, ".")
		records, _, err := c.api().Domains.Records(context.Background(), domain, nil)
		data := map[string][]string{}
		for _, r := range records {
			data[r.Type] = append(data[r.Type], r.Data)
		}
		if err != nil || len(data["A"]) == 0 || !slices.Equal(data["AAAA"], want) {
			return errors.Join(err, fmt.Errorf("the records are %v", data))
		}
		return nil
	})
}

// TestIPv6: with the default binds HAProxy serves HTTP, HTTPS and TCP pools over IPv6 too, and an AAAA record exists only while it does.
// The reload that adds IPv6 fails no request, IPv4 clients keep their plain addresses, and a machine without IPv6 starts.
func TestIPv6(t *testing.T) {
	t.Parallel()
	if !isInOwnNetwork(t) {
		return
	}
	const public = "2001:db8::1"
	if out, err := exec.Command("ip", "address", "add", public+"/128", "dev", "lo").CombinedOutput(); err != nil {
		t.Skipf("needs IPv6: %v: %s", err, out)
	}
	c := start(t, "--nodes", "1", "--desired", "1")
	c.follows(1)
	binds := regexp.MustCompile(`(?m)^  bind(_tls)?:.*\n(    - .*\n)*`)
	restart := func(lines string) {
		c.configure(0, func(file string) string {
			return strings.Replace(binds.ReplaceAllString(file, ""), "haproxy:\n", "haproxy:\n"+lines, 1)
		})
		c.killed(0)
		c.restart(0)
	}
	certificate, _ := filepath.Abs("../../haproxy/testdata/test.pem")
	c.configure(0, func(file string) string {
		file = strings.Replace(file, "advertise:\n", "advertise:\n  public_ipv6: '"+public+"'\n", 1)
		return strings.Replace(file, "haproxy:\n", "haproxy:\n  certificate: "+certificate+"\n", 1)
	})
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	serves := func(urls ...string) {
		t.Helper()
		for _, url := range urls {
			eventually(t, url+" serves", func() error { return post(client, url) })
		}
	}

	restart("  bind: '*:80'\n")
	serves("http://127.0.0.1/", "https://127.0.0.1/")
	const template = "desired: 1\nmax: 1\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}\n"
	c.ok(0, "apply", "-f", c.file("tcp.yml", "name: raw\n"+template+"backend: {port: 8080, tcp_port: 7000, access: [{allow: [0.0.0.0/0, '::/0']}]}\n"))
	c.ok(0, "apply", "-f", c.file("seen.yml", "name: seen\n"+template+"backend: {port: 8080, health_path: /health, paths: [/seen], "+
		"rate_limit: {requests: 3, period: 1h}}\n"))
	c.awaitAAAA()

	load := startLoad(t, []node{{Name: "kept", HTTP: "http://127.0.0.1/"}, {Name: "fresh", HTTP: "http://127.0.0.1/", fresh: true}}, 100)
	restart("")
	serves("http://["+public+"]/", "https://["+public+"]/", "http://[::1]:7000/", "http://127.0.0.1:7000/")
	c.awaitAAAA(public)
	load.more(100)
	load.end()

	// Mapped into IPv6, all IPv4 clients would share one rate limit.
	from := func(source string) *http.Client {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
		return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext}}
	}
	for _, source := range []string{"127.0.0.2", "127.0.0.3"} {
		for i, want := range []error{nil, nil, nil, refusal(http.StatusTooManyRequests)} {
			if err := post(from(source), "http://127.0.0.1/seen"); !errors.Is(err, want) {
				t.Errorf("request %d from %s: %v, want %v", i+1, source, err, want)
			}
		}
	}

	if err := os.WriteFile("/proc/sys/net/ipv6/conf/all/disable_ipv6", []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	restart("")
	c.awaitAAAA()
	serves("http://127.0.0.1/")
}
