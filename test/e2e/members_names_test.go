package e2e

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// serveDNS resolves every name to the addresses, until the result is closed. It needs isInOwnNetwork.
func serveDNS(t *testing.T, addresses *atomic.Pointer[[]string]) net.PacketConn {
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for buffer := make([]byte, 1500); ; {
			var m dnsmessage.Message
			n, client, err := conn.ReadFrom(buffer)
			if err != nil || m.Unpack(buffer[:n]) != nil {
				return
			}
			q := m.Questions[0]
			header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
			m.Response, m.Authoritative = true, true
			for _, text := range *addresses.Load() {
				switch a := netip.MustParseAddr(text); {
				case a.Is4() && q.Type == dnsmessage.TypeA:
					m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AResource{A: a.As4()}})
				case a.Is6() && q.Type == dnsmessage.TypeAAAA:
					m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AAAAResource{AAAA: a.As16()}})
				}
			}
			response, _ := m.Pack()
			_, _ = conn.WriteTo(response, client)
		}
	}()
	return conn
}

// mountText replaces a file within the namespaces of isInOwnNetwork.
func mountText(t *testing.T, path, text string) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "--bind", file, path).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// TestMembersByName moves a name from two IPv4 addresses to IPv6 under load, and restarts HAProxy while DNS is down.
func TestMembersByName(t *testing.T) {
	t.Parallel()
	program(t, "doproxy")
	if !isInOwnNetwork(t) {
		return
	}
	mountText(t, "/etc/resolv.conf", "nameserver 127.0.0.1\n")
	mountText(t, "/etc/hosts", "127.0.0.1 localhost\n127.0.0.4 static_1.test\n")
	var addresses atomic.Pointer[[]string]
	addresses.Store(&[]string{"127.0.0.2", "127.0.0.3"})
	dns := serveDNS(t, &addresses)
	listener, err := net.Listen("tcp", ":3000")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		_ = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(100 * time.Millisecond) // so that a drain finds requests in flight
			fmt.Fprintf(w, "%s-app\n", r.Context().Value(http.LocalAddrContextKey))
		}))
	}()

	c := start(t, "--nodes", "1", "--desired", "0")
	c.ok(0, "apply", "-f", c.file("pools.yml", `pools:
  - {name: shop, members: {addresses: [app.test]}, backend: {port: 3000, hosts: [shop.test]}}
  - {name: cart, members: {addresses: ["[::1]:3000", "static_1.test:3000"]}, backend: {hosts: [cart.test], sticky_cookie: SRV}}
`))
	awaitOutput := func(text string, isWanted bool, args ...string) {
		eventually(t, fmt.Sprintf("%v prints %q: %t", args, text, isWanted), func() error {
			if r := c.run(0, args...); r.stdout == "" || strings.Contains(r.stdout, text) != isWanted {
				return errors.New(r.stdout + r.stderr)
			}
			return nil
		})
	}
	shop, cart := at(c.Nodes, "http://shop.test/"), at(c.Nodes, "http://cart.test/")
	awaitPool(t, shop, "127.0.0.2:3000")
	awaitPool(t, shop, "127.0.0.3:3000")
	awaitPool(t, cart, "127.0.0.4:3000")
	c.ok(0, "drain", "static_1.test")
	awaitPool(t, cart, "[::1]:3000")

	load := startLoad(t, shop, 20)
	load.more(20)
	addresses.Store(&[]string{"::1"})
	awaitOutput("app.test=127", false, "print")
	dns.Close()
	awaitOutput("app.test=::1", true, "logs", "--droplet", "app.test=::1")
	awaitOutput("app.test keeps its last addresses", true, "status")
	load.end()

	c.reread()
	old := c.Nodes[0].HAProxyPID
	kill(t, old, syscall.SIGKILL)
	eventually(t, "HAProxy restarts", func() error {
		if c.reread(); c.Nodes[0].HAProxyPID == old || c.Nodes[0].HAProxyPID == 0 {
			return errors.New("no new process")
		}
		return nil
	})
	awaitPool(t, shop, "[::1]:3000")
}
