package e2e

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// inPlaceApp is an application on an existing server. A deploy cuts its connections, and it responds with 500 until it has warmed up.
type inPlaceApp struct {
	*httptest.Server

	isWarming atomic.Bool
	deploys   atomic.Int64
}

func (a *inPlaceApp) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case a.isWarming.Load():
		w.WriteHeader(http.StatusInternalServerError)
	case r.URL.Path != "/health":
		time.Sleep(300 * time.Millisecond) // so that a drain always finds requests in flight
		fmt.Fprintf(w, "release%d-%s\n", a.deploys.Load(), a.Listener.Addr())
	}
}

func (a *inPlaceApp) deploy(http.ResponseWriter, *http.Request) {
	a.isWarming.Store(true)
	a.CloseClientConnections()
	a.deploys.Add(1)
	time.AfterFunc(2*time.Second, func() { a.isWarming.Store(false) })
}

// TestDeployInPlace runs the manual's script under load, on two servers that two pools share. One pool has sticky sessions.
func TestDeployInPlace(t *testing.T) {
	t.Parallel()
	var servers []string
	deploys := http.NewServeMux()
	for range 2 {
		app := new(inPlaceApp)
		app.Server = httptest.NewServer(app)
		t.Cleanup(app.Close)
		servers = append(servers, app.Listener.Addr().String())
		deploys.HandleFunc("/"+servers[len(servers)-1], app.deploy)
	}
	deployer := httptest.NewServer(deploys)
	defer deployer.Close()

	c := start(t, "--nodes", "3", "--desired", "0")
	c.ok(0, "apply", "-f", c.file("pools.yml", fmt.Sprintf(`pools:
  - {name: shop, members: {addresses: ["%s"]}, backend: {health_path: /health, hosts: [shop.test]}}
  - {name: cart, members: {addresses: ["%[1]s"]}, backend: {health_path: /health, hosts: [cart.test], sticky_cookie: SRV}}
`, strings.Join(servers, `", "`))))
	shop, cart := at(c.Nodes, "http://shop.test/"), at(c.Nodes, "http://cart.test/")
	load := startLoad(t, shop, 20)
	var isOver atomic.Bool
	defer isOver.Store(true)
	for _, n := range cart {
		jar, _ := cookiejar.New(nil)
		client := &http.Client{Jar: jar, Transport: &http.Transport{DialContext: n.dial}, Timeout: 30 * time.Second}
		load.wg.Go(func() {
			defer client.CloseIdleConnections()
			for ; !isOver.Load(); time.Sleep(20 * time.Millisecond) {
				load.request(client, n)
			}
		})
	}
	load.more(60)

	manual, err := os.ReadFile("../../docs/existing-servers.md")
	if err != nil {
		t.Fatal(err)
	}
	script := c.file("rolling-deploy", regexp.MustCompile("#!/bin/sh[^`]+").FindString(string(manual)))
	deploy := c.file("deploy", "exec curl -fsS --noproxy '*' "+deployer.URL+"/$1")
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{script, "sh " + deploy}, servers...)...)
	cmd.Env = []string{"PATH=" + filepath.Dir(program(t, "doproxy")) + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir(),
		"DOPROXY_SERVER=" + c.Nodes[0].GRPC, "DOPROXY_API_TOKEN=" + c.Token}
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "drain_deadline") {
		t.Errorf("%v\n%s", err, out)
	}
	load.more(60)
	isOver.Store(true)
	load.end()
	awaitPool(t, shop, "release1")
}
