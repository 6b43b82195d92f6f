package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"time"
)

// Layout is what a configuration file says of all that doproxy must know of a
// HAProxy that runs it.
type Layout struct {
	sockets  []statsSocket // of the global section
	backends map[string]*backendLayout
	// frontends are the sections that take connections, listen sections included.
	frontends map[string]*frontendLayout
	// Files are certificates and the like that HAProxy read with the file.
	Files []string
	Binds string // see Status.Binds
	// ConnectionLimit is the limit that follows from the memory; 0 if the file has none, or the operator's.
	ConnectionLimit int
	// IsTemplateUnknown says that the template that made the file is not known.
	IsTemplateUnknown bool
}

// statsSocket is a line "stats socket" of the global section.
type statsSocket struct {
	path  string
	admin bool // its level is admin
	// isShared says that others than the user who starts HAProxy may use it.
	isShared bool
}

// backendLayout is a backend section, or the part of a listen section that is one.
type backendLayout struct {
	proxySettings
	servers []serverLine
	// others are the names of those that are not doproxy's.
	others []string
	// pool says that doproxy has servers in it.
	pool bool
	// addByReload says why servers cannot be added at run time as the file would add
	// them; empty is that they can.
	addByReload string
	// numbered says that the file gives each of doproxy's servers its ServerID.
	numbered bool
	// endsRouteChecks says that HAProxy responds to the agent's route checks itself. A custom template may forward them.
	endsRouteChecks bool
}

// EndsRouteChecks reports whether a backend keeps the agent's route checks from its servers. It is false for nil.
func (l *Layout) EndsRouteChecks(backend string) bool {
	if l == nil || l.backends[backend] == nil {
		return false
	}
	return l.backends[backend].endsRouteChecks
}

// frontendLayout is a frontend section, or the part of a listen section that is one.
type frontendLayout struct {
	proxySettings
	backends []string // that it names; "*" is any
}

// serverLine is a line "server" or "server-template" of a backend. The name of
// a template's servers ends with a *.
type serverLine struct {
	name string
	args []string // after the address
}

// proxySettings are those of a section that it may have from its defaults.
type proxySettings struct {
	balance                        string // the algorithm
	consistent                     bool   // hash-type is consistent
	defaultServer                  bool   // there is a line "default-server" with more than "ca-file"
	checked                        bool   // which has health checks
	cookie                         bool   // there is a line "cookie"
	defaultBackend                 string
	client, httpRequest, keepAlive time.Duration
}

// InspectFile reads the layout off a configuration file.
func InspectFile(file []byte) *Layout {
	l := &Layout{backends: map[string]*backendLayout{}, frontends: map[string]*frontendLayout{}}
	defaults := map[string]proxySettings{}
	var last proxySettings
	sections := parseSections(file)
	for i := range sections {
		s := &sections[i]
		settings := last
		if s.from != "" {
			settings = defaults[s.from]
		}
		switch s.kind {
		case "global":
			l.global(s)
		case "defaults":
			if s.from == "" {
				settings = proxySettings{}
			}
			settings.read(s)
			last, defaults[s.name] = settings, settings
		case "frontend", "backend", "listen":
			settings.read(s)
			if s.kind != "backend" {
				l.frontends[s.name] = frontendOf(s, settings)
			}
			if s.kind != "frontend" {
				l.backends[s.name] = backendOf(s, settings)
			}
		}
	}
	l.Files, l.Binds = filesOf(sections), clientAddresses(sections)
	l.ConnectionLimit, _ = cutConnectionLimit(file)
	return l
}

func (l *Layout) global(s *section) {
	for _, line := range s.lines {
		if len(line) < 3 || line[0] != "stats" || line[1] != "socket" {
			continue
		}
		socket := statsSocket{path: line[2]}
		socket.isShared = slices.ContainsFunc(line, func(word string) bool {
			return slices.Contains([]string{"uid", "user", "gid", "group"}, word)
		})
		if i := slices.Index(line, "level"); i > 0 && i+1 < len(line) {
			socket.admin = line[i+1] == "admin"
		}
		l.sockets = append(l.sockets, socket)
	}
}

// read takes over what the section itself sets.
func (p *proxySettings) read(s *section) {
	for _, line := range s.lines {
		arg := func(i int) string {
			if i < len(line) {
				return line[i]
			}
			return ""
		}
		switch line[0] {
		case "balance":
			p.balance, _, _ = strings.Cut(arg(1), "(")
		case "hash-type":
			p.consistent = arg(1) == "consistent"
		case "default-server":
			// That of a backend with TLS is part of each server's options too.
			p.defaultServer = p.defaultServer || len(line) != 3 || line[1] != "ca-file"
			p.checked = (p.checked || slices.Contains(line, "check")) && !slices.Contains(line, "no-check")
		case "cookie":
			p.cookie = true
		case "default_backend":
			p.defaultBackend = arg(1)
		case "timeout", "clitimeout":
			d := parseDuration(arg(2))
			switch arg(1) {
			case "client":
				p.client = d
			case "http-request":
				p.httpRequest = d
			case "http-keep-alive":
				p.keepAlive = d
			}
		}
	}
}

func backendOf(s *section, settings proxySettings) *backendLayout {
	b := &backendLayout{proxySettings: settings}
	for _, line := range s.lines {
		switch {
		case line[0] == "server" && len(line) > 2:
			b.servers = append(b.servers, serverLine{line[1], line[3:]})
		case line[0] == "server-template" && len(line) > 3:
			b.servers = append(b.servers, serverLine{line[1] + "*", line[4:]})
		case line[0] == "http-request" && strings.HasPrefix(strings.Join(line[1:], " "), "return status 204 if { var(txn.asked) "):
			b.endsRouteChecks = true
		}
	}
	for _, s := range b.servers {
		if !IsOwnServer(s.name) {
			b.others = append(b.others, s.name)
		}
	}
	return b
}

func frontendOf(s *section, settings proxySettings) *frontendLayout {
	f := &frontendLayout{proxySettings: settings}
	if s.kind == "listen" {
		f.backends = append(f.backends, s.name)
	}
	add := func(name string) {
		if strings.Contains(name, "%") {
			name = "*"
		}
		f.backends = append(f.backends, name)
	}
	add(settings.defaultBackend)
	for _, line := range s.lines {
		if line[0] == "use_backend" && len(line) > 1 {
			add(line[1])
		}
	}
	return f
}

// Inspect reads the layout off a configuration file that the template has made of
// a configuration.
func Inspect(t *template.Template, cfg *Config, file []byte) *Layout {
	return InspectFile(file).withPools(t, cfg)
}

// withPools adds what the template and the configuration say about a file's backends.
func (l *Layout) withPools(t *template.Template, cfg *Config) *Layout {
	for i := range cfg.Backends {
		if b := l.backends[cfg.Backends[i].Name]; b != nil {
			b.pool = true
		}
	}
	l.tryServers(t, cfg)
	return l
}

// socketLine is what a template needs for doproxy's socket.
const socketLine = "stats socket {{ .Global.AdminSocket }} mode 600 level admin"

// CheckSocket says why doproxy could not command a HAProxy that runs the file.
// A path that holds a variable is not known, and passes.
func (l *Layout) checkSocket(g Global) error {
	path, found := g.AdminSocket, false
	for _, s := range l.sockets {
		switch {
		case s.path == path && s.admin && g.SocketUID != 0 && !s.isShared:
			return fmt.Errorf("the template restricts doproxy's socket %s to root, but the agent runs as another user: its global section needs %q",
				path, socketLine)
		case strings.Contains(s.path, "$"), s.path == path && s.admin:
			return nil
		case s.path == path:
			found = true
		}
	}
	if found {
		return fmt.Errorf("the template gives doproxy's socket %s a level below admin: its global section needs %q", path, socketLine)
	}
	return fmt.Errorf("the template omits doproxy's socket: its global section needs %q, which is %s here", socketLine, path)
}

// checkComplete says what of the configuration the file lacks: HAProxy would take
// such a file, and clients would reach no server.
func (l *Layout) checkComplete(cfg *Config) error {
	for i := range cfg.Backends {
		b := &cfg.Backends[i]
		section := l.backends[b.Name]
		if section == nil {
			return fmt.Errorf("the template omits the backend of pool %s: it needs {{ range .Backends }}backend {{ .Name }} …", b.Name)
		}
		if b.TCPPort != 0 && !l.isDefaultBackend(b.Name) {
			return fmt.Errorf("the template omits port %d of pool %s: it needs a frontend with \"mode tcp\" and \"default_backend %[2]s\", "+
				"as in the built-in template (`doproxy generate --default-template`)", b.TCPPort, b.Name)
		}
		names := make(map[string]bool, len(section.servers))
		for _, s := range section.servers {
			names[s.name] = true
		}
		for j := range b.Servers {
			if !names[b.Servers[j].Name] {
				return fmt.Errorf("the template omits server %s of pool %s: each backend needs {{ .ServerLines }}", b.Servers[j].Name, b.Name)
			}
		}
	}
	return nil
}

func (l *Layout) isDefaultBackend(name string) bool {
	for _, f := range l.frontends {
		if f.defaultBackend == name {
			return true
		}
	}
	return false
}

// checkServers says which of doproxy's servers would not be as doproxy relies on:
// without health checks no droplet ever is healthy, and one that boots or drains would
// get requests after a reload.
func (l *Layout) checkServers(cfg *Config) error {
	for i := range cfg.Backends {
		b := &cfg.Backends[i]
		section := l.backends[b.Name]
		if section == nil {
			continue
		}
		for _, line := range section.servers {
			j, ok := FindServer(b, line.name)
			if !ok {
				continue
			}
			if !slices.Contains(line.args, "check") && !section.checked {
				return fmt.Errorf("the template gives the servers of pool %s no health checks: "+
					"their lines need {{ .ServerOptions }}, or \"check\"", b.Name)
			}
			if b.Servers[j].Weight == 0 && line.option("weight") != "0" {
				return fmt.Errorf("the template sets a nonzero weight on servers of pool %s that must receive no requests: their lines "+
					"need \"weight {{ .Weight }}\"", b.Name)
			}
		}
	}
	return nil
}

// hasOther says that a server of this name is in the file and not doproxy's.
func (b *backendLayout) hasOther(name string) bool {
	return slices.ContainsFunc(b.others, func(other string) bool {
		prefix, isTemplate := strings.CutSuffix(other, "*")
		return other == name || isTemplate && strings.HasPrefix(name, prefix)
	})
}

// static says that the weights of servers count only when HAProxy starts
// (configuration manual, "balance" and "hash-type").
func (b *backendLayout) static() bool {
	switch b.balance {
	case "", "roundrobin", "leastconn", "random", "first", "log-hash", "sticky":
		return false
	case "static-rr":
		return true
	}
	return !b.consistent // it hashes
}

// ServesClients says that the connections of a frontend are those of clients: it
// can route to a pool. Others, such as one for statistics, are the operator's own.
// What is not known serves clients.
func (l *Layout) ServesClients(frontend string) bool {
	if l == nil {
		return true
	}
	f := l.frontends[frontend]
	return f == nil || slices.ContainsFunc(f.backends, func(name string) bool {
		if name == "*" {
			return true
		}
		b := l.backends[name]
		return b != nil && (b.pool || l.IsTemplateUnknown)
	})
}

// RoutesTo reports whether a frontend can route to a backend. What is not known does.
func (l *Layout) RoutesTo(frontend, backend string) bool {
	if l == nil || l.frontends[frontend] == nil {
		return true
	}
	return slices.ContainsFunc(l.frontends[frontend].backends, func(name string) bool { return name == "*" || name == backend })
}

// IdleTime is how long a client that has sent no request yet, or none since its
// last one, may take to send it whole: after that HAProxy has closed its
// connection. It is the longest of all frontends that serve clients. Without a timeout
// HAProxy waits without end.
func (l *Layout) IdleTime() time.Duration {
	if l == nil {
		return time.Minute // as good a guess as any
	}
	longest := time.Duration(0)
	for name, f := range l.frontends {
		if !l.ServesClients(name) {
			continue
		}
		request := cmp.Or(f.httpRequest, f.client, maxDuration)
		longest = max(longest, cmp.Or(f.keepAlive, request)+request)
	}
	return longest
}

// NeedsReload says why a server cannot be added to a backend at run time just as
// the file would add it; empty is that it can.
func (l *Layout) NeedsReload(b *Backend) string {
	if l == nil || l.backends[b.Name] == nil {
		return ""
	}
	section := l.backends[b.Name]
	if l.IsTemplateUnknown {
		return cmp.Or(section.runtimeMismatch(), section.optionMismatch(b))
	}
	return section.addByReload
}

// IsNumbered says that the file gives the backend's servers their ServerID.
func (l *Layout) IsNumbered(backend string) bool {
	if l == nil || l.backends[backend] == nil {
		return true
	}
	section := l.backends[backend]
	return section.numbered || l.IsTemplateUnknown
}

// IsStatic says that a backend takes no weights at run time.
func (l *Layout) IsStatic(backend string) bool {
	return l != nil && l.backends[backend] != nil && l.backends[backend].static()
}

// IsForeign says that a server is in the file and not doproxy's to keep. Where the
// file is not known, its name decides.
func (l *Layout) IsForeign(backend, server string) bool {
	if l == nil || l.backends[backend] == nil {
		return !IsOwnServer(server)
	}
	return l.backends[backend].hasOther(server)
}
