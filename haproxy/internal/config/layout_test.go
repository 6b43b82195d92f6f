package config

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSplitWords(t *testing.T) {
	for line, want := range map[string][]string{
		"":                                   {},
		"  # all of it":                      {},
		"server a 1.2.3.4:80 check # b":      {"server", "a", "1.2.3.4:80", "check"},
		`http-request deny if { hdr "a b" }`: {"http-request", "deny", "if", "{", "hdr", "a b", "}"},
		`log-format 'a "b" \ c'`:             {"log-format", `a "b" \ c`},
		`acl x path \#a "b#c" d\ e`:          {"acl", "x", "path", "#a", "b#c", "d e"},
		`a "b\"c" '' d`:                      {"a", `b"c`, "d"},
		"bind\t:80\r\n":                      {"bind", ":80"},
		`half "open`:                         {"half", "open"},
		`end\`:                               {`end\`},
	} {
		if got := splitWords(line); !slices.Equal(got, want) {
			t.Errorf("%q gives %q, want %q", line, got, want)
		}
	}
}

const layoutFile = `
global
    stats socket /run/other.sock level admin
    stats socket /run/a.sock mode 600 level admin expose-fd listeners
    crt-base /etc/ssl
defaults base
    timeout client 20s
    timeout http-request 5s
    default-server inter 3s
defaults fast
    timeout client 1m
    timeout http-keep-alive 2500
frontend front from fast
    bind :443 ssl crt site.pem ca-file /etc/ca.pem
    use_backend api if { path /api }
    default_backend web
frontend old from base
    use_backend %[path,map(/x)]
frontend stats from base
    timeout client 10h
    stats enable
listen both from base
    bind :81
    server www-3 1.1.1.1:80
backend web from base
    balance uri depth 2
    server www-1 1.1.1.1:80 check weight 0 id 7 # id:7, hostname:web-7
    server spare 1.1.1.2:80 backup
    server-template srv 3 example.com:80
backend api
    balance random(2)
    hash-type consistent
`

func TestInspectFile(t *testing.T) {
	l := InspectFile([]byte(layoutFile))
	for _, name := range []string{"web", "api"} {
		l.backends[name].pool = true
	}
	if err := l.checkSocket(Global{AdminSocket: "/run/a.sock"}); err != nil {
		t.Error(err)
	}
	if err := l.checkSocket(Global{AdminSocket: "/run/b.sock"}); err == nil || !strings.Contains(err.Error(), "/run/b.sock") {
		t.Errorf("a socket that is not there: %v", err)
	}
	serves := map[string]bool{}
	for name := range l.frontends {
		serves[name] = l.ServesClients(name)
	}
	if want := map[string]bool{"front": true, "old": true, "stats": false, "both": false}; !maps.Equal(serves, want) {
		t.Errorf("clients are served by %v, want %v", serves, want)
	}
	// front: keep-alive 2.5 s and, as there is no limit on a request, a minute;
	// old: twice 5 s.
	if got := l.IdleTime(); got != time.Minute+2500*time.Millisecond {
		t.Errorf("idle time is %v", got)
	}
	if want := []string{"/etc/ca.pem", "/etc/ssl/site.pem"}; !slices.Equal(l.Files, want) {
		t.Errorf("files are %v, want %v", l.Files, want)
	}
	web, api := l.backends["web"], l.backends["api"]
	if !web.static() || !web.defaultServer || api.static() || api.defaultServer {
		t.Errorf("web is %+v, api %+v", web, api)
	}
	for name, want := range map[string]bool{"www-1": false, "spare": true, "srv2": true, "other": false} {
		if web.hasOther(name) != want {
			t.Errorf("%s is foreign: %v, want %v", name, !want, want)
		}
	}
	if got := web.servers[0].options(); !slices.Equal(got, []string{"check"}) {
		t.Errorf("options are %q", got)
	}
}

// What a frontend has from its defaults counts as its own, and a timeout that is not
// there never ends.
func TestInspectInherited(t *testing.T) {
	const file = `
defaults
    default_backend web
    DEFAULT
frontend front
    bind :80
frontend other
    bind :81
    default_backend api
backend web
backend api
`
	for line, want := range map[string]time.Duration{
		"": 2 * maxDuration, "timeout client 0": 2 * maxDuration, "timeout client 10s": 20 * time.Second, "timeout http-request 1s": 2 * time.Second,
		"timeout http-keep-alive 1s": maxDuration + time.Second,
	} {
		l := InspectFile([]byte(strings.ReplaceAll(file, "DEFAULT", line)))
		l.backends["web"].pool = true
		if !l.ServesClients("front") || l.ServesClients("other") {
			t.Errorf("front serves clients: %v, other: %v", l.ServesClients("front"), l.ServesClients("other"))
		}
		if got := l.IdleTime(); got != want {
			t.Errorf("%q: idle time is %v, want %v", line, got, want)
		}
	}
}

// Two files are the same for a running HAProxy if doproxy's own servers alone
// differ, in what doproxy gives them at run time.
func TestSameSkeleton(t *testing.T) {
	for name, test := range map[string]struct {
		old, new string
		same     bool
	}{
		"nothing":                 {"", "", true},
		"a server's weight":       {"weight 0 id 7", "weight 100 id 7", true},
		"a server's id":           {"weight 0 id 7", "weight 0 id 8", true},
		"a server's address":      {"www-1 1.1.1.1:80", "www-1 1.1.1.2:80", true},
		"a server more":           {"    server www-1", "    server www-2 1.1.1.3:80 check\n    server www-1", true},
		"a server's options":      {"check weight 0", "check inter 5s weight 0", false},
		"a server of another":     {"spare 1.1.1.2:80", "spare 1.1.1.3:80", false},
		"a template of servers":   {"srv 3", "srv 4", false},
		"a timeout":               {"client 20s", "client 21s", false},
		"an option for all":       {"inter 3s", "inter 4s", false},
		"a server in a listen":    {"www-3 1.1.1.1:80", "www-3 1.1.1.1:80 check", false},
		"its last server is gone": {"    server www-3 1.1.1.1:80\n", "", true},
	} {
		if !strings.Contains(layoutFile, test.old) {
			t.Fatalf("%s: the file has no %q", name, test.old)
		}
		changed := strings.Replace(layoutFile, test.old, test.new, 1)
		if got := HasSameSkeleton([]byte(layoutFile), []byte(changed)); got != test.same {
			t.Errorf("%s: the same is %v, want %v", name, got, test.same)
		}
	}
}

// The documentation names all that a template can use.
func TestTemplateFieldsAreDocumented(t *testing.T) {
	data, err := os.ReadFile("../../../docs/haproxy-template.md")
	if err != nil {
		t.Fatal(err)
	}
	_, page, found := strings.Cut(string(data), "## Template fields")
	page, _, _ = strings.Cut(page, "\n## ")
	if !found {
		t.Fatal("docs/haproxy-template.md has no such section")
	}
	for _, of := range []reflect.Type{
		reflect.TypeFor[view](), reflect.TypeFor[backendView](), reflect.TypeFor[routeView](), reflect.TypeFor[Backend](),
		reflect.TypeFor[Server](), reflect.TypeFor[Node](), reflect.TypeFor[Bind](), reflect.TypeFor[Global](), reflect.TypeFor[Timeouts](),
	} {
		for f := range of.Fields() {
			if f.IsExported() && !f.Anonymous && !strings.Contains(page, "."+f.Name+"`") && !strings.Contains(page, "."+f.Name+" ") {
				t.Errorf("docs/haproxy-template.md does not name .%s of %s", f.Name, of.Name())
			}
		}
	}
}
