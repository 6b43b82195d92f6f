package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// editWeb applies pool web with more keys at the top level, and in its backend.
func (c *cluster) editWeb(keys, backendKeys string) {
	c.t.Helper()
	spec := c.ok(0, "pools", "get", "web", "-o", "yaml")
	spec = regexp.MustCompile(`(?m)^( *)backend:\n( *)`).ReplaceAllString(spec, "${1}"+keys+"\n${0}"+backendKeys+"\n${2}")
	file := filepath.Join(c.dir, "web.yml")
	if err := os.WriteFile(file, []byte(spec), 0o600); err != nil {
		c.t.Fatal(err)
	}
	c.ok(0, "apply", "-f", file)
}

// TestReadmeDeploys runs the README's deploy, rejected deploy and undo, and checks what its comments promise.
//
//test:tier core
//test:schedule idle
func TestReadmeDeploys(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../README.md")
	block := regexp.MustCompile("bin/doproxy deploy web [^`]*").Find(text)
	if block == nil {
		t.Fatalf("README.md has no deploy in its demo: %v", err)
	}
	c := start(t, "--nodes", "1", "--desired", "2")
	c.editWeb("rollout: {min_healthy_time: 3s}", "")
	local := strings.NewReplacer("bin/doproxy", program(t, "doproxy"), "http://127.64.255.1:8080", c.Nodes[0].HTTP)
	for line := range strings.Lines(string(block)) {
		r := c.exec(t.Context(), "sh", "-c", local.Replace(`eval "$(bin/doproxy dev env --state-dir `+c.dir+`)"; `+line))
		t.Logf("$ %s%s%s", line, r.stdout, r.stderr)
		_, want, _ := strings.Cut(line, "# ")
		code := 0
		if strings.HasPrefix(want, "rolled back") {
			want, code = "relation users does not exist", 5
		}
		if r.code != code || !strings.Contains(r.stdout+r.stderr, want) {
			t.Fatalf("exit code %d, want %d and %q", r.code, code, want)
		}
		if got := r.stdout + r.stderr; strings.Contains(strings.ToLower(got), "warning") {
			t.Errorf("got:\n%s\nwant no warning", got)
		}
	}
}

// TestReleaseBehindForceSSL: an application redirects its health checks to HTTPS, so they also pass for a release that fails every request.
func TestReleaseBehindForceSSL(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	c.editWeb("", "request_headers: {X-Forwarded-Proto: https}")
	admin := dosim.Admin{URL: c.DigitalOcean.URL}
	if err := errors.Join(admin.SetBehaviour(t.Context(), dosim.Selector{}, dosim.Behaviour{ForceSSL: true}),
		admin.SetBehaviour(t.Context(), dosim.Selector{UserData: "app:v2"}, dosim.Behaviour{ForceSSL: true, ErrorRate: 1})); err != nil {
		t.Fatal(err)
	}
	if r := c.run(0, "deploy", "web", c.Registry+"/app:v2"); r.code != 5 || !strings.Contains(r.stderr, "status 500") {
		t.Fatalf("deploy: %+v", r)
	}
	eventually(t, "only the old droplet responds", func() error {
		if seen, err := answers(c.Nodes[0], 20); err != nil || seen["web-0"] != 20 {
			return fmt.Errorf("%v, %v", seen, err)
		}
		return nil
	})
	awaitWarning := func(want bool) {
		eventually(t, fmt.Sprint("the warning is shown: ", want), func() error {
			if out := c.run(0, "status").stdout; strings.Contains(out, "only gets redirects") != want {
				return errors.New(out)
			}
			return nil
		})
	}
	awaitWarning(true)
	c.editWeb("", "health_status: 300-399")
	awaitWarning(false)
}

// BenchmarkBadRelease measures what a release that fails every request costs the clients of two droplets, with the default rollout.
func BenchmarkBadRelease(b *testing.B) {
	for _, rate := range []float64{0, 0.2, 10, 1000} {
		b.Run(fmt.Sprint(rate), func(b *testing.B) {
			c := start(b, "--desired", "2")
			l := &load{t: b}
			client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100, MaxConnsPerHost: 100}, Timeout: patience}
			defer client.CloseIdleConnections()
			done := make(chan struct{})
			stop := sync.OnceFunc(func() { close(done); l.wg.Wait() })
			defer stop()
			l.wg.Go(func() {
				for next := time.Now(); rate > 0; next = next.Add(time.Duration(float64(time.Second) / rate)) {
					select {
					case <-done:
						return
					case <-time.After(time.Until(next)):
						l.wg.Go(func() { l.request(client, c.Nodes[0]) })
					}
				}
			})
			began := time.Now()
			r := c.run(0, "deploy", "web", c.Registry+"/app:broken")
			b.ReportMetric(time.Since(began).Seconds(), "s-until-rollback")
			if b.Log(r.stderr[max(0, strings.Index(r.stderr, "doproxy:")):]); r.code != 5 {
				b.Fatalf("deploy: %+v", r)
			}
			c.run(0, "rollout", "status", "web", "--watch")
			stop()
			b.ReportMetric(float64(l.failed.Load()), "failed")
		})
	}
}
