package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// A droplet that is taken away after reloads keeps what clients have on it through
// workers that those have replaced: a slow request, a connection like a
// WebSocket, and a client that was idle and then sends one request more.
func TestScaleInAfterReloads(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	c.follows(1)
	url := c.Nodes[0].HTTP
	name := printed.FindStringSubmatch(c.print(t)[0])[2]

	slow := make(chan error, 1)
	go func() {
		resp, err := http.Get(url + "/slow?ms=12000")
		if err == nil {
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				err = fmt.Errorf("status %d", resp.StatusCode)
			}
		}
		slow <- err
	}()
	conn, lines := upgraded(t, url)
	echo := func(text string) {
		t.Helper()
		fmt.Fprintln(conn, text)
		if got, err := lines.ReadString('\n'); err != nil || got != text+"\n" {
			rerun.Forbid(t, rerun.FailedRequest)
			t.Fatalf("the tunnel gave %q, %v", got, err)
		}
	}
	kept := &http.Client{Transport: &http.Transport{}}
	ask := func() {
		t.Helper()
		// A POST: Go would send a GET again.
		resp, err := kept.Post(url, "text/plain", strings.NewReader("x"))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		_, _ = io.Copy(io.Discard, resp.Body)
		if resp.StatusCode != http.StatusOK || resp.Header.Get("X-Droplet-Name") != name {
			t.Fatalf("the kept connection: status %d from %q", resp.StatusCode, resp.Header.Get("X-Droplet-Name"))
		}
	}
	echo("before")
	ask()
	time.Sleep(500 * time.Millisecond) // the slow request is there
	c.ok(0, "reload")
	c.ok(0, "reload")
	deleted := c.background(0, "delete", name)
	eventually(t, "the droplet drains", func() error {
		if out := c.ok(0, "status"); !strings.Contains(out, "draining") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	if err := <-slow; err != nil {
		rerun.Forbid(t, rerun.FailedRequest)
		t.Fatalf("the slow request: %v", err)
	}
	ask()
	echo("after")
	select {
	case r := <-deleted:
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Fatalf("the droplet is gone, and a connection is open: %s%s", r.stdout, r.stderr)
	default:
	}
	conn.Close()
	if r := <-deleted; r.code != 0 {
		t.Fatalf("delete: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	c.shows(0, "why it could go", func(s *pb.GetStatusResponse) error {
		for _, e := range s.Events {
			if strings.HasSuffix(e.Droplet, "/"+name) && e.Message == "all sessions have closed" {
				return nil
			}
		}
		return fmt.Errorf("%v", s.Events)
	})
}

// A node whose HAProxy refuses its next configuration serves: it keeps its
// addresses, counts, takes servers, and says what is refused in HAProxy's words.
func TestRefusedConfigurationServes(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "2", "--desired", "2")
	c.follows(2)
	text := haproxy.DefaultTemplate()
	template := filepath.Join(c.dir, "haproxy.tmpl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(template, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(text)
	for i := range c.Nodes {
		c.configure(i, func(file string) string {
			return strings.Replace(file, "haproxy:\n", "haproxy:\n  template: "+template+"\n", 1)
		})
		c.killed(i)
		c.restart(i)
	}
	inService := func() error {
		s, err := c.full(0)
		if err != nil {
			return err
		}
		held := 0
		for _, ip := range s.ReservedIps {
			if ip.Node != "" {
				held++
			}
		}
		if held == 0 || held != len(s.ReservedIps) || len(s.DnsRecords) < 2 {
			return fmt.Errorf("%d of %d addresses are held, %d records", held, len(s.ReservedIps), len(s.DnsRecords))
		}
		for _, n := range s.Nodes {
			if n.Haproxy != "running" {
				return fmt.Errorf("%s: HAProxy is %s %s", n.Name, n.Haproxy, n.Error)
			}
		}
		return nil
	}
	eventually(t, "both nodes are in service", inService)
	before, err := c.full(0)
	if err != nil {
		t.Fatal(err)
	}

	write(text + "\n    nonsense keyword\n")
	for i := range c.Nodes {
		c.run(i, "reload")
	}
	c.shows(0, "both nodes say what is refused", func(s *pb.GetStatusResponse) error {
		reports := 0
		for _, n := range s.Nodes {
			for _, cond := range n.Conditions {
				if cond.Type == "haproxy.refused" && strings.Contains(cond.Message, "unknown keyword 'nonsense'") {
					reports++
				}
			}
		}
		if reports != 2 {
			return fmt.Errorf("%d nodes say so", reports)
		}
		return nil
	})
	c.ok(0, "scale", "web=4") // waits until they serve on all nodes
	c.ok(0, "scale", "web=3", "--no-wait")
	if err := inService(); err != nil {
		t.Fatal(err)
	}
	after, err := c.full(0)
	if err != nil {
		t.Fatal(err)
	}
	for i, ip := range before.ReservedIps {
		if after.ReservedIps[i].Node != ip.Node {
			t.Errorf("%s moved from %s to %s", ip.Address, ip.Node, after.ReservedIps[i].Node)
		}
	}
	pool := func(balance string) string {
		return c.file("pool.yml", "name: web\nmax: 1000\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\nbackend: {port: 8080, health_path: /health, check_interval: 1s, balance: "+balance+"}\n")
	}
	balance := "roundrobin"
	eventually(t, "apply names both nodes that serve on without the change", func() error { // it may end when one has reported that
		balance = map[string]string{"roundrobin": "leastconn", "leastconn": "roundrobin"}[balance]
		r := c.run(0, "apply", "-f", pool(balance))
		if r.code != 4 || !strings.Contains(r.stderr, "on lb-1 and lb-2 has not loaded it") || !strings.Contains(r.stderr, "nonsense") {
			return fmt.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
		return nil
	})
	if out := c.run(0, "verify"); out.code != 9 || !strings.Contains(out.stdout+out.stderr, "nonsense") {
		t.Errorf("verify: exit code %d\n%s%s", out.code, out.stdout, out.stderr)
	}
	write(text)
	c.ok(0, "reload", "--all")
	c.shows(0, "nothing is refused", func(s *pb.GetStatusResponse) error {
		for _, n := range s.Nodes {
			if len(n.Conditions) > 0 || n.Error != "" {
				return fmt.Errorf("%v %s", n.Conditions, n.Error)
			}
		}
		return nil
	})
	c.ok(1, "apply", "--at-once", "-f", pool("random")) // waits until all HAProxies run it
	for _, n := range c.Nodes {
		if file, err := os.ReadFile(n.ConfigFile); err != nil || !strings.Contains(string(file), "balance random") {
			t.Errorf("%s does not run what was applied: %v\n%s", n.Name, err, file)
		}
	}
}

// upgraded returns a connection like a WebSocket, on which a droplet echoes lines until the test ends.
func upgraded(t *testing.T, url string) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	fmt.Fprint(conn, "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
	lines := bufio.NewReader(conn)
	//nolint:bodyclose // the connection becomes a tunnel
	if resp, err := http.ReadResponse(lines, nil); err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%+v, %v", resp, err)
	}
	return conn, lines
}
