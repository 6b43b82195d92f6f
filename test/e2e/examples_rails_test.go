package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/websocket"
)

// TestExampleRails takes the example through a deploy with new assets, a crash on boot, a rollback and a scale-in. No request of a browser
// may fail, orders must be shipped throughout, and each must be in the log service twice: when it is placed, and when it is shipped.
//
//test:tier release
//test:part examples
func TestExampleRails(t *testing.T) {
	e := railsExample{newExample(t, "rails")}
	e.startDatabases()
	logs := startLogService(e.example)
	e.write("secrets.env", "SECRET_KEY_BASE=not-for-production\nREDIS_URL=redis://db.example.com\nLOG_TOKEN="+logToken+"\n"+e.addDatabaseUser("shop"))
	e.pushVersion("v1", nil)
	e.wantIn(e.launch(e.poolFile("../logs/", "")), "running the setup script")
	stopOrders, stopBrowsers := e.placeOrders(), e.browse()
	defer stopOrders()
	defer stopBrowsers()
	e.wantRelease("v1")

	t.Log("a deploy with new assets and an open WebSocket")
	cable := e.openCable()
	out := e.must("deploy", "web", e.pushVersion("v2", map[string]string{
		"app/public/assets/application-": "", "app/public/assets/application-00000002.css": "h1 { color: teal; }",
		"app/public/assets/.manifest.json": `{"application.css": "application-00000002.css"}`,
	}))
	e.wantRelease("v2")
	e.wantIn(e.get("/"), "application-00000002.css")
	if _, err := io.Copy(io.Discard, cable); strings.Contains(fmt.Sprint(err), "timeout") {
		t.Errorf("the WebSocket is still open after:\n%s", out)
	}
	if events := e.must("events"); strings.Contains(events, "drain deadline") {
		t.Errorf("a drain lasted until its deadline:\n%s", events)
	}

	t.Log("a rollback")
	e.must("rollback", "web")
	e.wantRelease("v1")

	t.Log("a crash on boot")
	const crash = "uninitialized constant Order::Billable"
	broken := e.pushVersion("broken", map[string]string{"app/app/models/order.rb": "class Order < ActiveRecord::Base\n  include Billable\nend\n"})
	if out, _, err := e.until("", 0, "deploy", "web", broken); err == nil || !strings.Contains(out, crash) {
		t.Errorf("got %v, want the deploy to fail with %q", err, crash)
	}
	e.wantRelease("v1")

	t.Log("a scale-in")
	e.must("apply", "-f", e.poolFile("../logs/", "", "min: 2", "min: 1\n    desired: 1"))
	e.wantRelease("v1")
	e.wantIn(e.must("rollout", "history", "web", "-o", "table"), crash)

	t.Logf("browsers loaded %d pages", stopBrowsers())
	orders := stopOrders()
	e.awaitSQL("SELECT count(*) FROM orders WHERE shipments = 1 AND shipped_by <> 'broken'", strconv.Itoa(orders))
	e.checkNoPause()
	logs.await(crash)
	for id := 1; id <= orders; id++ {
		logs.await(fmt.Sprintf("placed order %d\n", id))
		logs.await(fmt.Sprintf("shipped order %d\n", id))
	}
	t.Logf("%d orders were shipped and logged", orders)
	e.must("status")
}

type railsExample struct{ *example }

// wantRelease checks the version that serves pages, and the one that ships the next three orders.
func (e railsExample) wantRelease(version string) {
	e.t.Helper()
	for range 10 {
		e.wantIn(e.get("/"), "<h1>shop "+version+"</h1>")
	}
	last := e.sql("SELECT coalesce(max(id), 0) FROM orders")
	eventually(e.t, version+" ships orders", func() error {
		latest := "SELECT string_agg(shipped_by, ' ') FROM (SELECT shipped_by FROM orders WHERE shipments > 0 AND id > " + last +
			" ORDER BY id DESC LIMIT 3) AS latest"
		if got, want := e.sql(latest), strings.Repeat(" "+version, 3)[1:]; got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// checkNoPause fails if many orders were ever waiting together, which is what a time without a worker leaves behind.
func (e railsExample) checkNoPause() {
	const most = 3
	waiting := e.sql("SELECT max((SELECT count(*) FROM orders b WHERE b.created_at BETWEEN a.created_at AND a.shipped_at)) FROM orders a")
	e.t.Logf("the longest wait of a job was %s", e.sql("SELECT max(shipped_at - created_at) FROM orders"))
	if got, err := strconv.Atoi(waiting); err != nil || got > most {
		e.t.Errorf("got up to %s orders waiting, want at most %d", waiting, most)
	}
}

var stylesheet = regexp.MustCompile(`/assets/[^"]+\.css`)

// browse has four browsers with cookies load the page and then its stylesheet. The function that it returns stops them, and counts the pages.
func (e railsExample) browse() func() int64 {
	ctx, cancel := context.WithTimeout(e.t.Context(), time.Hour)
	var wg sync.WaitGroup
	var pages atomic.Int64
	for range 4 {
		browser := *e.client
		browser.Jar, _ = cookiejar.New(nil) // it has no error to return
		wg.Go(func() {
			for ; ctx.Err() == nil; pages.Add(1) {
				page := e.load(&browser, "/")
				time.Sleep(500 * time.Millisecond)
				e.load(&browser, stylesheet.FindString(page))
				time.Sleep(500 * time.Millisecond)
			}
		})
	}
	return func() int64 {
		cancel()
		wg.Wait()
		return pages.Load()
	}
}

// load is get for any goroutine.
func (e railsExample) load(browser *http.Client, path string) string {
	response, err := browser.Get("https://" + site + path)
	if err != nil {
		e.t.Errorf("%s: GET %s: %v", time.Now().Format(time.TimeOnly), path, err)
		return ""
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		e.t.Errorf("%s: GET %s: got %s (%v), want 200", time.Now().Format(time.TimeOnly), path, response.Status, err)
	}
	return string(body)
}

// openCable returns an Action Cable connection on which a shipment has arrived.
func (e railsExample) openCable() *websocket.Conn {
	transport := e.client.Transport.(*http.Transport)
	conn, err := transport.DialContext(e.t.Context(), "tcp", site+":443")
	e.check(err)
	e.t.Cleanup(func() { _ = conn.Close() })
	e.check(conn.SetDeadline(time.Now().Add(20 * time.Minute)))
	config, err := websocket.NewConfig("wss://"+site+"/cable", "https://"+site)
	e.check(err)
	secure := &tls.Config{RootCAs: transport.TLSClientConfig.RootCAs, ServerName: site, MinVersion: tls.VersionTLS12}
	cable, err := websocket.NewClient(config, tls.Client(conn, secure))
	e.check(err)

	e.check(websocket.Message.Send(cable, `{"command": "subscribe", "identifier": "{\"channel\": \"ShipmentsChannel\"}"}`))
	for message := ""; !strings.Contains(message, `"order"`); {
		e.check(websocket.Message.Receive(cable, &message))
	}
	return cable
}
