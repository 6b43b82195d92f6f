package driver

import (
	"fmt"
	"net/netip"
	"regexp"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// ownIPv6Bind matches a line of a template that binds an IPv6 address which does not come from .Binds.
var ownIPv6Bind = regexp.MustCompile(`(?m)^[ \t]*bind[ \t]+[^#\n]*(::|ipv6@|\[[0-9a-fA-F:]+\])`)

// CanBindIPv6 reports whether HAProxy can listen on [::] at the ports beside its IPv4 binds. It cannot on a machine without IPv6, and
// need not if the template binds IPv6 itself. The error names a port that another program holds: binding it would keep HAProxy from
// starting. read reads a file of this machine, and templateFile is empty for the built-in template.
func CanBindIPv6(read func(string) ([]byte, error), configFile, templateFile string, ports ...uint16) (bool, error) {
	if addresses, _ := read("/proc/net/if_inet6"); len(addresses) == 0 {
		return false, nil
	}
	if text, _ := read(templateFile); ownIPv6Bind.Match(text) {
		return false, nil
	}
	running, _ := read(configFile)
	listening, own := listeners(read), config.BindsOf(running)
	for _, port := range ports {
		wanted := netip.AddrPortFrom(netip.IPv6Unspecified(), port)
		if countOverlaps(wanted, own) == 0 && countOverlaps(wanted, listening) > 0 {
			return false, fmt.Errorf("another program is listening on %s", wanted)
		}
	}
	return true, nil
}
