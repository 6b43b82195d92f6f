package config

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// OwnHead begins every configuration file that doproxy writes. The default template
// has it, and to what another gives it is added.
const OwnHead = "# Written by doproxy."

// IsOwnFile reports whether doproxy wrote this configuration file.
func IsOwnFile(content []byte) bool { return bytes.HasPrefix(content, []byte(OwnHead)) }

// clientSection finds a section of a configuration file that takes connections.
var clientSection = lazyregexp.New(`(?m)^\s*(?:frontend|listen)\s`)

// TakesClients reports whether a configuration file has a section that takes connections.
func TakesClients(content []byte) bool { return clientSection.Match(content) }

// DropletIDs are those of the droplets that a configuration file balances over, by its
// servers' names, which DOProxy chose as doproxy does.
func DropletIDs(file []byte) (ids []int64) {
	for _, s := range parseSections(file) {
		for _, words := range s.lines {
			if len(words) < 2 || words[0] != "server" || !IsOwnServer(words[1]) {
				continue
			}
			if id, err := strconv.ParseInt(strings.TrimPrefix(words[1], serverPrefix), 10, 64); err == nil {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// ClientPorts are those at which a configuration file takes what it sends to droplets.
func ClientPorts(file []byte) (ports []string) {
	sections := parseSections(file)
	balances := map[string]bool{} // sections with droplets in them
	for _, s := range sections {
		for _, words := range s.lines {
			if words[0] == "server" && len(words) > 1 && IsOwnServer(words[1]) {
				balances[s.name] = true
			}
		}
	}
	for _, s := range sections {
		clients := s.kind == "listen" && balances[s.name]
		for _, words := range s.lines {
			leads := words[0] == "default_backend" || words[0] == "use_backend"
			clients = clients || s.kind == "frontend" && leads && len(words) > 1 && balances[words[1]]
		}
		for _, words := range s.lines {
			if !clients || words[0] != "bind" || len(words) < 2 {
				continue
			}
			for address := range strings.SplitSeq(words[1], ",") {
				if i := strings.LastIndexByte(address, ':'); i >= 0 && !slices.Contains(ports, address[i+1:]) {
					ports = append(ports, address[i+1:])
				}
			}
		}
	}
	return ports
}

// ParseListener reads an address of a bind line. No host, and a star, are all addresses of IPv4.
func ParseListener(address string) (netip.AddrPort, bool) {
	i := strings.LastIndexByte(address, ':')
	if i < 0 {
		return netip.AddrPort{}, false
	}
	host, isIPv6 := strings.CutPrefix(strings.TrimPrefix(address[:i], "ipv4@"), "ipv6@")
	if host = strings.Trim(host, "[]"); host == "" || host == "*" {
		host = "0.0.0.0"
		if isIPv6 {
			host = "::"
		}
	}
	ip, err := netip.ParseAddr(host)
	port, portErr := strconv.ParseUint(address[i+1:], 10, 16)
	return netip.AddrPortFrom(ip, uint16(port)), err == nil && portErr == nil
}

// BindsOf returns the addresses at which a configuration file has HAProxy listen.
func BindsOf(file []byte) (all []netip.AddrPort) {
	for _, s := range parseSections(file) {
		for _, line := range s.lines {
			if line[0] != "bind" || len(line) < 2 {
				continue
			}
			for address := range strings.SplitSeq(line[1], ",") {
				if a, ok := ParseListener(address); ok {
					all = append(all, a)
				}
			}
		}
	}
	return all
}

// clientAddresses returns Status.Binds for the sections of a file.
func clientAddresses(sections []section) string {
	var all []string
	for _, s := range sections {
		for _, line := range s.lines {
			if s.kind != "frontend" && s.kind != "listen" || line[0] != "bind" || len(line) < 2 {
				continue
			}
			for address := range strings.SplitSeq(line[1], ",") {
				a, ok := ParseListener(address)
				switch {
				case isLocalSocket(address), ok && a.Addr().IsLoopback():
					continue
				case !ok: // a host name, a variable, a range of ports or an inherited socket
					return ""
				case a.Addr() == netip.IPv6Unspecified() && !slices.Contains(line, "v6only"): // Linux gives it IPv4 too
					all = append(all, netip.AddrPortFrom(netip.IPv4Unspecified(), a.Port()).String())
				}
				all = append(all, a.String())
			}
		}
	}
	return strings.Join(lists.Set(all), " ")
}

func isLocalSocket(address string) bool {
	return strings.HasPrefix(address, "/") || strings.HasPrefix(address, "unix@") || strings.HasPrefix(address, "abns")
}

// certificateKeywords are followed by the name of a file or directory with
// certificates, keys or lists of revoked ones (configuration manual, 5 "Bind and
// server options"), and the base directory that goes for each.
var certificateKeywords = map[string]string{
	"crt": "crt-base", "crt-list": "crt-base",
	"ca-file": "ca-base", "ca-verify-file": "ca-base", "ca-sign-file": "ca-base", "crl-file": "ca-base",
}

// filesOf are the certificates that a configuration names.
func filesOf(sections []section) []string {
	bases := map[string]string{}
	var files []string
	add := func(keyword, name string) string {
		if strings.HasPrefix(name, "@") { // HAProxy's own, such as @system-ca
			return ""
		}
		if base := bases[certificateKeywords[keyword]]; base != "" && !filepath.IsAbs(name) {
			name = filepath.Join(base, name)
		}
		files = append(files, name)
		return name
	}
	for i := range sections {
		for _, line := range sections[i].lines {
			if sections[i].kind == "global" && len(line) == 2 && strings.HasSuffix(line[0], "-base") {
				bases[line[0]] = line[1]
			}
			for j := 1; j+1 < len(line); j++ {
				if certificateKeywords[line[j]] == "" {
					continue
				}
				list := add(line[j], line[j+1])
				if line[j] != "crt-list" {
					continue
				}
				text, _ := os.ReadFile(list)
				for entry := range bytes.Lines(text) {
					if words := splitWords(string(entry)); len(words) > 0 {
						add("crt", words[0])
					}
				}
			}
		}
	}
	return lists.Set(files)
}
