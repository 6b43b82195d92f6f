package haproxy_test

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// tabRig serves a pool whose server of generation 2 has all requests, while that of generation 1 drains. Only "/" succeeds.
type tabRig struct {
	*rig
	failures int64 // that clients have got
}

func newTabRig(t *testing.T, configure func(*haproxy.Backend)) *tabRig {
	r := &tabRig{rig: newRig(t)}
	r.options.StatsInterval, r.cfg.Counted, r.cfg.Canaries = 50*time.Millisecond, []string{"web"}, []string{"web"}
	b := &r.cfg.Backends[0]
	b.Servers, b.HealthCheckPath = nil, "/"
	configure(b)
	for i, name := range []string{"old", "new"} {
		s := newHandlerApp(t, name, false, false, func(w http.ResponseWriter, req *http.Request) {
			if req.URL.Path != "/" {
				w.WriteHeader(http.StatusInternalServerError)
				return
			}
			fmt.Fprint(w, "<html>")
		}).server(uint16(100 * i))
		s.Name, s.ServerID, s.Generation, s.ImageDigest = fmt.Sprint("www-", i+1), uint32(i+1), int64(i+1), name
		b.Servers = append(b.Servers, s)
	}
	r.start()
	r.apply()
	r.awaitCheck("www-2", "L7OK")
	r.eventually("a page", func() error { _, err := r.get("/"); return err })
	return r
}

func withAffinity(b *haproxy.Backend) { b.HasAffinity = true }

func newTab() *http.Client {
	return &http.Client{Transport: newClient(true).Transport, Jar: must(cookiejar.New(nil))}
}

// fetch sends a browser's request. An action is a POST that fails.
func (r *tabRig) fetch(tab *http.Client, path, mode, site string) {
	r.t.Helper()
	method := http.MethodPost
	if path == "/" {
		method = http.MethodGet
	}
	request := must(http.NewRequest(method, "http://"+r.front+path, nil))
	request.Header = http.Header{"Sec-Fetch-Mode": {mode}, "Sec-Fetch-Site": {site}}
	response := must(tab.Do(request)) //nolint:bodyclose // It is closed below, which the linter misses behind must.
	response.Body.Close()
	if response.StatusCode == http.StatusInternalServerError {
		r.failures++
	}
}

func (r *tabRig) act(tab *http.Client)    { r.fetch(tab, "/action", "cors", "same-origin") }
func (r *tabRig) reopen(tab *http.Client) { r.fetch(tab, "/", "navigate", "same-origin") }

// expectJudged waits until the statistics have all failures, and checks how many count against the new generation.
func (r *tabRig) expectJudged(want int64) {
	r.t.Helper()
	r.eventually("the failures", func() error {
		if traffic := r.sync.Sample().Traffic; traffic == nil || traffic.Apps["web"].ServerErrors != r.failures {
			return fmt.Errorf("got %+v, want %d errors", traffic, r.failures)
		}
		return nil
	})
	r.nextSample()
	r.nextSample()
	if got := r.sync.Sample().Pools["web"].Generations[2].ServerErrors; got != want {
		r.t.Errorf("%d of %d failures count against the new generation, want %d", got, r.failures, want)
	}
}

func TestFailuresOfStaleTabsAreNoEvidence(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*haproxy.Backend){
		"generation_affinity": withAffinity,
		"generation_cookie":   func(b *haproxy.Backend) { b.Options.GenerationCookie = "GEN" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTabRig(t, configure)
			useTabs := func(mode string) {
				for range 5 {
					tab := newTab()
					r.fetch(tab, "/action", mode, "same-origin")
					r.reopen(tab)
				}
			}

			useTabs("cors")
			r.expectJudged(0)

			r.cfg.Backends[0].Servers = r.cfg.Backends[0].Servers[1:]
			r.apply()
			useTabs("cors")
			useTabs("navigate")
			r.expectJudged(0)
		})
	}
}

func TestOtherFailuresOfBrowsersAreEvidence(t *testing.T) {
	t.Parallel()
	const (
		tabs           = 8
		firstAllowance = 5
	)
	for name, test := range map[string]struct {
		use  func(r *tabRig, tab *http.Client)
		want int64
	}{
		"a pool without pages":    {func(r *tabRig, tab *http.Client) { r.act(tab) }, tabs - firstAllowance},
		"a page of this release":  {func(r *tabRig, tab *http.Client) { r.reopen(tab); r.reopen(tab); r.act(tab) }, tabs},
		"a failure after reload":  {func(r *tabRig, tab *http.Client) { r.act(tab); r.reopen(tab); r.act(tab) }, tabs},
		"clients without cookies": {func(r *tabRig, tab *http.Client) { tab.Jar = nil; r.reopen(tab); r.act(tab) }, tabs - firstAllowance},
		"another site's script": {func(r *tabRig, tab *http.Client) {
			r.reopen(tab)
			r.reopen(tab)
			r.fetch(newTab(), "/action", "cors", "cross-site")
		}, tabs},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTabRig(t, withAffinity)
			for range tabs {
				test.use(r, newTab())
			}
			r.expectJudged(test.want)
		})
	}
}

func TestBrowsersGetNoCookieWithoutDeploy(t *testing.T) {
	t.Parallel()
	r := newAffinityRig(t)
	r.cfg.Backends[0].Servers[1].ImageDigest = "old"
	r.apply()

	_, header, _, err := visit{path: "/", lines: "Sec-Fetch-Mode: navigate\r\n"}.send(r.front)
	if got := header["Set-Cookie"]; err != nil || len(got) > 0 {
		t.Errorf("got the cookies %q (%v), want none", got, err)
	}
}
