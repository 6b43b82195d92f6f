package driver

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// HAProxy does not start if it cannot bind every address. If another program holds the port of a TCP pool or of the statistics page, that
// bind line is commented out on disk until the port is free, so that all other pools are served. Editing the text also works when the agent
// has only the file of its predecessor and no inventory yet.

// disabledBind precedes a bind line that is commented out.
const disabledBind = "# port in use:"

// optionalBind is a bind line without which HAProxy still serves HTTP.
type optionalBind struct {
	line       int
	address    netip.AddrPort
	purpose    string
	isDisabled bool
}

// optionalBinds returns the optional bind lines of a file, and the addresses of all others.
func optionalBinds(file []byte) (optional []optionalBind, required []netip.AddrPort) {
	section := ""
	for i, line := range strings.Split(string(file), "\n") {
		line, isDisabled := strings.CutPrefix(line, disabledBind)
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		if slices.Contains(config.SectionKinds, words[0]) {
			section = words[1]
		}
		address, ok := config.ParseListener(words[1])
		switch pool, isPool := strings.CutPrefix(section, "doproxy_tcp_"); {
		case words[0] != "bind" || !ok:
		case isPool:
			optional = append(optional, optionalBind{i, address, "backend.tcp_port of pool " + pool, isDisabled})
		case section == "doproxy_stats":
			optional = append(optional, optionalBind{i, address, "haproxy.stats", isDisabled})
		default:
			required = append(required, address)
		}
	}
	return optional, required
}

// busyPorts has the setting that needs each port which another program holds.
type busyPorts map[uint16]string

// readBusyPorts returns the ports that are disabled in a configuration file.
func readBusyPorts(path string) busyPorts {
	file, _ := os.ReadFile(path)
	binds, _ := optionalBinds(file)
	busy := busyPorts{}
	for _, b := range binds {
		if b.isDisabled {
			busy[b.address.Port()] = b.purpose
		}
	}
	return busy
}

// String returns Status.BusyPorts.
func (p busyPorts) String() string {
	var all []string
	for port, purpose := range p {
		all = append(all, fmt.Sprintf("port %d (%s)", port, purpose))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// disableBinds returns the file with the optional binds of these ports commented out.
func (p busyPorts) disableBinds(file []byte) []byte {
	if len(p) == 0 {
		return file
	}
	lines := strings.Split(string(file), "\n")
	binds, _ := optionalBinds(file)
	for _, b := range binds {
		if p[b.address.Port()] != "" {
			lines[b.line] = disabledBind + lines[b.line]
		}
	}
	return []byte(strings.Join(lines, "\n"))
}

// readRendering returns a configuration file as it was rendered, with all of its binds.
func readRendering(path string) ([]byte, error) {
	file, err := os.ReadFile(path)
	return bytes.ReplaceAll(file, []byte("\n"+disabledBind), []byte("\n")), err
}

// isAddressBusy reports whether one of the listeners keeps HAProxy from binding an address.
func isAddressBusy(address netip.AddrPort, listening []netip.AddrPort) bool {
	if countOverlaps(address, listening) > 0 {
		return true
	}
	if !address.Addr().Is4() || !slices.Contains(listening, netip.AddrPortFrom(netip.IPv6Unspecified(), address.Port())) {
		return false
	}
	// A listener on [::] usually has IPv4 too. Only an attempt tells, and the agent may not make one on a privileged port.
	l, err := net.Listen("tcp4", address.String())
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EACCES)
}

// findBusyPorts returns the ports of those binds that something listens on.
func findBusyPorts(binds []optionalBind, listening []netip.AddrPort) busyPorts {
	busy := busyPorts{}
	for _, b := range binds {
		if isAddressBusy(b.address, listening) {
			busy[b.address.Port()] = b.purpose
		}
	}
	return busy
}

// disableBusyPorts edits the file of a HAProxy that is not running so that it can start.
func (f *configFile) disableBusyPorts(want *config.Config) {
	f.awaitWrite()
	disk, _ := readRendering(f.path)
	file := f.lastRun()
	if !config.IsOwnFile(file) && want != nil { // a new node
		file, _ = config.RenderValid(nil, want)
	}
	binds, required := optionalBinds(file)
	if len(binds) == 0 {
		return
	}
	listening := listeners(os.ReadFile)
	if slices.ContainsFunc(required, func(a netip.AddrPort) bool { return slices.Contains(listening, a) }) {
		return // the listeners may be those of a HAProxy that is starting or stopping
	}
	f.busy = findBusyPorts(binds, listening)
	if config.IsOwnFile(disk) && !maps.Equal(f.busy, readBusyPorts(f.path)) {
		f.content = nil
		if err := f.replace(disk); err != nil {
			f.logger.Error("cannot disable busy ports in haproxy's configuration", "ports", f.busy.String(), "error", err)
		}
	}
}

// enableFreePorts schedules a reload if a disabled port has become free or is no longer configured.
func (w *reconciler) enableFreePorts() {
	if len(w.file.busy) == 0 || w.desired == nil {
		return
	}
	binds, _ := optionalBinds(w.file.lastRun())
	binds = slices.DeleteFunc(binds, func(b optionalBind) bool { return w.file.busy[b.address.Port()] == "" })
	if busy := findBusyPorts(binds, listeners(os.ReadFile)); len(busy) < len(w.file.busy) {
		w.file.awaitWrite()
		w.file.busy, w.file.content, w.loading.reason = busy, nil, "a port has become free"
	}
}
