package config

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// OwnSettings are what servers of one backend may differ in beside their ports. A server that has some is added by a reload: the health
// check is the backend's, and names the servers that are asked for another path.
type OwnSettings struct {
	HealthCheckPath, HealthCheckHost string
	HealthCheckPort                  uint16
	HealthCheckProtocol              string
	HealthCheckPlaintext             bool
	TLS                              *TLS
	HTTP2                            bool
	ProxyProtocol                    string `json:",omitempty"`
}

// ownSettings returns what the server of a droplet whose backend is with has in place of the pool's settings; nil if that is nothing.
func ownSettings(p *inventory.Pool, with *inventory.Backend, configFile string) *OwnSettings {
	if with == &p.Backend {
		return nil
	}
	own := newOwnSettings(with, configFile)
	if reflect.DeepEqual(own, newOwnSettings(&p.Backend, configFile)) {
		return nil
	}
	return own
}

func newOwnSettings(b *inventory.Backend, configFile string) *OwnSettings {
	return &OwnSettings{
		HealthCheckPath: b.WithDefaults().HealthPath, HealthCheckHost: HealthCheckHost(b), HealthCheckPort: b.HealthPort,
		HealthCheckProtocol: b.HealthProtocol, HealthCheckPlaintext: b.HealthPlaintext,
		TLS: newTLS(b.TLS, configFile), HTTP2: b.Protocol == inventory.HTTP2, ProxyProtocol: b.ProxyProtocol,
	}
}

// SystemCAFile is HAProxy's name for the CAs of the operating system.
const SystemCAFile = "@system-ca"

func newTLS(t *inventory.BackendTLS, configFile string) *TLS {
	if t == nil {
		return nil
	}
	if t.AcceptAny {
		return &TLS{ServerName: t.ServerName}
	}
	if t.SystemCA {
		return &TLS{CAFile: SystemCAFile, ServerName: t.ServerName}
	}
	return &TLS{CA: t.CA, CAFile: caFile(configFile, t.CA), ServerName: t.ServerName}
}

// HasOwnSettings reports whether a server of the backend, by its name, has some.
func HasOwnSettings(b *Backend, server string) bool {
	i, isKnown := FindServer(b, server)
	return isKnown && b.Servers[i].Own != nil
}

// For returns the backend as it is for one of its servers: with that server's own settings, if it has some.
func (b Backend) For(s *Server) Backend {
	if s.Own != nil {
		b.HealthCheckPath, b.HealthCheckHost, b.HealthCheckPort = s.Own.HealthCheckPath, s.Own.HealthCheckHost, s.Own.HealthCheckPort
		b.Options.HealthProtocol, b.Options.HealthPlaintext = s.Own.HealthCheckProtocol, s.Own.HealthCheckPlaintext
		b.TLS, b.HTTP2, b.Options.ProxyProtocol = s.Own.TLS, s.Own.HTTP2, s.Own.ProxyProtocol
	}
	return b
}

// IsHealthy reports whether a health check that gets this status code passes.
func (b Backend) IsHealthy(status int) bool {
	code := strconv.Itoa(status)
	for codes := range strings.SplitSeq(b.HealthyStatus, ",") {
		first, last, isRange := strings.Cut(codes, "-")
		if code == first || isRange && first <= code && code <= last {
			return true
		}
	}
	return false
}

// optionsOf returns the keywords of a server, as ServerOptions does for those without settings of their own.
func (b Backend) optionsOf(s *Server) string {
	options := b.For(s).serverOptions(b.hasGRPCCheck())
	if s.IsBackup {
		options += " backup"
	}
	return options
}

// healthCheckRequest returns what "http-check send" of the backend has after that keyword.
func (b Backend) healthCheckRequest() string {
	path := b.perServer(b.HealthCheckPath, func(own *OwnSettings) string { return own.HealthCheckPath })
	if strings.HasPrefix(path, "'") {
		path = "uri-lf " + path
	} else {
		path = "uri " + path
	}
	return "meth GET " + path + " ver HTTP/1.1 hdr Host " + b.perServer(cmp.Or(b.HealthCheckHost, "localhost"), func(own *OwnSettings) string {
		return own.HealthCheckHost
	})
}

// perServer returns a value of the health check: the backend's, or a format that gives each server its own by its name. Servers that are
// added later have the backend's.
func (b Backend) perServer(usual string, of func(*OwnSettings) string) string {
	var values []string
	servers := map[string][]string{} // by their values
	for i := range b.Servers {
		s := &b.Servers[i]
		if s.Own == nil || of(s.Own) == usual {
			continue
		}
		value := of(s.Own)
		if servers[value] == nil {
			values = append(values, value)
		}
		servers[value] = append(servers[value], strings.TrimPrefix(s.Name, serverPrefix))
	}
	if len(values) == 0 {
		return usual
	}
	var format strings.Builder
	format.WriteString("'%[srv_name")
	for _, value := range values {
		fmt.Fprintf(&format, `,regsub("^%s(%s)$","%s")`, serverPrefix, strings.Join(servers[value], "|"), value)
	}
	fmt.Fprintf(&format, `,regsub("^%s[0-9]+$","%s")]'`, serverPrefix, usual)
	return format.String()
}
