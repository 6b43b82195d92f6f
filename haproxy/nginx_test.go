package haproxy_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

const nginxPage = "../docs/nginx.md"

// nginxConfig is a reverse proxy as applications that stream document it.
const nginxConfig = `daemon off; master_process off; pid nginx.pid;
events {}
http {
	access_log off;
	client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
	map $http_upgrade $connection_upgrade { default upgrade; '' close; }
	server {
		listen %s;
		client_max_body_size 0;
		location / {
			proxy_pass %s;
			proxy_http_version 1.1;
			proxy_buffering off;
			proxy_request_buffering off;
			proxy_set_header Host $http_host;
			proxy_set_header Upgrade $http_upgrade;
			proxy_set_header Connection $connection_upgrade;
			proxy_set_header X-Real-IP $remote_addr;
			proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
			proxy_set_header X-Forwarded-Proto $scheme;
		}
	}
}`

// startNginx returns its address.
func startNginx(t testing.TB, application http.HandlerFunc) string {
	server := httptest.NewServer(application)
	t.Cleanup(server.Close)
	address := freeAddr(t)
	runNginx(t, address, map[string]string{"nginx.conf": fmt.Sprintf(nginxConfig, address, server.URL)})
	return address
}

// runNginx starts nginx in a folder with these files, and waits until it responds at an address.
func runNginx(t testing.TB, address string, files map[string]string) {
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), need.Built(t, "nginx"), "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	eventually(t, "nginx", func() error {
		_, _, _, err := visit{}.send(address)
		return err
	})
}

// nginxCase is one client. Its result is the same through both proxies, unless the manual has the words that explain the difference.
type nginxCase struct {
	name             string
	run              func(c *rawClient, app *streamer) string
	nginx            string
	doproxy, because string
}

// seen returns a client that sends some lines, and reports the status or what the application got in some headers.
func seen(path, lines string, names ...string) func(*rawClient, *streamer) string {
	return func(c *rawClient, _ *streamer) string {
		res, err := http.ReadResponse(c.ask("GET "+path, lines).in, nil)
		if err != nil {
			return "closed"
		}
		defer res.Body.Close()
		var header http.Header
		_ = json.NewDecoder(res.Body).Decode(&header) // a rejection has none
		result := fmt.Sprint(res.StatusCode)
		for _, name := range names {
			result += fmt.Sprintf(" %.60q", header.Values(name))
		}
		return result
	}
}

var nginxCases = []nginxCase{
	{name: "event stream", run: func(c *rawClient, app *streamer) string { return app.eventFlow(c) }, nginx: "forwarded"},
	{name: "long poll", run: func(c *rawClient, _ *streamer) string { return c.ask("GET /poll", "").result() }, nginx: "200 news"},
	{
		name: "paused download", run: func(c *rawClient, _ *streamer) string { return c.pauseDownload(time.Second) },
		nginx: fmt.Sprint("200, ", largeBody, " bytes"),
	},
	{name: "paused upload", run: func(c *rawClient, _ *streamer) string { return c.pauseUpload(time.Second) }, nginx: "200 2"},
	{name: "slow chunked upload", run: func(c *rawClient, _ *streamer) string {
		c.ask("POST /upload", "Transfer-Encoding: chunked\r\n")
		for _, chunk := range []string{"1\r\na\r\n", "2\r\nbc\r\n", "0\r\n\r\n"} {
			time.Sleep(100 * time.Millisecond)
			fmt.Fprint(c, chunk)
		}
		return c.result()
	}, nginx: "200 3"},
	{name: "upload that expects 100", run: func(c *rawClient, _ *streamer) string {
		interim := c.ask("POST /upload", "Content-Length: 2\r\nExpect: 100-continue\r\n").result()
		fmt.Fprint(c, "ab")
		return interim + ", " + c.result()
	}, nginx: "100, 200 2"},
	{name: "client leaves a stream", run: func(c *rawClient, app *streamer) string { return app.leave(c, "/idle") }, nginx: "ended"},
	{name: "client leaves before the response", run: func(c *rawClient, app *streamer) string { return app.leave(c, "/silent") }, nginx: "ended"},
	{name: "half-close", run: func(c *rawClient, _ *streamer) string { return c.halfClose() }, nginx: "aborted"},
	{name: "upgrade", run: func(c *rawClient, _ *streamer) string { return c.upgrade(0) }, nginx: "101 ping"},
	{name: "offer of h2c", run: seen("/x", h2cOffer), nginx: "200"},
	{name: "100 cookies", run: func(c *rawClient, _ *streamer) string { return c.ask("GET /cookies", "").result() }, nginx: "200 "},
	{name: "300 request headers", run: seen("/x", strings.Repeat("X-Many: x\r\n", 300)), nginx: "200"},
	{name: "header of 7 KiB", run: seen("/x", "Cookie: "+strings.Repeat("x", 7<<10)+"\r\n"), nginx: "200"},
	{
		name: "header of 12 KiB", run: seen("/x", "Cookie: "+strings.Repeat("x", 12<<10)+"\r\n"),
		nginx: "400", doproxy: "200", because: "15 KiB together",
	},
	{
		name: "forwarded headers", run: seen("/x", "X-Real-IP: 203.0.113.1\r\nX-Forwarded-Proto: https\r\n",
			"Host", "X-Real-IP", "X-Forwarded-For", "X-Forwarded-Proto"),
		nginx: `200 ["a.test"] ["127.0.1.1"] ["127.0.1.1"] ["http"]`,
	},
	{
		name: "forwarded addresses", run: seen("/x", "X-Forwarded-For: 203.0.113.1, 203.0.113.2\r\nX-Forwarded-For: 203.0.113.3\r\n", "X-Forwarded-For"),
		nginx:   `200 ["203.0.113.1, 203.0.113.2, 203.0.113.3, 127.0.1.1"]`,
		doproxy: `200 ["127.0.1.1"]`, because: "A client's own `X-Forwarded-For`",
	},
	{
		name: "underscore in a name", run: seen("/x", "Api_Key: 1\r\n", "Api_Key"),
		nginx: "200 []", doproxy: `200 ["1"]`, because: "underscores in their names",
	},
	{name: "unencoded query", run: seen("/x?q=café", ""), nginx: "200", doproxy: "400", because: "not percent-encoded"},
}

// TestAgainstNginx runs the same clients through Debian's nginx and through a pool of a new cluster.
//
//test:tier full (nginx)
func TestAgainstNginx(t *testing.T) {
	t.Parallel()
	p, app := newStreamingPool(t)
	p.RequestHeadersFrom = map[string]string{"X-Real-IP": "client_ip"}
	p.run()
	nginx, manual := startNginx(t, app.serve), string(must(os.ReadFile(nginxPage)))
	for _, c := range nginxCases {
		p.equal(c.name+" through nginx", c.run(dialRaw(t, nginx, pairFriend), app), c.nginx)
		p.equal(c.name+" through doproxy", c.run(p.dial(), app), cmp.Or(c.doproxy, c.nginx))
		if c.doproxy != "" && !strings.Contains(manual, c.because) {
			t.Errorf("%s: %s does not say %q", c.name, nginxPage, c.because)
		}
	}
}

// BenchmarkEventDelay reports the median time from the application's write of an event to the client's read, and the time until the
// application notices that a client has left.
func BenchmarkEventDelay(b *testing.B) {
	app, r := newStreamer(), newRig(b)
	direct := httptest.NewServer(http.HandlerFunc(app.serve))
	b.Cleanup(direct.Close)
	r.cfg.AbortsOnClose = true
	r.serveHandler(app.serve, inventory.Backend{Fall: 1000})
	addresses := map[string]string{"direct": direct.Listener.Addr().String(), "nginx": startNginx(b, app.serve), "doproxy": r.front}
	for b.Loop() {
		for name, address := range addresses {
			b.ReportMetric(float64(app.eventDelays(dialRaw(b, address, ""), 201)[100].Microseconds()), name+"-event-µs")
			began := time.Now()
			app.leave(dialRaw(b, address, ""), "/idle")
			b.ReportMetric(float64(time.Since(began).Microseconds()), name+"-leave-µs")
		}
	}
}
