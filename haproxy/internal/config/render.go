package config

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"
)

//go:embed default.cfg.tmpl
var defaultTemplate string

// DefaultTemplate is the text of the template that is used if the operator
// has none.
func DefaultTemplate() string { return defaultTemplate }

// Builtin is the parsed default template.
var Builtin = template.Must(ParseTemplate(defaultTemplate))

// ParseTemplate reads a template of a configuration file. A template sees
// .Global, .Binds, .Timeouts, .Closing, .Routes, .DefaultBackend, .LogResponses and .Backends; a backend
// there has the fields of Backend, ServerOptions and ServerLines: all its
// server lines, ready made. (A template may range over .Servers instead, but
// servers added at run time get ServerOptions alone.) The function
// ms writes a duration, and networks joins a list into the values of a few acl lines.
// A text that only defines named blocks extends the built-in template.
func ParseTemplate(text string) (*template.Template, error) {
	t, err := parseText(text)
	switch {
	case err != nil:
	case text == defaultTemplate:
		err = mark(t, builtinMarker, stockMarker, fastPathMarker)
	case hasOnlyBlocks(t):
		t, err = extendBuiltin(t, text)
	}
	if err != nil {
		return nil, fmt.Errorf("template of haproxy.cfg: %w", err)
	}
	return t, nil
}

// TemplateFile returns a function that reads and parses the file at each call,
// for Options.Template.
func TemplateFile(path string) func() (*template.Template, error) {
	return func() (*template.Template, error) {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("template of haproxy.cfg: %w", err)
		}
		t, err := ParseTemplate(string(text))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		return t, nil
	}
}

// Render writes the configuration file. A nil template is the default one. The
// configuration is validated first.
func Render(tmpl *template.Template, cfg Config) ([]byte, error) {
	out, _, err := render(tmpl, cfg)
	return out, err
}

// RenderAndInspect is Render, and Inspect of its result, which it parses only once.
func RenderAndInspect(tmpl *template.Template, cfg *Config) ([]byte, *Layout, error) {
	out, l, err := render(tmpl, *cfg)
	if err != nil {
		return nil, nil, err
	}
	return out, l.withPools(tmpl, cfg), nil
}

func render(tmpl *template.Template, cfg Config) ([]byte, *Layout, error) {
	if err := cfg.Validate(); err != nil {
		return nil, nil, err
	}
	out, err := RenderValid(tmpl, &cfg)
	if err != nil {
		return nil, nil, err
	}
	l := InspectFile(out)
	err = errors.Join(l.checkSocket(cfg.Global), l.checkComplete(&cfg), l.checkServers(&cfg), checkGRPCRules(&cfg, out),
		checkOptions(tmpl, &cfg), checkMatcherRules(&cfg, out), checkRequestRules(tmpl, &cfg, out))
	if err == nil && !isStock(tmpl) { // what is wrong with servers to come is better known now
		others := withProbes(&cfg)
		if file, failed := RenderValid(tmpl, others); failed == nil {
			err = InspectFile(file).checkServers(others)
		}
	}
	return out, l, err
}

// RenderValid is Render for a configuration that is known to be valid.
func RenderValid(tmpl *template.Template, cfg *Config) ([]byte, error) {
	return newView(cfg).execute(tmpl, cfg)
}

// abortsOnClose reports whether a backend ends the requests whose client has left.
func (c *Config) abortsOnClose(b *Backend) bool {
	return b.TCPPort == 0 && *cmp.Or(b.Options.AbortOnClose, &c.AbortsOnClose)
}

// newView returns what a template sees of a configuration.
func newView(cfg *Config) *view {
	v := &view{
		Global:      cfg.Global.WithDefaults(),
		LogToStream: cfg.Global.Log == "stdout" || cfg.Global.Log == "stderr",
		Timeouts:    cfg.Timeouts.WithDefaults(),
		Binds:       cfg.withClientCA(cfg.clientBinds()),
		BindHosts:   BindHosts(cfg.Binds),
		Closing:     cfg.Closing,

		Frontend:             "doproxy",
		TrustedProxies:       cfg.TrustedProxies,
		StripProxyHeaders:    cfg.StripProxyHeaders || cfg.StripsByDefault,
		ProxyProtocol:        cfg.ProxyProtocol,
		MaxClientConnections: cfg.MaxClientConnections,
		Node:                 cfg.Node,
		Nodes:                cfg.Nodes,
		Backends:             make([]backendView, len(cfg.Backends)),
	}
	if v.Global.SocketUID != 0 {
		v.Global.AdminSocket += " uid " + strconv.Itoa(v.Global.SocketUID)
	}
	for i, b := range cfg.Backends {
		b = b.withDefaults()
		bv := backendView{Backend: b, ServerOptions: b.ServerOptions(), ServerLines: serverLines(b), HealthCheckRequest: b.healthCheckRequest()}
		for _, h := range b.Hosts {
			if suffix, ok := strings.CutPrefix(h, "*"); ok {
				bv.HostSuffixes = append(bv.HostSuffixes, suffix)
			} else {
				bv.ExactHosts = append(bv.ExactHosts, h)
			}
		}
		if b.checksAsHTTPS(v.hasTLS()) {
			bv.HealthCheckRequest += " hdr X-Forwarded-Proto https"
		}
		bv.AbortsOnClose = cfg.abortsOnClose(&b)
		bv.owners, bv.trustedProxies = ownersOf(cfg, b.Name), cfg.TrustedProxies
		bv.GRPCCheckRules = b.grpcCheckRules()
		v.Backends[i] = bv
		v.LogResponses = v.LogResponses || b.LogResponses
		v.AbortsOnClose = v.AbortsOnClose || bv.AbortsOnClose
		if b.RateLimit != nil {
			v.LimitsSocket = limitsSocket(cfg.Global.AdminSocket)
		}
	}
	if len(v.LimitTables()) > 0 {
		v.LimitsSocket = limitsSocket(cfg.Global.AdminSocket)
	}
	if FindBackend(cfg, v.Frontend) != nil { // HAProxy 3.3 takes no two sections of one name
		v.Frontend = "doproxy_http"
	}
	v.Chains = v.chainsOf(cfg)
	v.MaxRewrite = v.headerReserve()
	v.BufferSize = max(cfg.MaxHeader, defaultMaxHeader) + v.MaxRewrite
	v.MaxHeaders = max(cfg.MaxHeader, defaultMaxHeader) / shortHeader
	v.SettingsMap, v.HTTPSPort = cfg.settingsMap().Path, httpsPort(v.Binds)
	v.ModernCiphers = (cfg.ModernCiphers || cfg.ExplicitModernCiphers) && v.hasTLS()
	if cfg.HTTPS != nil {
		v.HasPlainHTTP = len(cfg.HTTPS.PlainHTTP) > 0
		v.HTTPSMap = cfg.httpsMap().Path
	}
	v.setLogSampling()
	v.setRoutes(cfg)
	return v
}

// hasTLS reports whether clients can connect with TLS.
func (v *view) hasTLS() bool {
	return slices.ContainsFunc(v.Binds, func(b Bind) bool { return b.Certificate != "" })
}

// HasServer returns the condition that a server of the backend takes requests.
func (b backendView) HasServer() string { return b.hasServerAnd("") }

// hasServerAnd returns HasServer with terms before each of its alternatives. After a reload, the old worker serves each idle connection
// once more, and there nbsrv is 0 for every backend. be_conn_free still looks at the servers, and is also 0 if all are at their maxconn.
func (b *Backend) hasServerAnd(terms string) string {
	alternatives := []string{"{ nbsrv(" + b.Name + ") gt 0 }", "{ stopping } !{ be_conn_free(" + b.Name + ") eq 0 }"}
	if b.MaxConn > 0 {
		alternatives = append(alternatives, "{ stopping } { connslots("+b.Name+") lt 0 }")
	}
	return terms + strings.Join(alternatives, " || "+terms)
}

// EventStreamNice returns the constant of that name, for templates.
func (*view) EventStreamNice() int { return EventStreamNice }

// BindHosts returns where connections are taken, each in the form that stands before a port.
func BindHosts(binds []Bind) (hosts []string) {
	for _, b := range binds {
		host := b.Address[:strings.LastIndexByte(b.Address, ':')]
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// execute renders the configuration file.
func (v *view) execute(tmpl *template.Template, cfg *Config) ([]byte, error) {
	if tmpl == nil {
		tmpl = Builtin
	}
	if tmpl.Lookup(fastPathMarker) == nil {
		v.FastMap = ""
	}
	v.EndsChains = tmpl.Lookup(builtinMarker) != nil
	if !isStock(tmpl) {
		v.Routes, v.DefaultBackend = cfg.compiledRoutes().conditions()
	}
	size := 4096
	for i := range v.Backends {
		size += 1024 + len(v.Backends[i].ServerLines)
	}
	out := bytes.NewBuffer(make([]byte, 0, size))
	if err := tmpl.Execute(out, v); err != nil {
		return nil, fmt.Errorf("render haproxy.cfg: %w", err)
	}
	if out.Len() == 0 {
		return nil, errors.New("render haproxy.cfg: the template produced an empty file")
	}
	if out.Bytes()[out.Len()-1] != '\n' {
		out.WriteByte('\n')
	}
	file := v.withConnectionLimit(cfg.withBodyFilter(out.Bytes()))
	if !IsOwnFile(file) {
		return append([]byte(OwnHead+"\n"), file...), nil
	}
	return file, nil
}

// view is what a template sees.
type view struct {
	Global               Global
	LogToStream          bool
	Timeouts             Timeouts
	Binds                []Bind
	BindHosts            []string // those of Binds
	Closing              bool
	Frontend             string // the name of the section that takes clients' requests
	TrustedProxies       []netip.Prefix
	StripProxyHeaders    bool
	ProxyProtocol        []netip.Prefix
	MaxClientConnections int
	MaxHeaders           int  // in one request or response
	AbortsOnClose        bool // some backend does
	Node                 string
	Nodes                []Node
	Routes               []routeView
	DefaultBackend       string
	MatcherRules         []string
	RouteMap             string // the file with the map of routes
	FastMap              string // see fastpath.go; empty without a fast path
	SettingsMap          string // the file with the map of settings
	MaxRewrite           int    // see headerReserve
	BufferSize           int    // of each buffer, the reserve included
	LimitsSocket         string // where a worker hands over its counters of clients; empty: no backend has a limit
	DomainLabels         []int  // how many labels the domains of hosts with a star have, the most first
	HTTPSMap             string // the file with what HAProxy needs for HTTPS; empty: it is off
	HTTPSPort            string // what follows a host's name there, such as :8443, or nothing
	HasPlainHTTP         bool
	ModernCiphers        bool
	LogResponses         bool // of any backend
	Backends             []backendView
	Chains               []*chain
	// EndsChains lets a request skip the rules after its chain. An edited copy of the template must not: it may have its own there.
	EndsChains bool
}

type backendView struct {
	Backend
	ServerOptions            string
	ServerLines              string
	HealthCheckRequest       string   // of "http-check send"
	GRPCCheckRules           []string // replace the HTTP check if there are any
	ExactHosts, HostSuffixes []string
	AbortsOnClose            bool
	LogSamplingRule          string // empty if every request must be logged

	owners         []*Backend // whose splits have this backend as a target
	trustedProxies []netip.Prefix
}

// ServerOptions are the keywords that every server of the backend has beside
// its name, address and weight, in the file and at run time alike.
func (b Backend) ServerOptions() string { return b.serverOptions(b.hasGRPCCheck()) }

func (b Backend) serverOptions(hasRawCheck bool) string {
	b.setOwnDefaults()
	s := fmt.Sprintf("check inter %s fall %d rise %d", duration(b.CheckInter), b.CheckFall, b.CheckRise)
	// Without these a server that was added at run time keeps no idle
	// connection, and each request costs it another (2.6: the defaults are only
	// given to servers of the file). A short delay, as a server cannot be
	// deleted while it has idle connections.
	s += " pool-max-conn -1 pool-purge-delay "
	if b.HTTP2 {
		s += "1s"
	} else {
		// A POST is lost if the server closes its connection at that moment, as gunicorn does after 2 s. HAProxy closes half of the
		// unneeded connections per delay, so it needs many delays to be first.
		s += "100ms"
	}
	if b.HealthCheckPort > 0 {
		s += fmt.Sprintf(" port %d", b.HealthCheckPort)
	}
	if b.MaxConn > 0 {
		s += fmt.Sprintf(" maxconn %d", b.MaxConn)
	}
	return s + b.protocolOptions(hasRawCheck) + b.proxyOptions()
}

func (t *TLS) serverOptions(checksTLS bool) string {
	if t == nil {
		return ""
	}
	verify := "none"
	if t.CAFile != "" {
		verify = "required ca-file " + t.CAFile + " verifyhost " + t.ServerName
	}
	// Servers of the file are checked with TLS if they use it. Those that are added at run time need "check-ssl".
	options := " ssl verify " + verify
	if t.ServerName != "" {
		options += " sni str(" + t.ServerName + ")"
	}
	if checksTLS {
		options += " check-ssl"
		if t.ServerName != "" {
			options += " check-sni " + t.ServerName
		}
	}
	return options
}

// serverLines writes the backend's servers without a newline at the end. With
// a thousand servers this is most of the work of a rendering.
func serverLines(b Backend) string {
	options := " " + b.ServerOptions()
	var out strings.Builder
	out.Grow(len(b.Servers) * (len(options) + 92))
	line := make([]byte, 0, 256)
	for i := range b.Servers {
		s := &b.Servers[i]
		line = line[:0]
		if i > 0 {
			line = append(line, '\n')
		}
		line = append(line, "    server "...)
		line = append(line, s.Name...)
		line = append(line, ' ')
		line = netip.AddrPortFrom(s.Address, s.Port).AppendTo(line)
		if s.Own != nil {
			line = append(append(line, ' '), b.optionsOf(s)...)
		} else {
			line = append(line, options...)
			if s.IsBackup {
				line = append(line, " backup"...)
			}
		}
		line = append(line, " weight "...)
		line = strconv.AppendUint(line, uint64(s.Weight), 10)
		if s.ServerID != 0 {
			line = append(line, " id "...)
			line = strconv.AppendUint(line, uint64(s.ServerID), 10)
		}
		if s.ID != 0 || s.Hostname != "" {
			line = append(line, " # id:"...)
			line = strconv.AppendInt(line, s.ID, 10)
			line = append(line, ", hostname:"...)
			line = append(line, s.Hostname...)
		}
		out.Write(line)
	}
	return out.String()
}

// duration writes a duration as HAProxy reads it: 2s, 1500ms.
func duration(d time.Duration) string {
	if d%time.Second == 0 && d != 0 {
		return strconv.FormatInt(int64(d/time.Second), 10) + "s"
	}
	return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}
