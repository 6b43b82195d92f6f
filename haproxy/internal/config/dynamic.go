package config

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"text/template"
)

// tryServers finds out which backends of the configuration take servers at run
// time just as the file would give them. A configuration with servers that do not
// exist is rendered too, for a template that treats some servers in another way.
func (l *Layout) tryServers(t *template.Template, cfg *Config) {
	needsProbe := !isStock(t) || slices.ContainsFunc(cfg.Backends, func(b Backend) bool {
		return slices.ContainsFunc(b.Servers, func(s Server) bool { return s.Own != nil }) // they can change the options of the others
	})
	var probed *Layout
	var probeErr error
	if needsProbe {
		var probe []byte
		if probe, probeErr = RenderValid(t, withProbes(cfg)); probeErr == nil {
			probed = InspectFile(probe)
		}
	}
	for i := range cfg.Backends {
		b := &cfg.Backends[i]
		section := l.backends[b.Name]
		if section == nil {
			continue
		}
		section.numbered = true
		section.addByReload = cmp.Or(section.runtimeMismatch(), section.optionMismatch(b))
		if !needsProbe {
			continue
		}
		if probed == nil {
			section.addByReload = cmp.Or(section.addByReload, "the template cannot be tested with other servers: "+probeErr.Error())
			continue
		}
		other := probed.backends[b.Name]
		switch {
		case other == nil || !slices.ContainsFunc(other.servers, func(s serverLine) bool { return IsOwnServer(s.name) }):
			section.addByReload = cmp.Or(section.addByReload, "the template omits some servers")
		default:
			section.addByReload = cmp.Or(section.addByReload, other.runtimeMismatch(), other.optionMismatch(b))
			section.numbered = section.numbered && other.areNumbered()
		}
	}
}

// ReloadReason is why a backend's servers come by reloads.
type ReloadReason struct{ Backend, Reason string }

// ReloadReasons are the backends of a rendered file, in the order of the
// configuration, whose servers cannot be added at run time just as the file would
// give them. file is what the template makes of cfg, as Render returns it.
func ReloadReasons(t *template.Template, cfg Config, file []byte) []ReloadReason {
	l := Inspect(t, &cfg, file)
	var out []ReloadReason
	for i := range cfg.Backends {
		if why := l.NeedsReload(&cfg.Backends[i]); why != "" {
			out = append(out, ReloadReason{cfg.Backends[i].Name, why})
		}
	}
	return out
}

// runtimeMismatch says what of the section a server added at run time does not get.
func (b *backendLayout) runtimeMismatch() string {
	switch {
	case b.static():
		return "balance " + b.balance + " does not support adding servers at run time (add \"hash-type consistent\" to a hashing algorithm)"
	case b.cookie:
		return "the backend has a \"cookie\", which servers added at run time do not get"
	case b.defaultServer:
		return "the backend has a \"default-server\", which does not apply to servers added at run time"
	}
	return ""
}

// optionMismatch says which of doproxy's servers has other options in the file than one
// gets that is added at run time.
func (b *backendLayout) optionMismatch(cfg *Backend) string {
	all := strings.Fields(cfg.ServerOptions())
	for _, s := range b.servers {
		if !IsOwnServer(s.name) {
			continue
		}
		want := all
		if i, ok := FindServer(cfg, s.name); ok && (cfg.Servers[i].IsBackup || cfg.Servers[i].Own != nil) {
			want = strings.Fields(cfg.optionsOf(&cfg.Servers[i]))
		}
		if got := s.options(); !slices.Equal(got, want) {
			return fmt.Sprintf("the template sets the server options %q instead of {{ .ServerOptions }}", strings.Join(got, " "))
		}
	}
	return ""
}

// mismatches says of which backends a rendering gives servers other options than they
// get at run time, and which.
func (v *view) mismatches(file []byte) map[string]string {
	var out map[string]string
	var l *Layout
	rest := file // most templates have the backends in this order
	for i := range v.Backends {
		b := &v.Backends[i]
		if after, found := cutLines(rest, b.ServerLines); found {
			rest = after
			continue
		}
		if _, found := cutLines(file, b.ServerLines); found {
			continue
		}
		if l == nil {
			l = InspectFile(file)
		}
		if section := l.backends[b.Name]; section != nil {
			if why := section.optionMismatch(&b.Backend); why != "" {
				if out == nil {
					out = map[string]string{}
				}
				out[b.Name] = why
			}
		}
	}
	return out
}

// cutLines returns what follows lines in a file. It searches for the first of them
// before it searches for all, which takes long where they are many.
func cutLines(file []byte, lines string) (after []byte, found bool) {
	first, _, _ := strings.Cut(lines, "\n")
	i := bytes.Index(file, []byte(first))
	if i >= 0 && (len(file)-i < len(lines) || string(file[i:i+len(lines)]) != lines) {
		i = bytes.Index(file, []byte(lines))
	}
	if i < 0 {
		return nil, false
	}
	return file[i+len(lines):], true
}

func (b *backendLayout) areNumbered() bool {
	return !slices.ContainsFunc(b.servers, func(s serverLine) bool {
		return IsOwnServer(s.name) && !slices.Contains(s.args, "id")
	})
}

// option is the word after a keyword, empty without it.
func (s *serverLine) option(keyword string) string {
	if i := slices.Index(s.args, keyword); i >= 0 && i+1 < len(s.args) {
		return s.args[i+1]
	}
	return ""
}

// options are the words of the line without the server's own weight and id.
func (s *serverLine) options() []string {
	var out []string
	for i := 0; i < len(s.args); i++ {
		if s.args[i] == "weight" || s.args[i] == "id" {
			i++
			continue
		}
		out = append(out, s.args[i])
	}
	return out
}

// probeAddress is reserved for documentation (RFC 5737).
var probeAddress = netip.AddrFrom4([4]byte{192, 0, 2, 1})

// withProbes is the configuration with two servers in each backend that do not
// exist, one booting and one that serves.
func withProbes(cfg *Config) *Config {
	out := *cfg
	out.Backends = slices.Clone(cfg.Backends)
	for i := range out.Backends {
		out.Backends[i].Servers = probeServers()
	}
	return &out
}

// probeServers returns a server without a weight, and one with a weight.
func probeServers() []Server {
	probe := func(name string, weight uint16) Server {
		return Server{Name: name, Address: probeAddress, Port: 80, Weight: weight, ServerID: MaxServerID, ID: 1, Hostname: "probe"}
	}
	return []Server{probe(serverPrefix+"0", 0), probe(serverPrefix+"1", ServingWeight)}
}

// RenderServers renders a valid configuration after a change of servers. mismatches names the backends whose servers have other options
// in the file than at run time, with the reason.
func RenderServers(t *template.Template, cfg *Config) (content []byte, mismatches map[string]string, err error) {
	v := newView(cfg)
	if content, err = v.execute(t, cfg); err != nil {
		return nil, nil, err
	}
	return content, v.mismatches(content), nil
}

// RequireReload records why adding servers to a backend needs a reload. It reports whether that was not known yet.
func (l *Layout) RequireReload(backend, reason string) bool {
	b := l.backends[backend]
	if b == nil || b.addByReload != "" {
		return false
	}
	b.addByReload = reason
	return true
}
