package setup

import (
	"net"
	"net/netip"
)

// ownAddress returns the address that --address names, or the machine's only one. Among several it does not guess, because the choice
// decides which network carries the store's traffic.
func ownAddress(flag string) (netip.Addr, error) {
	assigned, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, err
	}
	var all []netip.Addr
	for _, network := range assigned {
		prefix, _ := netip.ParsePrefix(network.String())
		if a := prefix.Addr(); a.Is4() && a.IsGlobalUnicast() {
			if a.String() == flag {
				return a, nil
			}
			all = append(all, a)
		}
	}
	if flag == "" && len(all) == 1 {
		return all[0], nil
	}
	const fix = "choose the one at which the other load balancers reach it"
	if flag == "" {
		return netip.Addr{}, refuse(fix, "--address is required, because this machine has the IPv4 addresses %v", all)
	}
	return netip.Addr{}, refuse(fix, "--address must be one of this machine's IPv4 addresses %v, but is %q", all, flag)
}
