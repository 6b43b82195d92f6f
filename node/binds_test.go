package node

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestBindReport(t *testing.T) {
	for _, test := range []struct{ name, status, public, want string }{
		{"unknown", "", "127.0.0.1", "[]"},
		{"an address of this machine", "10.17.0.5:80 [::]:80", "127.0.0.1", "[10.17.0.5:80 [::]:80]"},
		{"behind NAT", "10.17.0.5:80 [::]:443", "203.0.113.7", "[10.17.0.5:80 203.0.113.7:80 [::]:443]"},
	} {
		binds := new(bindReport).update(test.status, netip.MustParseAddr(test.public), localAddresses)
		if got := fmt.Sprint(binds); got != test.want || (binds == nil) != (test.status == "") {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}

func TestBindReportHasOtherAddresses(t *testing.T) {
	var b bindReport
	b.update("0.0.0.0:80", netip.Addr{}, func() []netip.Addr {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("203.0.113.7"), netip.MustParseAddr("fe80::1")}
	})
	if got := fmt.Sprint(b.addresses); got != "[203.0.113.7]" {
		t.Errorf("got %s", got)
	}
}
