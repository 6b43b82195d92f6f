package inventory

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// HealthGRPC is the value of Backend.HealthProtocol for the gRPC health checking protocol, grpc.health.v1.
const HealthGRPC = "grpc"

// IsHostHeader reports whether s is a host name, an IPv4 address or an IPv6 address in brackets, with an optional port.
func IsHostHeader(s string) bool {
	if _, port, err := net.SplitHostPort(s); err == nil {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return false
		}
		s = strings.TrimSuffix(s, ":"+port)
	}
	if strings.HasPrefix(s, "[") {
		a, err := netip.ParseAddrPort(s + ":1")
		return err == nil && a.Addr().Zone() == ""
	}
	return len(s) <= maxFQDN && hostnamePattern.MatchString(s)
}

func checkHostHeader(s string) string {
	return unless(IsHostHeader(s), "must be a host with an optional port, such as app.example.com, app.example.com:8080 or [::1]:80")
}
