package agent_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/cli"
)

// zone is a resolver that takes a second to respond.
type zone struct{ names sync.Map }

func (z *zone) set(host string, addresses ...string) { z.names.Store(host, addresses) }

func (z *zone) LookupNetIP(ctx context.Context, _, host string) (found []netip.Addr, err error) {
	select {
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
	value, _ := z.names.Load(host)
	addresses, _ := value.([]string)
	if len(addresses) == 0 {
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	for _, a := range addresses {
		found = append(found, netip.MustParseAddr(a))
	}
	return found, nil
}

func (e *existing) list(exit int, want, entries string) {
	e.t.Helper()
	e.apply(exit, want, memberPool("shop", "addresses: ["+entries+"]", ""))
}

//test:tier full (slow)
func TestMembersFollowTheirName(t *testing.T) {
	withMembers(t, 3, func(e *existing) {
		a, b, c := e.servers[0].Address, e.servers[1].Address, e.servers[2].Address
		clients := e.StartClients("shop")
		e.dns.set("app.test", "fd00::5", b, "::ffff:"+a)
		e.list(0, "2 of 2", "app.test")
		e.check(e.serves("shop", a, b))
		e.expect("print", 0, "app.test="+a)
		e.dns.set("app.test", c)
		e.await(c)

		var many []string
		for i := range 201 {
			many = append(many, fmt.Sprint("127.9.9.", i))
		}
		for want, addresses := range map[string][]string{
			"keeps its last addresses": nil, "public address": {"203.0.113.5"}, "not a server's": {"0.0.0.0"}, "/etc/hosts": {"127.0.1.1"},
			"fails its health check": {"127.9.9.9"}, "over 200": many,
		} {
			e.dns.set("app.test", addresses...)
			time.Sleep(time.Minute)
			e.check(e.serves("shop", c))
			e.expect("status", 0, want)
		}

		e.dns.set("app.test")
		for _, n := range e.Nodes {
			n.Stop()
		}
		for _, n := range e.Nodes {
			n.Start()
		}
		time.Sleep(time.Minute)
		e.check(e.serves("shop", c))
		e.dns.set("app.test", a)
		e.await(a)
		time.Sleep(time.Minute)
		if conditions := e.State().Report.Conditions; len(conditions) > 0 {
			t.Errorf("conditions remain: %+v", conditions)
		}
		e.check(clients.Stop().Err)

		backup := e.file(e.Doproxy("backup", "--allow-incomplete"))
		e.expect("drain app.test --force", 0, "")
		e.expect("pools delete shop", 0, "")
		e.dns.set("app.test", b, c)
		e.expect("restore --yes -f "+backup, 0, "")
		e.await(b, c)
	})
}

func TestMembersDrainByName(t *testing.T) {
	withMembers(t, 3, func(e *existing) {
		a, b, c := e.servers[0].Address, e.servers[1].Address, e.servers[2].Address
		e.dns.set("app.test", a)
		e.expect("drain app-0", 0, "")
		e.list(0, "1 of 2", `"App.test:8080", `+c)
		e.check(e.serves("shop", c))
		e.dns.set("app.test", b)
		time.Sleep(time.Minute)
		e.check(e.serves("shop", c))
		e.expect("undrain app.test", 0, "")
		e.check(e.serves("shop", b, c))

		e.dns.set("app.test", a, b)
		e.await(a, b, c)
		e.expect("drain app.test:81", cli.ExitNotFound, "no member")
		e.expect("drain App.test:8080="+a, 0, "")
		e.check(e.serves("shop", b, c))
		e.expect("undrain "+a, 0, "")
		e.expect("drain "+c, 0, "")
		e.expect("drain app.test", cli.ExitRefused, "last healthy member")
		e.expect("undrain "+c, 0, "")
		e.expect("drain app.test:8080", 0, "")
		e.check(e.serves("shop", c))
	})
}

//test:tier full (slow)
func TestMembersWithBadNames(t *testing.T) {
	withMembers(t, 3, func(e *existing) {
		a, b, c := e.servers[0].Address, e.servers[1].Address, e.servers[2].Address
		e.dns.set("app.test", a, b)
		e.list(0, "3 of 3", "app.test, "+c)
		e.list(cli.ExitTimeout, "typo.test has no address", "app.test, typo.test")
		e.check(e.serves("shop", a, b, c))
		e.list(cli.ExitUsage, "same server", `app.test, "APP.test:8080"`)
		e.list(cli.ExitUsage, "same server", `"fd00::5", "[fd00:0::5]:8080"`)
		e.list(cli.ExitUsage, "public address", `"2001:db8::5"`)
		e.list(cli.ExitTimeout, "would loop", `"app.test:80"`)
		e.check(e.serves("shop", a, b, c))

		e.apply(0, "", memberPool("shop", "addresses: [app.test]", ", plaintext_over_internet: true"))
		e.dns.set("app.test", a, "203.0.113.5")
		time.Sleep(time.Minute)
		e.list(cli.ExitUsage, "resolves to 203.0.113.5, which is a public address", "app.test")
	})
}

// Members reach all nodes immediately, while a staged backend.tls reaches only one, and may be rolled back.
func TestPublicMembersWaitForStagedTLS(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		a := e.servers[0].Address
		withTLS := func(entry string) string {
			return "apply --no-wait -f " + e.file("pools: ["+memberPool("shop", "addresses: ["+a+", "+entry+"]", ", tls: {accept_any: true}")+"]")
		}
		e.dns.set("public.test", "203.0.113.5")
		e.list(0, "", a)
		e.expect(withTLS("203.0.113.5")+" --dry-run", cli.ExitUsage, "--at-once")
		e.expect(withTLS("203.0.113.5")+" --dry-run --at-once", 0, "")

		e.expect(withTLS("public.test"), 0, "")
		time.Sleep(15 * time.Second)
		if n := len(e.State().PoolServers("shop")); n != 1 {
			t.Errorf("the pool has %d members while only one node uses TLS", n)
		}
		e.expect(withTLS("203.0.113.5"), cli.ExitUsage, "--at-once")
		time.Sleep(time.Minute)
		e.expect("print", 0, "public.test=203.0.113.5")
		e.expect(withTLS("203.0.113.5"), 0, "")
	})
}

// A removed member stays until its successors are healthy, which may outlast backend.tls.
func TestRemovedPublicMemberGetsNoPlaintext(t *testing.T) {
	withMembers(t, 2, func(e *existing) {
		const public = "203.0.113.5"
		a := e.servers[0].Address
		apply := func(entries, backend string) {
			e.expect("apply --no-wait --at-once -f "+e.file("pools: ["+memberPool("shop", "addresses: ["+entries+"]", backend)+"]"), 0, "")
			time.Sleep(time.Minute)
		}
		isConfigured := func() bool { return strings.Contains(fmt.Sprint(e.Nodes[0].HAProxy.Backend("shop").Servers), public) }
		if apply(public, ", tls: {accept_any: true}"); !isConfigured() {
			t.Fatal("HAProxy lacks the member")
		}
		if apply("typo.test", ""); isConfigured() {
			t.Error("HAProxy keeps the public member without TLS")
		}
		apply(a, "")
		if all := e.State().PoolServers("shop"); len(all) != 1 {
			t.Errorf("the pool has %d members", len(all))
		}
		e.check(e.serves("shop", a))
	})
}
