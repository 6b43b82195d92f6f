package haproxy_test

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

func TestTemplateThatIgnoresProtectionIsRejected(t *testing.T) {
	without := func(text, other string) string { return strings.ReplaceAll(haproxy.DefaultTemplate(), text, other) }
	for want, test := range map[string]struct {
		set      func(*haproxy.Config)
		template string
	}{
		"ignores backend.https_only": {func(c *haproxy.Config) { c.Backends[0].HTTPSOnly = true }, without("/https_only", "/other")},
		"ignores backend.tls": {
			func(c *haproxy.Config) { c.Backends[0].TLS = &haproxy.TLS{} },
			"global\n stats socket {{ .Global.AdminSocket }} level admin\nbackend web",
		},
		"ignores ingress.strip_proxy_headers": {func(c *haproxy.Config) { c.StripProxyHeaders = true }, formerTemplate},
		"lets clients bypass backend.paths":   {func(c *haproxy.Config) { c.Backends[0].Paths = []string{"/x"} }, formerTemplate},
		"lets clients bypass ingress.trusted_proxies": {
			func(c *haproxy.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")} },
			strings.NewReplacer("range .ProxyHeaders", "range 0", "{{ .ProxyHeaderPattern }}", "forwarded").Replace(haproxy.DefaultTemplate()),
		},
	} {
		cfg := newRig(t).cfg
		test.set(&cfg)
		if _, err := haproxy.Render(must(haproxy.ParseTemplate(test.template)), cfg); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := haproxy.Render(must(haproxy.ParseTemplate(haproxy.DefaultTemplate()+"# a copy\n")), cfg); err != nil {
			t.Errorf("%s: got %v for a complete copy, want no error", want, err)
		}
	}
}

// TLS is an option of the servers, so a template need not show it in a pool that has none.
func TestTemplateWithTLSOnlyInServerLinesIsAccepted(t *testing.T) {
	cfg := newRig(t).cfg
	cfg.Backends[0].TLS = &haproxy.TLS{}
	const text = "global\n stats socket {{ .Global.AdminSocket }} level admin\n{{ range .Backends }}backend {{ .Name }}\n{{ .ServerLines }}\n{{ end }}"
	if _, err := haproxy.Render(must(haproxy.ParseTemplate(text)), cfg); strings.Contains(fmt.Sprint(err), "ignores backend.tls") {
		t.Errorf("got %v, want no error about backend.tls", err)
	}
}

// An agent that starts with a template that it rejects leaves HAProxy's configuration in place, and still updates the servers.
func TestRejectedTemplateKeepsServingAfterAgentRestart(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends[0].Paths = []string{"/"}
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	r.start()
	r.apply()
	r.answers("www-1")
	r.stop()
	want := string(must(os.ReadFile(r.managed.ConfigFile)))

	r.template(formerTemplate)
	r.start()
	r.push()
	r.wait("the rejection", func(s haproxy.Status) bool { return strings.Contains(s.Error, "lets clients bypass backend.paths") })
	r.answers("www-1")
	if got := string(must(os.ReadFile(r.managed.ConfigFile))); got != want {
		t.Errorf("got the file\n%s\nwant\n%s", got, want)
	}

	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-2").server(100)}
	r.push()
	r.answers("www-2")
}
