package manifest

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory/secret"
)

// PortMapping is an entry of a Compose service's ports or expose.
type PortMapping struct {
	Port     uint16
	HostPort uint16 // zero if the entry names none
	// IsPublished means that the port is published on all of the host's addresses.
	IsPublished bool

	setting string
}

// readComposePorts takes a service's only port. It leaves the choice among several to the caller, which also knows the Dockerfile.
func (r *reader) readComposePorts(service *node) {
	published := service.at("ports").list()
	var entries []*node
	var mappings []PortMapping
	for i, entry := range slices.Concat(published, service.at("expose").list()) {
		if port := containerPort(entry); port != 0 {
			entries = append(entries, entry)
			mappings = append(mappings, PortMapping{port, hostPort(entry), i < len(published) && isOnAllAddresses(entry), entry.path})
		}
	}

	r.service = secret.Hide(service.path)
	if service.at("profiles") != nil {
		r.closeService()
	}
	if slices.ContainsFunc(mappings, func(m PortMapping) bool { return m.Port != mappings[0].Port }) {
		r.Mappings = mappings
		for _, entry := range entries {
			entry.ignore()
		}
		return
	}

	if len(entries) > 0 {
		r.Port = mappings[0].Port
		entries[0].ignore()
	}
	if !isPublished(service, r.Port) {
		r.closeService()
	}
}

// TakeMapping notes the mappings of other ports than the pool's, and closes the site unless Compose publishes that port. If no mapping
// has the port, which may be zero, Compose must publish them all.
func (m *Manifest) TakeMapping(port uint16) {
	var own []PortMapping
	for _, mapping := range m.Mappings {
		if mapping.Port == port {
			own = append(own, mapping)
		} else {
			m.Notes.Add(fixWeb, mapping.setting)
		}
	}

	isOpen := slices.ContainsFunc(own, func(mapping PortMapping) bool { return mapping.IsPublished })
	if len(own) == 0 {
		isOpen = !slices.ContainsFunc(m.Mappings, func(mapping PortMapping) bool { return !mapping.IsPublished })
	}
	if !isOpen {
		m.closeService()
	}
}

// closeService keeps the internet from a service that Compose does not publish.
func (m *Manifest) closeService() {
	m.IsPrivate = true
	warning := m.service + " is closed to the internet, because Compose does not publish it by default: " +
		"to make it public, remove backend.access from the pool file"
	if !slices.Contains(m.Warnings, warning) {
		m.Warnings = append(m.Warnings, warning)
	}
}

// hostPort returns the host's port in an entry of ports, or zero.
func hostPort(entry *node) uint16 {
	parts := strings.Split(":"+entry.peek(), ":")
	return ParsePort(cmp.Or(entry.at("published").peek(), parts[len(parts)-2]))
}

// isPublished reports whether a service publishes a container's port on all of the host's addresses.
func isPublished(service *node, port uint16) bool {
	return slices.ContainsFunc(service.at("ports").list(), func(entry *node) bool {
		return containerPort(entry) == port && isOnAllAddresses(entry)
	})
}

func isOnAllAddresses(entry *node) bool {
	return isAnyAddress(hostAddress(entry))
}

// hostAddress returns the address to which an entry of ports is bound, or "" if it names none.
func hostAddress(entry *node) string {
	parts := strings.Split(entry.peek(), ":")
	address := strings.Join(parts[:max(0, len(parts)-2)], ":")
	return strings.Trim(cmp.Or(entry.at("host_ip").peek(), address), "[]")
}

func containerPort(entry *node) uint16 {
	if entry.at("protocol").peek() == "udp" {
		return 0
	}
	text := cmp.Or(entry.at("target"), entry).peek()
	return ParsePort(strings.TrimSuffix(text[strings.LastIndex(text, ":")+1:], "/tcp"))
}
