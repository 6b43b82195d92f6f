package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// givesUpAfter is long enough to count, and far below a pool's timeout.
const givesUpAfter = 4 * time.Second

// visitors repeat requests until the test ends, and count those that they gave up on.
type visitors struct {
	t         *testing.T
	site      node
	abandoned atomic.Int64
	served    atomic.Int64
}

// repeat calls visit from several clients, each with a pause after its request.
func (v *visitors) repeat(clients int, visit func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	v.t.Cleanup(func() { cancel(); running.Wait() })
	for range clients {
		running.Go(func() {
			for ctx.Err() == nil {
				waiting, giveUp := context.WithTimeout(ctx, givesUpAfter)
				if visit(waiting) == nil {
					v.served.Add(1)
				} else if waiting.Err() != nil {
					v.abandoned.Add(1)
				}
				giveUp()
				time.Sleep(200 * time.Millisecond)
			}
		})
	}
}

// request returns a visit that reads the whole response. body may be nil.
func (v *visitors) request(method, path string, body func(context.Context) io.Reader) func(context.Context) error {
	client := &http.Client{Transport: &http.Transport{DialContext: v.site.dial, DisableKeepAlives: true}}
	return func(ctx context.Context) error {
		req, _ := http.NewRequestWithContext(ctx, method, v.site.HTTP+path, nil)
		if body != nil {
			req.Body, req.ContentLength = io.NopCloser(body(ctx)), 100
		}
		response, err := client.Do(req)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if _, err = io.Copy(io.Discard, response.Body); err == nil && response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return err
	}
}

func (v *visitors) await(counter *atomic.Int64, more int64) {
	v.t.Helper()
	want := counter.Load() + more
	eventually(v.t, "the visitors' requests", func() error {
		if got := counter.Load(); got < want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
}

// newVisitedCluster returns a cluster whose pool web has served /orders.
func newVisitedCluster(t *testing.T) (*cluster, *visitors) {
	c := start(t, "--nodes", "1", "--desired", "2")
	v := &visitors{t: t, site: at(c.Nodes, "http://a.test")[0]}
	v.repeat(4, v.request(http.MethodGet, "/orders", nil))
	v.await(&v.served, 20)
	return c, v
}

func (c *cluster) hangAtOrders(which dosim.Selector) {
	c.t.Helper()
	if err := (dosim.Admin{URL: c.DigitalOcean.URL}).SetBehaviour(c.t.Context(), which, dosim.Behaviour{HangsAt: "/orders"}); err != nil {
		c.t.Fatal(err)
	}
}

// TestHangingApplicationIsAnOutage: its health check passes, and every client gives up before the pool's timeout. A probe hangs too.
//
//test:schedule idle
func TestHangingApplicationIsAnOutage(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "2")
	v := &visitors{t: t, site: at(c.Nodes, "http://a.test")[0]}
	v.repeat(4, v.request(http.MethodGet, "/", nil))
	v.await(&v.served, 20)
	awaitErrors := func(want bool) {
		eventually(t, fmt.Sprint("pool.errors is active: ", want), func() error {
			if out := c.run(0, "status", "-o", "json").stdout; strings.Contains(out, `"pool.errors"`) != want {
				return errors.New(c.run(0, "status").stdout)
			}
			return nil
		})
	}

	if err := (dosim.Admin{URL: c.DigitalOcean.URL}).SetBehaviour(t.Context(), dosim.Selector{}, dosim.Behaviour{HangsAt: "/"}); err != nil {
		t.Fatal(err)
	}
	awaitErrors(true)
	if err := (dosim.Admin{URL: c.DigitalOcean.URL}).SetBehaviour(t.Context(), dosim.Selector{}, dosim.Behaviour{}); err != nil {
		t.Fatal(err)
	}
	awaitErrors(false)
}

// TestHangingReleaseIsRolledBack: it responds to probes, which request /.
//
//test:schedule idle
func TestHangingReleaseIsRolledBack(t *testing.T) {
	t.Parallel()
	c, _ := newVisitedCluster(t)
	c.hangAtOrders(dosim.Selector{UserData: "app:v2"})
	if r := c.run(0, "deploy", "web", c.Registry+"/app:v2"); r.code != 5 {
		t.Errorf("got %+v, want exit code 5", r)
	}
}

// TestShiftToHangingPoolIsRolledBack: the target has never responded, so its requests are compared with the owner's.
//
//test:schedule idle
func TestShiftToHangingPoolIsRolledBack(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	const pool = "min: 1, max: 1, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data: '#!/bin/sh "
	c.hangAtOrders(dosim.Selector{UserData: "green"})
	c.ok(0, "apply", "--yes", "-f", c.file("pools.yml", "pools:\n"+
		"  - {name: blue, "+pool+"blue'}, backend: {port: 8080, hosts: [a.test], split: [{pool: green}]}}\n"+
		"  - {name: green, "+pool+"green'}, backend: {port: 8080, target_only: true}}\n"))
	v := &visitors{t: t, site: at(c.Nodes, "http://a.test")[0]}
	v.repeat(4, v.request(http.MethodGet, "/orders", nil))
	v.await(&v.served, 20)

	if r := c.run(0, "traffic", "blue", "green=100"); !strings.Contains(r.stderr, "the shift was rolled back") {
		t.Errorf("got %+v, want a rollback", r)
	}
}

// TestClientsThatLeaveAreNoFailures: on a site where nothing else happens, and during a deploy.
//
//test:schedule idle
func TestClientsThatLeaveAreNoFailures(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "2")
	v := &visitors{t: t, site: at(c.Nodes, "http://a.test")[0]}
	for range 10 {
		if err := errors.Join(v.request(http.MethodGet, "/", nil)(t.Context()),
			v.request(http.MethodPost, "/upload", func(context.Context) io.Reader { return strings.NewReader(strings.Repeat("x", 100)) })(t.Context()),
		); err != nil {
			t.Fatal(err)
		}
	}

	v.repeat(3, v.request(http.MethodGet, "/slow?ms=30000", nil)) // a long poll
	v.repeat(3, v.request(http.MethodPost, "/upload", stalledBody))
	v.repeat(1, v.crawl)
	v.await(&v.abandoned, 30)
	if r := c.run(0, "deploy", "web", c.Registry+"/app:v2"); r.code != 0 {
		t.Errorf("got %+v, want exit code 0", r)
	}
	if events := c.ok(0, "events"); strings.Contains(events, "pool.errors") {
		t.Errorf("got pool.errors, want none:\n%s", events)
	}
}

func stalledBody(ctx context.Context) io.Reader {
	reader, writer := io.Pipe()
	context.AfterFunc(ctx, func() { writer.CloseWithError(ctx.Err()) })
	return io.MultiReader(strings.NewReader("x"), reader)
}

// crawl sends a request, and leaves immediately.
func (v *visitors) crawl(ctx context.Context) error {
	conn, err := v.site.dial(ctx, "tcp", "")
	if err != nil {
		return err
	}
	fmt.Fprint(conn, "GET /slow?ms=2000&page=1 HTTP/1.1\r\nHost: a.test\r\n\r\n")
	return errors.Join(conn.Close(), net.ErrClosed)
}
