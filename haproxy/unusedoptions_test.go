package haproxy_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// TestEveryOptionIsDeclared: an option reaches templates through a tagged field or through Options, and never through both.
func TestEveryOptionIsDeclared(t *testing.T) {
	var declared []string
	for _, typ := range []reflect.Type{reflect.TypeFor[haproxy.Backend](), reflect.TypeFor[haproxy.Maintenance]()} {
		for f := range typ.Fields() {
			name, _, _ := strings.Cut(strings.TrimPrefix(f.Tag.Get("option"), "backend."), ".")
			declared = append(declared, name)
		}
	}
	for _, f := range schema.Of(reflect.TypeFor[inventory.Backend]()) {
		var pool inventory.Pool
		for _, value := range []string{`true`, `1`, `"1s"`, `[]`, `{}`} { // one of them fits the field
			_ = json.Unmarshal([]byte(value), reflect.ValueOf(&pool.Backend).Elem().FieldByIndex(f.Index).Addr().Interface())
		}
		b := haproxy.Wanted(haproxy.Config{}, inventory.MapOf(map[string]*inventory.Pool{"": &pool}), inventory.Droplets{}).Backends[0]
		if inOptions := !reflect.ValueOf(b.Options).IsZero(); inOptions == (f.HasTrait("servers") || slices.Contains(declared, f.Name)) {
			t.Errorf("backend.%s: in Options and in a tagged field: %t", f.Name, inOptions)
		}
	}
}

// TestOptionsAreChecked: an option without a field of its own is validated, and a custom template must not ignore it.
func TestOptionsAreChecked(t *testing.T) {
	cfg := newRig(t).cfg
	cfg.Backends[0].Options.Routes = []inventory.Route{{Host: "a.test"}}
	ignoring := must(haproxy.ParseTemplate("global\n stats socket {{ .Global.AdminSocket }} level admin\nbackend web"))
	if _, err := haproxy.Render(ignoring, cfg); err == nil || !strings.Contains(err.Error(), "ignores backend.routes of pool web") {
		t.Errorf("a template without routes: %v", err)
	}
	cfg.Backends[0].Options.Routes[0].Path = "/a\nb"
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "routes[0].path") {
		t.Errorf("a path with a line break: %v", err)
	}
}

// TestTemplateWarning: an old template keeps serving, and the status names each option that it ignores until it is updated.
func TestTemplateWarning(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	write := r.template(must(haproxy.TemplateFile("testdata/former.cfg.tmpl")()).Root.String())
	r.serveHandler(mirrorRequest, inventory.Backend{Hosts: []string{"a.test", "b.test"}, Balance: "leastconn", Fall: 1000})
	expect := func(problems ...string) {
		t.Helper()
		got := r.sync.Status().TemplateWarning
		isMissing := func(problem string) bool { return !strings.Contains(got, problem) }
		if slices.ContainsFunc(problems, isMissing) || strings.Count(got, "ignores")+strings.Count(got, "bypass") != len(problems) {
			t.Errorf("the warning is %q, want %q", got, problems)
		}
	}
	expect()
	b := &r.cfg.Backends[0]
	b.RedirectHosts, b.StickyCookie, b.HealthyStatus = []string{"b.test"}, "SRV", "200"
	r.apply()
	expect("ignores backend.redirect_hosts", "ignores backend.sticky_cookie", "ignores backend.health_status")

	write(strings.ReplaceAll(haproxy.DefaultTemplate(), "/home/", "/other/")) // it has the map, but not this rule
	if err := r.sync.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect("ignores backend.redirect_hosts")
	b.RedirectHosts = nil
	r.apply()
	expect()
}

func TestTemplateThatPassesProxyHeadersLoads(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.StripsByDefault = true
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	write := r.template(formerTemplate)
	r.start()
	r.apply()
	r.answers("www-1")
	if got := r.sync.Status(); !got.PassesProxyHeaders {
		t.Errorf("got %+v, want PassesProxyHeaders", got)
	}

	write(haproxy.DefaultTemplate() + "# a copy\n")
	if err := r.sync.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := r.sync.Status(); got.PassesProxyHeaders {
		t.Errorf("with the rules, got %+v, want no PassesProxyHeaders", got)
	}
}

func TestTemplateWarningOfCiphers(t *testing.T) {
	cfg := newRig(t).cfg
	cfg.Binds = []haproxy.Bind{{Address: "127.0.0.1:443", Certificate: "/site.pem"}}
	cfg.ModernCiphers = true
	for condition, want := range map[string]bool{".ModernCiphers": false, "false": true} {
		custom := must(haproxy.ParseTemplate(strings.ReplaceAll(haproxy.DefaultTemplate(), ".ModernCiphers", condition)))
		if _, err := haproxy.Render(custom, cfg); err != nil {
			t.Errorf("with {{ if %s }}: got %v, want no error", condition, err)
		}
		if got := haproxy.TemplateWarning(custom, cfg); strings.Contains(got, "ignores ingress.https.ciphers") != want {
			t.Errorf("with {{ if %s }}: got the warning %q, want one: %t", condition, got, want)
		}
	}
}

// A template without `option abortonclose` always loads. It gets a warning, unless no pool needs the option.
func TestTemplateWithoutAbortOnClose(t *testing.T) {
	cfg := newRig(t).cfg
	cfg.AbortsOnClose = true
	custom := must(haproxy.ParseTemplate(formerTemplate))
	for name, test := range map[string]struct {
		setting      *bool
		wantsWarning bool
	}{"unset": {nil, true}, "true": {new(true), true}, "false": {new(false), false}} {
		cfg.Backends[0].Options.AbortOnClose = test.setting
		if _, err := haproxy.Render(custom, cfg); err != nil {
			t.Errorf("%s: got %v, want no error", name, err)
		}
		if got := haproxy.TemplateWarning(custom, cfg); strings.Contains(got, "ignores backend.abort_on_close") != test.wantsWarning {
			t.Errorf("%s: got the warning %q, want one: %t", name, got, test.wantsWarning)
		}
	}

	alwaysAborts := must(haproxy.ParseTemplate(strings.Replace(formerTemplate, "\ndefaults\n", "\ndefaults\n    option abortonclose\n", 1)))
	cfg.Backends[0].Options.AbortOnClose = new(false)
	if _, err := haproxy.Render(alwaysAborts, cfg); err == nil {
		t.Error("got no error for a template that aborts although the pool says false, want one")
	}
}

func TestTemplateWithoutAffinity(t *testing.T) {
	pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Template: inventory.Template{Container: &inventory.Container{Image: "shop"}}}}
	cfg := haproxy.Wanted(newRig(t).cfg, inventory.MapOf(map[string]*inventory.Pool{"web": pool}), inventory.Droplets{})
	custom := must(haproxy.ParseTemplate(formerTemplate))

	if _, err := haproxy.Render(custom, cfg); err != nil {
		t.Errorf("got %v, want no error", err)
	}
	if got, want := haproxy.TemplateWarning(custom, cfg), "ignores backend.generation_affinity"; !strings.Contains(got, want) {
		t.Errorf("got the warning %q, want %q", got, want)
	}
}
