package unit

import (
	"fmt"
	"net/netip"
	"slices"
)

// Socket is a local address as /proc/net/tcp has it on amd64, such as "0100007F:1F90". The unit does not decode it, because its code must
// fit into user data.
type Socket string

// SocketOf returns the Socket of an address, for simulators.
func SocketOf(address netip.AddrPort) Socket {
	ip := address.Addr().AsSlice()
	swapWords(ip)
	return Socket(fmt.Sprintf("%X:%04X", ip, address.Port()))
}

// Address decodes the socket. The result is invalid if the socket is malformed.
func (s Socket) Address() netip.AddrPort {
	var ip []byte
	var port uint16
	if _, err := fmt.Sscanf(string(s), "%X:%X", &ip, &port); err != nil {
		return netip.AddrPort{}
	}
	swapWords(ip)
	address, _ := netip.AddrFromSlice(ip) // a wrong length gives the invalid address
	return netip.AddrPortFrom(address.Unmap(), port)
}

// swapWords converts between network byte order and little-endian words of 32 bits.
func swapWords(ip []byte) {
	for word := range slices.Chunk(ip, 4) {
		slices.Reverse(word)
	}
}
