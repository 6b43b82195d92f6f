package node

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// bindReport keeps inventory.Node.Binds, which is computed again only when HAProxy's binds change.
type bindReport struct {
	status string // haproxy.Status.Binds
	binds  []netip.AddrPort
}

// update returns the binds to report. A public IPv4 address that is on no interface reaches the machine through NAT, so any IPv4 bind may
// be the one that serves it.
func (b *bindReport) update(status string, public netip.Addr, isLocal func(netip.Addr) bool) []netip.AddrPort {
	if status == b.status {
		return b.binds
	}
	*b = bindReport{status: status}
	isTranslated := public.IsValid() && !isLocal(public)
	for text := range strings.FieldsSeq(status) {
		bind, err := netip.ParseAddrPort(text)
		if err != nil {
			continue
		}
		b.binds = append(b.binds, bind)
		if isTranslated && bind.Addr().Is4() && !bind.Addr().IsUnspecified() {
			b.binds = append(b.binds, netip.AddrPortFrom(public, bind.Port()))
		}
	}
	return b.binds
}

// isLocalAddress says whether an interface of this machine has the address.
func isLocalAddress(a netip.Addr) bool {
	all, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(all, func(own net.Addr) bool {
		prefix, err := netip.ParsePrefix(own.String())
		return err == nil && prefix.Addr() == a
	})
}
