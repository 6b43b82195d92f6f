package ingress

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// binds lets nodes report where their HAProxy listens.
func (s *scene) binds(addresses string, nodes ...string) {
	for _, name := range nodes {
		n := s.State.Nodes.Get(name)
		n.Binds = nil
		for text := range strings.FieldsSeq(addresses) {
			n.Binds = append(n.Binds, netip.MustParseAddrPort(text))
		}
	}
}

const (
	onlyIPv4  = "0.0.0.0:80 0.0.0.0:443"
	dualStack = onlyIPv4 + " [::]:80 [::]:443"
	anchor    = "10.17.0.5:80 10.17.0.5:443"
)

func TestOnlyBoundAddressesArePublished(t *testing.T) {
	own := netip.MustParseAddr("2001:db8::1")
	withIPv6 := func(s *scene, binds string) *inventory.DNSRecords {
		s.State.Nodes.Get("lb-1").PublicIPv6 = own
		s.binds(binds, "lb-1")
		return s.dns(web1, web2, web3)
	}
	published := func(s *scene, binds string) *inventory.DNSRecords {
		d := withIPv6(s, binds)
		d.Records = append(d.Records, inventory.DNSRecord{Address: own, Node: "lb-1", ID: 6, Since: ago(time.Hour)})
		s.records(ago(time.Second), record(1, "192.0.2.1"), record(2, "192.0.2.2"), record(3, "192.0.2.3"), record(6, own.String()))
		return d
	}
	const three = "www.example.com [192.0.2.1#1, 192.0.2.2#2, 192.0.2.3#3, "
	check(t, []test{
		{"AAAA where IPv6 is bound", func(s *scene) { withIPv6(s, dualStack) }, three + "2001:db8::1 asked]; create 2001:db8::1"},
		{"on other ports too", func(s *scene) { withIPv6(s, "0.0.0.0:8080 [2001:db8::1]:8080") }, three + "2001:db8::1 asked]; create 2001:db8::1"},
		{"none where it is not", func(s *scene) { withIPv6(s, onlyIPv4) }, ""},
		{"none where HTTPS would be refused", func(s *scene) { withIPv6(s, onlyIPv4+" [::]:80") }, ""},
		{"none where another IPv6 address is bound", func(s *scene) { withIPv6(s, onlyIPv4+" [2001:db8::7]:80 [2001:db8::7]:443") }, ""},
		{"an older agent keeps its records", func(s *scene) { published(s, "") }, ""},
		{"the last AAAA record leaves", func(s *scene) { published(s, onlyIPv4) }, three + "2001:db8::1#6 leaving]"},
		{"and is deleted", func(s *scene) { leaving(published(s, onlyIPv4), 3, ago(2*time.Second)) }, "delete 6"},
		{"an A record leaves a node that binds only its anchor", func(s *scene) { s.dns(web1, web2, web3); s.binds(anchor, "lb-2") },
			"www.example.com [192.0.2.1#1, 192.0.2.2#2 leaving, 192.0.2.3#3]"},
		{"a name is never emptied", func(s *scene) { s.dns(web1); s.binds(anchor, "lb-1", "lb-2", "lb-3") },
			"note dns www.example.com 192.0.2.1; note dns www.example.com unbound"},
	})
}

func TestReservedIPNeedsABind(t *testing.T) {
	reservedIPv6 := func(s *scene) {
		s.State.Settings.Ingress.ReservedIPs = []netip.Addr{ip6}
		s.State.Assignments.Delete(ip7)
		s.assign(ip6, "lb-1")
		s.at(ip6, 11)
		s.list(map[netip.Addr]int64{ip6: 11})
	}
	check(t, []test{
		{"failover skips a node without IPv6", func(s *scene) {
			reservedIPv6(s)
			s.binds(onlyIPv4, "lb-2")
			s.vanishes("lb-1", noon)
		}, "2001:db8::7 at lb-3 moves 1"},
		{"it leaves a holder without IPv6", func(s *scene) {
			reservedIPv6(s)
			s.binds(onlyIPv4, "lb-1", "lb-2")
			s.binds(dualStack, "lb-3")
		}, "2001:db8::7 at lb-3 moves 1"},
		{"it stays if no node has IPv6", func(s *scene) { reservedIPv6(s); s.binds(onlyIPv4, "lb-1", "lb-2", "lb-3") },
			"note ip 2001:db8::7 stays"},
		{"it stays with an older agent", func(s *scene) { reservedIPv6(s); s.binds(dualStack, "lb-2") }, ""},
		{"IPv4 arrives at the anchor", func(s *scene) { s.binds(anchor, "lb-1") }, ""},
		{"and not at the public address", func(s *scene) { s.binds("192.0.2.1:80", "lb-1") }, "203.0.113.7 at lb-2 moves 1"},
	})

	s := newScene()
	reservedIPv6(s)
	s.binds(onlyIPv4, "lb-2")
	if _, err := Target(s.State, ip6, "lb-2"); err == nil || !strings.Contains(err.Error(), "lb-2's HAProxy does not listen on 2001:db8::7") {
		t.Errorf("a manual failover to a node without IPv6: %v", err)
	}
}
