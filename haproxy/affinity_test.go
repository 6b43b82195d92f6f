package haproxy_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// newAffinityRig serves a pool with generation_affinity. The server of generation 2 boots. A path chooses the response's headers.
func newAffinityRig(t *testing.T) *rig {
	headers := map[string]http.Header{
		"/":         {"Content-Type": {"text/html"}, "Cache-Control": {"max-age=0, private, must-revalidate"}},
		"/plain":    {"Content-Type": {"text/html; charset=utf-8"}},
		"/shared":   {"Content-Type": {"text/html"}, "Cache-Control": {"s-maxage=3600, stale-while-revalidate"}},
		"/lifetime": {"Content-Type": {"text/html"}, "Cache-Control": {"must-revalidate, max-age=60"}},
		"/expires":  {"Content-Type": {"text/html"}, "Expires": {"Thu, 01 Jan 2099 00:00:00 GMT"}},
		"/app.css":  {"Content-Type": {"text/css"}},
	}
	r := newRig(t)
	b := &r.cfg.Backends[0]
	b.HasAffinity = true
	b.Servers = nil
	for i, name := range []string{"old", "new"} {
		s := newHandlerApp(t, name, false, false, func(w http.ResponseWriter, req *http.Request) {
			maps.Copy(w.Header(), headers[req.URL.Path])
			fmt.Fprint(w, name)
		}).server(uint16(100 - 100*i))
		s.Name, s.ServerID, s.Generation, s.ImageDigest = fmt.Sprint("www-", i+1), uint32(i+1), int64(i+1), name
		b.Servers = append(b.Servers, s)
	}
	r.start()
	r.apply()
	return r
}

// browse returns the response's body, and whether it sets a cookie.
func (r *rig) browse(c *http.Client, path string) (body string, setsCookie bool) {
	r.t.Helper()
	response, err := c.Get("http://" + r.front + path)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body))), len(response.Cookies()) > 0
}

func TestAffinitySetsCookieOnlyOnPrivateResponsesDuringDeploy(t *testing.T) {
	t.Parallel()
	r, client := newAffinityRig(t), newClient(false)
	want := map[string]bool{"/": true, "/plain": true, "/shared": false, "/lifetime": false, "/expires": false, "/app.css": false}
	for path, wantCookie := range want {
		if _, got := r.browse(client, path); got != wantCookie {
			t.Errorf("during a deploy, %s sets a cookie: got %t, want %t", path, got, wantCookie)
		}
	}

	r.cfg.Backends[0].Servers[1].ImageDigest = "old" // as after a change of secrets
	r.apply()
	if _, setsCookie := r.browse(client, "/"); setsCookie {
		t.Error("a pool with one image sets a cookie")
	}
	if got := r.sync.Status().Reloads; got != 0 {
		t.Errorf("got %d reloads, want 0", got)
	}
}

// TestAssetsComeFromTheReleaseOfTheirPage changes the servers between each page and its stylesheet.
func TestAssetsComeFromTheReleaseOfTheirPage(t *testing.T) {
	t.Parallel()
	r, transport := newAffinityRig(t), newClient(false).Transport
	servers := r.cfg.Backends[0].Servers
	browsers := make([]*http.Client, 40)
	for i := range browsers {
		browsers[i] = &http.Client{Transport: transport, Jar: must(cookiejar.New(nil))}
	}

	for _, step := range []struct {
		wantPages string
		change    func()
	}{
		{"old", func() { servers[1].Weight = 100 }},
		{"new old", func() { servers[0].Weight, servers[0].IsDraining = 0, true }},
		{"new", func() {}},
	} {
		var pages []string
		for _, browser := range browsers {
			page, _ := r.browse(browser, "/")
			pages = append(pages, page)
		}
		if got := strings.Join(slices.Compact(slices.Sorted(slices.Values(pages))), " "); got != step.wantPages {
			t.Fatalf("got pages from %q, want %q", got, step.wantPages)
		}

		step.change()
		r.apply()
		for i, browser := range browsers {
			if got, _ := r.browse(browser, "/app.css"); got != pages[i] {
				t.Fatalf("got a stylesheet from %s, want it from %s", got, pages[i])
			}
		}
	}
}

// TestAffinityKeepsOwnResponseRules: its rules end early outside a deploy, which must not skip those of an operator.
func TestAffinityKeepsOwnResponseRules(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.options.Template = func() (*template.Template, error) {
		return haproxy.ParseTemplate(`{{ define "frontend" }}    http-response add-header X-Own frontend{{ end }}` +
			`{{ define "backend" }}    http-response add-header X-Own backend{{ end }}`)
	}
	r.serveHandler(func(http.ResponseWriter, *http.Request) {}, inventory.Backend{GenerationAffinity: new(true)})

	_, header, _, err := visit{path: "/"}.send(r.front)
	if got, want := header["X-Own"], []string{"backend", "frontend"}; !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}
