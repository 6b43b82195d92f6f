package inventory

import (
	"net/netip"
	"strings"
	"testing"
)

func TestMemberEntries(t *testing.T) {
	for want, entries := range map[bool][]string{
		true: {"10.0.0.5", "10.0.0.5:80", "fd00::5", "[FD00:0::5]:80", "::1", "app", "App.example.test:80", "app.test.", "my_app_1", "1.app.test.:65535"},
		false: {"", ":80", "10.0.0.256", "10.0.0", "010.0.0.5", "10.0.0.5:080", "0.0.0.0", "::", "fe80::1", "fd00::5%eth0", "ff02::1",
			"::ffff:10.0.0.5", "[fd00::5]:0", "app:", "app:0", "app:65536", "app:http", "http://app", "*.app", "a..b", "a b", "a=10.0.0.5",
			"bücher.test", strings.Repeat("a", 64)},
	} {
		for _, entry := range entries {
			if problem := checkMemberAddress(entry); (problem == "") != want {
				t.Errorf("%q: %q, want valid: %t", entry, problem, want)
			}
		}
	}
}

func TestMemberProblem(t *testing.T) {
	st := NewState()
	st.Members.Set("lb-1", &Member{Name: "lb-1", PublicIPv6: netip.MustParseAddr("2001:db8::1")})
	for text, want := range map[string]string{
		"fd00::5": "", "[::1]:3000": "", "::1": "loop", "2001:db8::1": "loop", "2001:db8::2": "public",
		"fe80::1": "not a server", "::": "not a server",
	} {
		a := ParseMemberAddress(text)
		if got := st.MemberProblem(&Backend{}, a.Addr(), a.Port()); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestMemberAtOtherAddressOfLoadBalancer(t *testing.T) {
	st, other := NewState(), netip.MustParseAddr("10.9.0.1")
	for bind, isLoop := range map[string]bool{"0.0.0.0:80": true, "10.9.0.1:80": true, "10.0.0.11:80": false, "0.0.0.0:8080": false} {
		st.Nodes.Set("lb-1", &Node{Name: "lb-1", Binds: []netip.AddrPort{netip.MustParseAddrPort(bind)}, InterfaceIPs: []netip.Addr{other}})
		if got := st.MemberProblem(&Backend{}, other, 80); strings.Contains(got, "loop") != isLoop {
			t.Errorf("with the bind %s: %q", bind, got)
		}
	}
}
