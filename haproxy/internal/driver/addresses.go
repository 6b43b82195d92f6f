package driver

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// HAProxy finds out that an address is taken only by a reload, for which it refuses connections at all of its addresses for a moment, again
// with each attempt. Two HAProxys, or two lines of one file, even share an address without a word. So doproxy looks before it has HAProxy
// listen for HTTPS, which may begin on all load balancers concurrently.

// checkAddresses says which of the addresses for HTTPS and for pools with a port of their own a draft takes twice, or another program has.
func (f *configFile) checkAddresses(want *config.Config, content []byte) error {
	hasPorts := slices.ContainsFunc(want.Backends, func(b config.Backend) bool { return b.TCPPort != 0 })
	if want.HTTPS == nil && !hasPorts {
		return nil
	}
	listening, before := listeners(os.ReadFile), config.BindsOf(f.lastRun())
	for _, host := range config.BindHosts(want.Binds) {
		for i := range want.Backends {
			b := &want.Backends[i]
			address := fmt.Sprintf("%s:%d", host, b.TCPPort)
			wanted, ok := config.ParseListener(address)
			if ok && b.TCPPort != 0 && f.busy[b.TCPPort] == "" && countOverlaps(wanted, before) == 0 && isAddressBusy(wanted, listening) {
				return fmt.Errorf("another program is listening on %s, which is backend.tcp_port of pool %s: choose another port", address, b.Name)
			}
		}
	}
	if want.HTTPS == nil {
		return nil
	}
	for _, address := range want.TLSAddresses {
		wanted, ok := config.ParseListener(address)
		if !ok {
			continue
		}
		if n := countOverlaps(wanted, config.BindsOf(content)); n > 1 {
			if i := slices.IndexFunc(want.Backends, func(b config.Backend) bool { return b.TCPPort == wanted.Port() }); i >= 0 {
				return fmt.Errorf("backend.tcp_port of pool %s is %d, which HTTPS needs (ingress.https): choose another port, or change "+
					"haproxy.bind_tls", want.Backends[i].Name, wanted.Port())
			}
			return fmt.Errorf("the template has its own bind line for %s, which HTTPS needs (ingress.https): remove the line, because "+
				".Binds includes this address, or change haproxy.bind_tls", address)
		}
		if countOverlaps(wanted, before) == 0 && countOverlaps(wanted, listening) > 0 {
			return fmt.Errorf("another program is listening on %s, which HTTPS needs (ingress.https): stop it, or set haproxy.bind_tls to "+
				"another address", address)
		}
	}
	return nil
}

// countOverlaps returns how many of the addresses cannot be listened at beside the desired one.
func countOverlaps(wanted netip.AddrPort, all []netip.AddrPort) (n int) {
	for _, a := range all {
		isAny := a.Addr().IsUnspecified() || wanted.Addr().IsUnspecified()
		if a.Port() == wanted.Port() && (a.Addr() == wanted.Addr() || isAny && a.Addr().Is4() == wanted.Addr().Is4()) {
			n++
		}
	}
	return n
}

// listeners returns where programs of this machine listen, as the kernel says; nil if it does not.
func listeners(read func(string) ([]byte, error)) (all []netip.AddrPort) {
	for _, file := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, _ := read(file)
		for line := range strings.Lines(string(text)) {
			const listen = "0A"
			fields := strings.Fields(line)
			if len(fields) < 4 || fields[3] != listen {
				continue
			}
			digits, port, _ := strings.Cut(fields[1], ":")
			raw, err := hex.DecodeString(digits)
			n, portErr := strconv.ParseUint(port, 16, 16)
			if err != nil || portErr != nil {
				continue
			}
			for word := range slices.Chunk(raw, 4) { // each in the order of the machine, which is little endian
				slices.Reverse(word)
			}
			if ip, ok := netip.AddrFromSlice(raw); ok {
				all = append(all, netip.AddrPortFrom(ip, uint16(n)))
			}
		}
	}
	return all
}
