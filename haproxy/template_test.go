package haproxy_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

const (
	serverLines = "{{ .ServerLines }}"
	ownLines    = `{{ $b := . }}{{ range .Servers }}
    server {{ .Name }} {{ .Address }}:{{ .Port }} {{ $b.ServerOptions }} %s weight {{ .Weight }} id {{ .ServerID }}
{{ end }}`
)

// edited is the built-in template with changes: pairs of old and new.
func edited(pairs ...string) string {
	text := haproxy.DefaultTemplate()
	for i := 0; i < len(pairs); i += 2 {
		if !strings.Contains(text, pairs[i]) {
			panic("the built-in template has no " + pairs[i])
		}
		text = strings.ReplaceAll(text, pairs[i], pairs[i+1])
	}
	return text
}

// newTLSApp is newApp over TLS alone.
func newTLSApp(t testing.TB, name string) *app {
	t.Helper()
	pair, err := tls.LoadX509KeyPair("testdata/test.pem", "testdata/test.pem")
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	a := &app{name: name, addr: l.Addr().(*net.TCPAddr).AddrPort()}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })}
	done := make(chan struct{})
	go func() { defer close(done); _ = srv.Serve(l) }()
	t.Cleanup(func() { srv.Close(); <-done })
	return a
}

// Servers that come later are what a reload of the file would make of them: added
// at run time where that is the same, and by a reload elsewhere.
//
//test:tier full (slow)
func TestAddedServersAreAsInTheFile(t *testing.T) {
	t.Parallel()
	up := func(h haproxy.ServerHealth) error {
		if !h.Up {
			return fmt.Errorf("%+v", h)
		}
		return nil
	}
	for name, c := range map[string]struct {
		text    string
		app     func(testing.TB, string) *app
		reloads bool
		check   func(*rig) error
	}{
		"built in":               {text: edited(), app: newApp},
		"own lines, same words":  {text: edited(serverLines, fmt.Sprintf(ownLines, "")), app: newApp},
		"default-server":         {text: edited("    balance {{ .Balance }}", "    balance {{ .Balance }}\n    default-server ssl verify none"), app: newTLSApp, reloads: true},
		"default-server for all": {text: edited("defaults\n", "defaults\n    default-server ssl verify none\n"), app: newTLSApp, reloads: true},
		"own lines, other words": {text: edited(serverLines, fmt.Sprintf(ownLines, "ssl verify none")), app: newTLSApp, reloads: true},
		"static-rr":              {text: edited("    balance {{ .Balance }}", "    balance static-rr"), app: newApp, reloads: true},
		"hash by a map":          {text: edited("    balance {{ .Balance }}", "    balance uri"), app: newApp, reloads: true},
		"hash by a ring":         {text: edited("    balance {{ .Balance }}", "    balance uri\n    hash-type consistent"), app: newApp},
		"cookie": {
			text: edited(serverLines, "    cookie S insert\n"+fmt.Sprintf(ownLines, "cookie {{ .Name }}")), app: newApp, reloads: true,
			check: func(r *rig) error {
				resp, err := newClient(true).Get("http://" + r.front + "/")
				if err != nil {
					return err
				}
				defer resp.Body.Close()
				for _, c := range resp.Cookies() {
					if c.Value == "www-2" {
						return nil
					}
				}
				return fmt.Errorf("cookies %v", resp.Cookies())
			},
		},
		"one server differs": {
			text: edited(serverLines, fmt.Sprintf(ownLines, `{{ if eq .Name "www-2" }}maxconn 7{{ end }}`)), app: newApp, reloads: true,
			check: func(r *rig) error {
				for line := range strings.Lines(r.command("show stat web 4 -1")[0]) {
					if f := strings.Split(line, ","); len(f) > 6 && f[1] == "www-2" && f[6] == "7" {
						return nil
					}
				}
				return errors.New("www-2 has no maxconn of 7")
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.options.ReloadInterval = 100 * time.Millisecond
			r.template(c.text)
			a, b := c.app(t, "www-1"), c.app(t, "www-2")
			web := &r.cfg.Backends[0]
			web.CheckInter = time.Second // a check has as long for its TLS handshake
			web.Servers = []haproxy.Server{a.server(100)}
			r.start()
			r.apply()
			web.Servers = []haproxy.Server{a.server(100), b.server(0)}
			r.apply()
			r.eventually("www-2 healthy", func() error { return up(r.health("web/www-2")) })
			web.Servers[1].Weight = 100
			r.apply()
			r.shows("www-1=100 www-2=100")
			r.eventually("both serve", func() error {
				seen := map[string]bool{}
				for i := range 60 {
					got, err := r.get(fmt.Sprintf("/%d", i))
					if err != nil {
						return err
					}
					seen[got] = true
				}
				if len(seen) != 2 {
					return fmt.Errorf("answered by %v", seen)
				}
				return nil
			})
			if c.check != nil {
				r.eventually("the options", func() error { return c.check(r) })
			}
			// The new worker serves a moment before its reload is counted.
			s := r.wait("the reload", func(s haproxy.Status) bool { return s.Reloads > 0 || !c.reloads })
			if (s.Reloads > 0) != c.reloads || s.Error != "" {
				t.Fatalf("%d reloads, error %q", s.Reloads, s.Error)
			}
			web.Servers = web.Servers[1:]
			r.apply()
			r.shows("www-2=100")
			r.eventually("no more reloads than needed", func() error {
				if now := r.sync.Status(); now.Reloads != s.Reloads {
					s = now
					return errors.New("a reload")
				}
				return nil
			})
		})
	}
}

// Reloads that bring servers are as seldom as they are meant to be, however
// often servers come.
func TestReloadsForServersAreCoalesced(t *testing.T) {
	r := newRig(t)
	r.options.ReloadInterval = time.Second
	r.template(edited("    balance {{ .Balance }}", "    balance {{ .Balance }}\n    default-server inter 100ms"))
	a := newApp(t, "www-1")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	began := time.Now()
	for i := range 20 {
		s := a.server(100)
		s.Name, s.ServerID = fmt.Sprintf("www-%d", 30+i), 0
		web.Servers = append(web.Servers, s)
		r.push()
		time.Sleep(20 * time.Millisecond)
	}
	r.wait("all servers", func(s haproxy.Status) bool { return s.Applied == r.rev })
	took := time.Since(began)
	if n := r.sync.Status().Reloads; n < 1 || n > 2+int(took/time.Second) {
		t.Fatalf("%d reloads in %v", n, took)
	}
	states, err := r.servers()
	if err != nil || len(states) != 21 {
		t.Fatalf("%d servers, %v", len(states), err)
	}
}

// A template that cannot be had does not keep servers from coming and going, by
// reload or otherwise.
func TestServersComeWhileATemplateIsRefused(t *testing.T) {
	t.Parallel()
	for _, extra := range []string{"", "\n    default-server inter 100ms"} {
		t.Run("with"+strings.TrimSpace(extra), func(t *testing.T) {
			r := newRig(t)
			r.options.ReloadInterval = 100 * time.Millisecond
			text := edited("    balance {{ .Balance }}", "    balance {{ .Balance }}"+extra)
			write := r.template(text)
			a, b := newApp(t, "www-1"), newApp(t, "www-2")
			web := &r.cfg.Backends[0]
			web.Servers = []haproxy.Server{a.server(100)}
			r.start()
			r.apply()
			write(text + "\nnonsense\n")
			web.CheckFall = 9 // another configuration
			r.push()
			r.wait("the refusal", func(s haproxy.Status) bool {
				return s.State == haproxy.Running && strings.Contains(s.Error, "nonsense")
			})
			web.Servers = []haproxy.Server{b.server(100)}
			r.push()
			r.answers("www-2")
			r.shows("www-2=100")
			s := r.wait("the servers", func(s haproxy.Status) bool { return s.ServersApplied == r.rev })
			if s.State != haproxy.Running || s.Applied == r.rev || s.Error == "" {
				t.Fatalf("%+v", s)
			}
			write(text)
			r.wait("recovery", func(s haproxy.Status) bool { return s.Applied == r.rev && s.Error == "" })
		})
	}
}

// Files that HAProxy takes and that would cut doproxy off are refused.
func TestTemplateThatCutsDoproxyOff(t *testing.T) {
	t.Parallel()
	socket := "stats socket {{ .Global.AdminSocket }} mode 600 level admin expose-fd listeners"
	for name, c := range map[string]struct{ line, why string }{
		"no socket":        {"", "omits doproxy's socket"},
		"another path":     {strings.ReplaceAll(socket, "AdminSocket }}", "AdminSocket }}.other"), "omits doproxy's socket"},
		"a lower level":    {strings.ReplaceAll(socket, "level admin", "level operator"), "a level below admin"},
		"the lowest level": {strings.ReplaceAll(socket, " level admin", ""), "a level below admin"},
		// Only the new worker shows it.
		"hidden in a variable": {"setenv S {{ .Global.AdminSocket }}.other\n    " + strings.ReplaceAll(socket, "{{ .Global.AdminSocket }}", `"$S"`), "runtime API was unavailable"},
		"hidden lower level":   {"setenv S {{ .Global.AdminSocket }}\n    " + strings.NewReplacer("{{ .Global.AdminSocket }}", `"$S"`, "level admin", "level user").Replace(socket), "runtime API was unavailable"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			write := r.template(edited())
			a, b := newApp(t, "www-1"), newApp(t, "www-2")
			web := &r.cfg.Backends[0]
			web.Servers = []haproxy.Server{a.server(100)}
			r.start()
			r.apply()
			r.answers("www-1")
			write(edited(socket, c.line))
			if err := r.sync.Reload(context.Background()); err == nil || !strings.Contains(err.Error(), c.why) {
				t.Fatalf("a reload with it: %v", err)
			}
			s := r.wait("the refusal", func(s haproxy.Status) bool { return strings.Contains(s.Error, c.why) })
			if s.State != haproxy.Running || !s.Connected {
				t.Fatalf("%+v", s)
			}
			web.Servers = []haproxy.Server{b.server(100)}
			r.apply()
			r.answers("www-2")
			r.fileShows("www-2=100")
			write(edited())
			r.wait("recovery", func(s haproxy.Status) bool { return s.Error == "" })
		})
	}
}

// A file that passes haproxy -c and over which HAProxy ends costs a moment, once:
// HAProxy starts again with the file from before.
//
//test:tier full (root)
func TestTemplateThatEndsHAProxy(t *testing.T) {
	need.Root(t, "have HAProxy change its root folder")
	t.Parallel()
	r := newRig(t)
	write := r.template(edited())
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	root := filepath.Join(r.dir, "empty")
	write(edited("\nglobal\n", "\nglobal\n    chroot "+root+"\n"))
	began := time.Now()
	if err := r.sync.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), root) {
		t.Fatalf("a reload with it: %v", err)
	}
	r.answers("www-1")
	t.Logf("served again after %v", time.Since(began))
	master := r.wait("a running HAProxy", func(s haproxy.Status) bool { return s.State == haproxy.Running && strings.Contains(s.Error, root) }).MasterPID
	web.Servers = []haproxy.Server{b.server(100)}
	r.apply()
	r.answers("www-2")
	time.Sleep(500 * time.Millisecond) // RetryMin is 50 ms
	if s := r.sync.Status(); s.MasterPID != master || s.State != haproxy.Running {
		t.Fatalf("it was tried again: %+v", s)
	}
	r.stop()
	r.start()
	r.sync.Apply(r.cfg, r.rev)
	s := r.wait("the refusal by another agent", func(s haproxy.Status) bool {
		return strings.Contains(s.Error, "exited") || strings.Contains(s.Error, root) // from 3.1 on, HAProxy survives it and says why
	})
	if s.MasterPID != master || s.State != haproxy.Running {
		t.Fatalf("the next agent tried it again: %+v", s)
	}
	if err := os.Mkdir(root, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := r.sync.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.wait("recovery", func(s haproxy.Status) bool { return s.Error == "" && s.MasterPID == master })
	r.answers("www-2")
}

// While a reload that is to bring servers is refused, the status has HAProxy's words.
func TestRefusedReloadForServers(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.ReloadInterval = 50 * time.Millisecond
	page := filepath.Join(r.dir, "503.http")
	if err := os.WriteFile(page, []byte("HTTP/1.0 503 Busy\r\n\r\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	r.template(edited(serverLines, "    cookie S insert\n    errorfile 503 "+page+"\n"+fmt.Sprintf(ownLines, "cookie {{ .Name }}")))
	a, b := newApp(t, "www-1"), newApp(t, "www-2")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	if err := os.Rename(page, page+".away"); err != nil {
		t.Fatal(err)
	}
	web.Servers = []haproxy.Server{a.server(100), b.server(100)}
	r.rev++
	r.sync.Apply(r.cfg, r.rev)
	r.wait("the refusal", func(s haproxy.Status) bool { return strings.Contains(s.Error, page) })
	for range 20 { // and through all further tries
		time.Sleep(50 * time.Millisecond)
		if s := r.sync.Status(); !strings.Contains(s.Error, page) || s.State != haproxy.Running {
			t.Fatalf("%+v", s)
		}
	}
	if err := os.Rename(page+".away", page); err != nil {
		t.Fatal(err)
	}
	r.wait("both servers", func(s haproxy.Status) bool { return s.Error == "" && s.Applied == r.rev })
	r.answers("www-2")
}

// Server lines that HAProxy takes and with which no droplet would become healthy, or one
// would get requests that is to have none, are refused before the first such droplet.
func TestTemplateOfPoorServers(t *testing.T) {
	line := "{{ range .Servers }}\n    server {{ .Name }} {{ .Address }}:{{ .Port }} OPTIONS\n{{ end }}"
	for options, why := range map[string]string{
		"weight {{ .Weight }}":       "no health checks",
		"check":                      "weight {{ .Weight }}",
		"check weight 10":            "weight {{ .Weight }}",
		"check weight {{ .Weight }}": "",
	} {
		tmpl, err := haproxy.ParseTemplate(edited(serverLines, strings.ReplaceAll(line, "OPTIONS", options)))
		if err != nil {
			t.Fatal(err)
		}
		for _, weight := range []uint16{0, 100} {
			cfg := haproxy.Config{Global: haproxy.Global{AdminSocket: "/run/a.sock"}, Backends: []haproxy.Backend{{
				Name: "web", Servers: []haproxy.Server{{Name: "www-1", Address: netip.MustParseAddr("10.0.0.1"), Port: 80, Weight: weight, ServerID: 1}},
			}}}
			_, err := haproxy.Render(tmpl, cfg)
			if (err == nil) != (why == "") || err != nil && !strings.Contains(err.Error(), why) {
				t.Errorf("%q with weight %d: %v", options, weight, err)
			}
		}
	}
	defaults := edited(serverLines, strings.ReplaceAll(line, "OPTIONS", "weight {{ .Weight }}"), "defaults\n", "defaults\n    default-server check\n")
	tmpl, err := haproxy.ParseTemplate(defaults)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := haproxy.Render(tmpl, haproxy.Config{Global: haproxy.Global{AdminSocket: "/run/a.sock"}, Backends: []haproxy.Backend{{Name: "web"}}}); err != nil {
		t.Errorf("checks by default-server: %v", err)
	}
}

// An agent finds a HAProxy that runs with a file which gives it no socket, such as
// its distribution's own, and takes it over without a restart.
func TestHAProxyWithoutSocketIsTakenOver(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a := newApp(t, "www-1")
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	file := "defaults\n    mode http\n    timeout connect 1s\n    timeout client 1s\n    timeout server 1s\nlisten other\n    bind " + r.front + "\n    server s " + a.addr.String() + "\n"
	if err := os.WriteFile(r.managed.ConfigFile, []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	m, err := haproxy.NewManaged(r.managed)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if err := m.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.startWith(haproxy.NewExternal(r.managed.MasterSocket, r.cfg.Global.AdminSocket))
	r.apply()
	if s := r.sync.Status(); s.State != haproxy.Running || s.Error != "" {
		t.Fatalf("%+v", s)
	}
	r.answers("www-1")
}

// A server of the operator's own, in a backend of their own or in a pool's, is theirs to
// change, and changed.
func TestServersOfTheTemplate(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a, b, c := newApp(t, "www-1"), newApp(t, "b"), newApp(t, "c")
	text := func(other *app) string {
		return edited(serverLines, serverLines+"\n    server spare "+other.addr.String()+" backup") +
			"\nlisten own\n    bind " + filepath.Join(r.dir, "own.sock") + "\n    server s " + other.addr.String() + "\n"
	}
	write := r.template(text(b))
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	ports := func() string {
		rt := runtime.NewClient(r.cfg.Global.AdminSocket)
		defer rt.Close()
		states, err := rt.Servers(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		out := ""
		for _, name := range []string{"own", "web"} {
			for _, s := range states[name] {
				out += fmt.Sprintf("%s/%s:%d ", name, s.Name, s.Port)
			}
		}
		return out
	}
	want := func(other *app) string {
		return fmt.Sprintf("own/s:%d web/spare:%d web/www-1:%d ", other.addr.Port(), other.addr.Port(), a.addr.Port())
	}
	if _, err := r.sync.Audit(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := ports(); got != want(b) {
		t.Fatalf("haproxy has %s, want %s", got, want(b))
	}
	write(text(c))
	web.MaxConn = 100 // whatever leads to a rendering
	r.apply()
	if got := ports(); got != want(c) {
		t.Fatalf("after the edit haproxy has %s, want %s", got, want(c))
	}
	if s := r.sync.Status(); s.Repairs != 0 || s.Reloads != 1 {
		t.Fatalf("%+v", s)
	}
	web.Servers = nil
	r.apply()
	r.answers("c")
}

// Options of servers count though the template does not write them elsewhere too.
func TestChangedServerOptionsAreLoaded(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.template(edited())
	a := newApp(t, "www-1")
	web := &r.cfg.Backends[0]
	web.Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	web.MaxConn = 77
	r.apply()
	if !strings.Contains(r.command("show stat web 4 -1")[0], "www-1,0,0,0,0,77,") {
		t.Fatalf("no maxconn: %s", r.command("show stat web 4 -1")[0])
	}
	if s := r.sync.Status(); s.Reloads != 1 {
		t.Fatalf("%+v", s)
	}
}

// A file with passwords in it is not for everybody to read.
func TestFileWithPasswordsIsPrivate(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]os.FileMode{
		"": 0o644, "\nuserlist ops\n    user joe insecure-password secret\n": 0o600,
		"\nfrontend own\n    bind " + freeAddr(t) + "\n    stats enable\n    stats auth joe:secret\n": 0o600,
	} {
		r := newRig(t)
		r.template(edited() + text)
		r.start()
		r.apply()
		stat, err := os.Stat(r.managed.ConfigFile)
		if err != nil || stat.Mode().Perm() != want {
			t.Errorf("the file with %q has mode %v, want %v", text, stat.Mode(), want)
		}
	}
}
