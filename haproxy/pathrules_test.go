package haproxy_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// exchange is a request, and what must be true of it. Each item of want is a status, or "Name: value" of a response header, or
// "> Name: value" of a request header as the application got it, or "body: text". Several lines of a header are joined by "|".
type exchange struct {
	visit
	want []string
}

func (s *scene) expectExchanges(exchanges ...exchange) {
	s.t.Helper()
	for _, e := range exchanges {
		address := s.front
		if e.isTLS {
			address = s.secure
		}
		status, header, body, err := e.send(address)
		var seen http.Header
		_ = json.Unmarshal([]byte(body), &seen)
		for _, want := range e.want {
			name, _, isHeader := strings.Cut(want, ": ")
			got := name + ": " + strings.Join(header.Values(name), "|")
			switch sent, isSent := strings.CutPrefix(name, "> "); {
			case !isHeader:
				got = strconv.Itoa(status)
			case isSent:
				got = name + ": " + strings.Join(seen.Values(sent), "|")
			case name == "body":
				got = "body: " + body
			}
			if got != want {
				s.t.Errorf("%+v: got %q, want %q (error: %v)", e.visit, got, want, err)
			}
		}
	}
}

func expect(v visit, want ...string) exchange { return exchange{v, want} }

// respondAsAsked mirrors a request, with the status and the headers in its query.
func respondAsAsked(w http.ResponseWriter, req *http.Request) {
	query := req.URL.Query()
	maps.Copy(w.Header(), query)
	if status, err := strconv.Atoi(query.Get("status")); err == nil {
		w.WriteHeader(status)
	}
	mirrorRequest(w, req)
}

// poolFromYAML returns a pool with the backend of a pool file, on the scene's host. It fails if apply would warn of it.
func poolFromYAML(t *testing.T, file string) *scenePool {
	t.Helper()
	document, err := config.ParseDocument("pools.yml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	p := newScene(t, "site").pools[0]
	b := document.Pools[0].Backend
	b.Hosts, b.CheckInterval, b.Rise, b.Fall, b.HealthPath = p.Hosts, p.CheckInterval, p.Rise, p.Fall, "/"
	*p.Backend, p.handler = b, respondAsAsked
	if objections := p.objections(); len(objections) > 0 {
		t.Fatal(objections)
	}
	return p
}

func poolWith(t *testing.T, backend string) *scenePool {
	t.Helper()
	return poolFromYAML(t, "name: site\nmembers: {addresses: [10.0.0.1]}\nbackend:"+strings.ReplaceAll(backend, "\t", "  "))
}

func TestHeadersOfRules(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		request_headers_from: {X-Real-IP: client_ip, X-Scheme: scheme, X-Host: host, X-Port: port}
		response_headers: {X-Frame-Options: DENY}
		routes: [{path: /old, replace_prefix: /assets}]
		rules:
			- {path: /assets, response_headers: {Cache-Control: immutable}, success_only: true}
			- {path: /embed, response_headers: {X-Frame-Options: ""}, request_headers: {X-Embedded: "50% 'of' #1 \"a\" \\"}}
			- {path: /embed/all, exact: true, response_headers: {X-Frame-Options: SAMEORIGIN}}
			- {match: {methods: [POST, PUT]}, add_response_headers: {Link: ours}, default_response_headers: {Version: "2"}}`)
	p.ingress.TrustedProxies = onlyAddress(pairCDN)
	p.run()
	const forged = "X-Real-IP: 203.0.113.1\r\nX-Forwarded-For: 203.0.113.1\r\nX-Forwarded-Proto: https\r\n"
	_, port, _ := strings.Cut(p.secure, ":")
	p.expectExchanges(
		expect(visit{from: pairFriend, lines: forged}, "> X-Real-IP: "+pairFriend, "> X-Scheme: http", "> X-Forwarded-For: "+pairFriend),
		expect(visit{from: pairCDN, lines: forged}, "> X-Real-IP: 203.0.113.1", "> X-Scheme: https", "> X-Forwarded-For: 203.0.113.1, "+pairCDN),
		expect(visit{host: "A.test:8443", isTLS: true}, "> X-Scheme: https", "> X-Host: a.test", "> X-Port: "+port),
		expect(visit{path: "/assets/a.css?Cache-Control=private"}, "Cache-Control: immutable", "X-Frame-Options: DENY"),
		expect(visit{path: "/assets/a.css?status=304"}, "Cache-Control: immutable"),
		expect(visit{path: "/assets/a.css?status=404"}, "404", "Cache-Control: "),
		expect(visit{path: "/assetsx"}, "Cache-Control: "),
		expect(visit{path: "/old/a.css"}, "> Uri: /assets/a.css", "Cache-Control: "),
		expect(visit{path: "//embed/x"}, "X-Frame-Options: ", `> X-Embedded: 50% 'of' #1 "a" \`),
		expect(visit{path: "/embed/all"}, "X-Frame-Options: SAMEORIGIN"),
		expect(visit{path: "/embed/all/x"}, "X-Frame-Options: "),
		expect(visit{method: "PUT", path: "/x?Link=theirs&Version=1"}, "Link: theirs|ours", "Version: 1"),
		expect(visit{method: "POST"}, "Link: ours", "Version: 2"),
		expect(visit{}, "Link: ", "Version: ", "> X-Embedded: "),
	)
}

func TestFixedResponses(t *testing.T) {
	t.Parallel()
	const body = "{\"a\": \"${HOME} %[src] # 'é'\"}\n\\n"
	p := poolWith(t, fmt.Sprintf(`
		access: [{path: /private, allow: [%s]}]
		rules:
			- {path: /private, respond: {body: secret}}
			- {path: /json, respond: {body: %q, content_type: "application/json; charset=utf-8"}, response_headers: {X-Fixed: "1"}}
			- {path: /json/gone, respond: {status: 410}}
			- {path: /large, respond: {body: %s}}`, pairFriend, body, strings.Repeat("é", 2048)))
	p.run()
	p.expectExchanges(
		expect(visit{path: "/json"}, "200", "body: "+body, "Content-Type: application/json; charset=utf-8", "X-Fixed: 1"),
		expect(visit{path: "/json/gone"}, "410", "body: "),
		expect(visit{path: "/large"}, "body: "+strings.Repeat("é", 2048), "Content-Type: text/plain; charset=utf-8"),
		expect(visit{path: "/private"}, "403"),
		expect(visit{path: "/private", from: pairFriend}, "body: secret"),
	)
}

// TestLimitsOfRules: no spelling of a path escapes a limit or a denial, and no rejected request reaches the backend, where it would count
// toward autoscaling.
func TestLimitsOfRules(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		max_body_mib: 2
		rate_limit: {requests: 1000, period: 1h}
		routes: [{path: /app, strip_prefix: true}]
		rules:
			- {path: /login, rate_limit: {requests: 2, period: 1h, exempt: [`+pairFriend+`]}}
			- {path: /internal, deny: true}
			- {path: /metrics, exact: true, deny: true}
			- {match: {headers_contain: {User-Agent: badbot}}, deny: true}
			- {path: /avatar, max_body_mib: 1}
			- {path: /video, max_body_mib: 3}`)
	p.run()
	upload := func(path string, mib int) visit {
		return visit{path: path, lines: fmt.Sprintf("Content-Length: %d\r\nExpect: 100-continue\r\n", mib<<20)}
	}
	p.expectExchanges(
		expect(visit{path: "/login"}, "200"), expect(visit{path: "/login"}, "200"),
		expect(visit{path: "/login", from: p.stranger()}, "200"), expect(visit{path: "/logins"}, "200"),
		expect(visit{path: "/metrics/public"}, "200"), expect(upload("/video", 3), "200"), expect(upload("/avatar", 1), "200"),
	)
	for range 3 {
		p.expectExchanges(expect(visit{path: "/login", from: pairFriend}, "200"))
	}

	before := p.backendSessions()
	for _, spelling := range []string{"/%s", "//%s/", "/x/../%s", "/%s;x", "/app/%s"} {
		at := func(name string) string { return fmt.Sprintf(spelling, strings.ToUpper(name[:1])+name[1:]) }
		p.expectExchanges(
			expect(visit{path: at("login")}, "429", "Retry-After: 3600"), expect(upload(at("avatar"), 2), "413"),
			expect(visit{path: at("internal")}, "403"), expect(visit{path: at("metrics")}, "403"),
		)
	}
	p.expectExchanges(
		expect(visit{lines: "User-Agent: Mozilla/5.0 (compatible, BadBot/1.0)\r\n"}, "403"),
		expect(upload("/video", 4), "413"), expect(upload("/x", 3), "413"),
	)
	p.equal("the backend's sessions after the rejections", p.backendSessions(), before)
}

// backendSessions returns how many requests have reached the pool's backend.
func (p *scenePool) backendSessions() string {
	const totalSessions = 7 // the column stot
	_, row, _ := strings.Cut(p.command("show stat")[0], "\n"+p.pool.Name+",BACKEND,")
	return strings.Split(row, ",")[totalSessions-2]
}

func TestCORS(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		access: [{path: /api/private, basic_auth: {alice: "$2y$05$Ck1fFbLsVjcBVnKpTnqAAuVH0mVvmXbNYf0mXc8jAm0YRgPqP2n1a"}}]
		rules:
			- path: /api
				cors:
					allow_origins: ["https://app.test:443", "https://*.b.test"]
					allow_methods: [PUT, DELETE]
					allow_headers: ["*"]
					expose_headers: [ETag]
					allow_credentials: true
					max_age: 1h
			- {path: /api/public, cors: {allow_origins: ["*"], allow_methods: ["*"]}}`)
	p.run()
	const allow = "Access-Control-Allow-"
	from := func(origin, path string) visit { return visit{path: path, lines: "Origin: " + origin + "\r\n"} }
	preflight := func(origin, path string) visit {
		v := from(origin, path)
		v.method, v.lines = http.MethodOptions, v.lines+"Access-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: x-a, x-b\r\n"
		return v
	}
	p.expectExchanges(
		expect(from("https://app.test", "/api?Vary=Cookie"), "200", allow+"Origin: https://app.test", allow+"Credentials: true",
			"Access-Control-Expose-Headers: ETag", "Vary: Cookie|Origin", allow+"Methods: "),
		expect(from("https://x.y.b.test", "/api?Vary=Origin"), allow+"Origin: https://x.y.b.test", "Vary: Origin"),
		expect(visit{path: "/api"}, allow+"Origin: ", "Vary: Origin"),
		expect(from("https://app.test", "/x"), allow+"Origin: ", "Vary: "),
		expect(preflight("https://app.test", "/api/private"), "204", allow+"Origin: https://app.test", allow+"Methods: PUT, DELETE",
			allow+"Headers: x-a, x-b", "Access-Control-Max-Age: 3600"),
		expect(from("https://app.test", "/api/private"), "401", allow+"Origin: https://app.test"),
		expect(visit{method: http.MethodOptions, path: "/api", lines: "Origin: https://app.test\r\n"}, "200"),
		expect(preflight("https://any.test", "/api/public"), allow+"Origin: *", allow+"Methods: PUT", allow+"Credentials: ",
			"Access-Control-Max-Age: 5"),
	)
	for _, origin := range []string{"http://app.test", "https://app.test.evil.test", "https://appxtest", "https://b.test", "https://xb.test", "null"} {
		p.expectExchanges(
			expect(from(origin, "/api?"+allow+"Origin=*"), "200", allow+"Origin: ", allow+"Credentials: "),
			expect(preflight(origin, "/api"), "204", allow+"Origin: ", allow+"Methods: "),
		)
	}
}

// TestCORSOfRejections: a page can read why its request was rejected, because its preflight passes limits and denials, and uses up none.
func TestCORSOfRejections(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		rate_limit: {requests: 3, period: 1h}
		rules:
			- {cors: {allow_origins: ["https://app.test"]}}
			- {path: /login, rate_limit: {requests: 1, period: 1h}}
			- {path: /internal, deny: true}`)
	p.run()
	const origin, allowed = "Origin: https://app.test\r\n", "Access-Control-Allow-Origin: https://app.test"
	p.expectExchanges(
		expect(visit{path: "/login", method: http.MethodOptions, lines: origin + "Access-Control-Request-Method: GET\r\n"}, "204"),
		expect(visit{path: "/login", lines: origin}, "200", allowed),
		expect(visit{path: "/login", lines: origin}, "429", allowed),
		expect(visit{path: "/internal", lines: origin}, "403", allowed),
		expect(visit{path: "/x", lines: origin}, "429", allowed),
		expect(visit{path: "/x", method: http.MethodOptions, lines: origin + "Access-Control-Request-Method: GET\r\n"}, "204"),
		expect(visit{path: "/internal", method: http.MethodOptions, lines: origin + "Access-Control-Request-Method: GET\r\n"}, "204"),
	)
}

func TestExactRewrite(t *testing.T) {
	t.Parallel()
	p := poolWith(t, `
		routes: [{path: /, exact: true, replace_prefix: /index.html}, {path: /dav, exact: true, replace_prefix: /remote.php/dav/}]`)
	p.run()
	p.expectExchanges(expect(visit{path: "/?q"}, "> Uri: /index.html?q"), expect(visit{path: "/dav"}, "> Uri: /remote.php/dav/"))
}

const aliceLogin = "Authorization: Basic YWxpY2U6c2VjcmV0\r\n" // alice:secret

// applications has what the documented nginx file of each one does.
var applications = map[string][]exchange{
	"immich": {expect(visit{from: pairFriend}, "> X-Real-IP: "+pairFriend)},
	"mastodon": {
		expect(visit{path: "/packs/a.js"}, "Cache-Control: public, max-age=2419200, must-revalidate"),
		expect(visit{path: "/system/a.png?status=404"}, "Cache-Control: ", "Strict-Transport-Security: max-age=63072000; includeSubDomains"),
		expect(visit{lines: "Proxy: http://proxy.test\r\n"}, "> Proxy: "),
	},
	"synapse": {
		expect(visit{path: "/.well-known/matrix/server"}, `body: {"m.server": "matrix.example.com:443"}`, "Content-Type: application/json"),
		expect(visit{path: "/.well-known/matrix/client"}, "Access-Control-Allow-Origin: *"),
		expect(visit{path: "/_matrix/client/versions"}, "200"), expect(visit{path: "/_synapse/admin/v1/users"}, "404"),
		expect(visit{path: "/_matrix/x", from: pairFriend, lines: "X-Forwarded-For: 203.0.113.1\r\n"}, "> X-Forwarded-For: "+pairFriend),
	},
	"nextcloud": {expect(visit{isTLS: true}, "> X-Forwarded-Scheme: https")},
	"jellyfin": {
		expect(visit{}, "> X-Forwarded-Protocol: http", "> X-Forwarded-Host: a.test", "X-Content-Type-Options: nosniff"),
		expect(visit{path: "/x?status=500"}, "X-Content-Type-Options: "),
	},
	"registry": {
		expect(visit{path: "/v2/"}, "401", "Docker-Distribution-Api-Version: registry/2.0"),
		expect(visit{path: "/v2/", lines: aliceLogin}, "200"), expect(visit{path: "/debug"}, "404"),
		expect(visit{path: "/v2/", lines: aliceLogin + "User-Agent: docker/1.4.1\r\n"}, "404"),
	},
}

// TestApplicationsFromNginx runs the pool files of six applications. Three are the examples of the manual.
func TestApplicationsFromNginx(t *testing.T) {
	t.Parallel()
	files := map[string]string{}
	for _, block := range regexp.MustCompile("(?s)```yaml\n(pools:\n  - name: (\\w+).*?)```").FindAllStringSubmatch(string(must(os.ReadFile(nginxPage))), -1) {
		files[block[2]] = block[1]
	}
	for name, exchanges := range applications {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file, isInManual := files[name]
			if !isInManual {
				file = string(must(os.ReadFile(path.Join("testdata/applications", name+".yml"))))
			}
			p := poolFromYAML(t, file)
			p.run()
			p.expectExchanges(exchanges...)
		})
	}
}

func TestStreamedBodyLimitOfRule(t *testing.T) {
	t.Parallel()
	p, _ := newStreamingPool(t)
	p.Rules = []inventory.Rule{{Match: &inventory.RequestMatch{Query: map[string]string{"small": ""}}, MaxBodyMiB: 1}}
	p.run()
	const size = 1<<20 + 1
	for path, want := range map[string]string{"/upload": fmt.Sprint("200 ", size), "/upload?small": "413"} {
		c := p.dial().ask("POST "+path, "Transfer-Encoding: chunked\r\n")
		fmt.Fprintf(c, "%x\r\n%s\r\n0\r\n\r\n", size, make([]byte, size))
		p.equal(path, c.result(), want)
	}
}
