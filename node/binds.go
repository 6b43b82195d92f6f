package node

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// maxAddresses limits inventory.Node.InterfaceIPs.
const maxAddresses = 32

// bindReport keeps inventory.Node.Binds and InterfaceIPs, which are computed again only when HAProxy's binds change.
type bindReport struct {
	status    string // haproxy.Status.Binds
	binds     []netip.AddrPort
	addresses []netip.Addr
}

// update returns the binds to report. A public IPv4 address that is on no interface reaches the machine through NAT, so any IPv4 bind may
// be the one that serves it.
func (b *bindReport) update(status string, public netip.Addr, local func() []netip.Addr) []netip.AddrPort {
	if status == b.status {
		return b.binds
	}
	own := local()
	isTranslated := public.IsValid() && !slices.Contains(own, public)
	own = slices.DeleteFunc(own, func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
	*b = bindReport{status: status, addresses: own[:min(len(own), maxAddresses)]}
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

// localAddresses returns the addresses of this machine's interfaces.
func localAddresses() (all []netip.Addr) {
	assigned, _ := net.InterfaceAddrs()
	for _, own := range assigned {
		if prefix, err := netip.ParsePrefix(own.String()); err == nil {
			all = append(all, prefix.Addr())
		}
	}
	return all
}
