package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// createContainerPool turns the empty pool web into two droplets of app:v1, with the command line of some version.
func (c *cluster) createContainerPool(doproxy string) {
	c.t.Helper()
	c.okWith(doproxy, 0, "apply", "-f", c.file("web.yml",
		"{name: web, desired: 2, rollout: {min_healthy_time: 1s}, template: {container: {image: '"+c.Registry+"/app:v1'}}}"))
}

// deployAndKeep deploys app:v2, and waits until the previous containers have stopped.
func (c *cluster) deployAndKeep() {
	c.t.Helper()
	c.ok(0, "deploy", "web", c.Registry+"/app:v2")
	eventually(c.t, "two containers are stopped", func() error {
		all, err := c.admin().Droplets(c.t.Context())
		if all = slices.DeleteFunc(all, func(d dosim.DropletView) bool { return d.Container != "stopped" }); err == nil && len(all) != 2 {
			return fmt.Errorf("%d are", len(all))
		}
		return err
	})
}

// weighted returns the servers of pool web that get new requests, for each node.
func (c *cluster) weighted() (all []string) {
	c.t.Helper()
	for _, n := range c.Nodes {
		client := runtime.NewClient(n.RuntimeSocket)
		servers, err := client.Servers(c.t.Context())
		if client.Close(); err != nil {
			c.t.Fatal(err)
		}
		for _, s := range servers["web"] {
			if s.Weight > 0 {
				all = append(all, n.Name+"/"+s.Name)
			}
		}
	}
	slices.Sort(all)
	return all
}

// BenchmarkUndo measures the time from the start of `rollout undo` until every HAProxy sends requests only to the kept droplets.
func BenchmarkUndo(b *testing.B) {
	for _, rate := range []float64{0, 0.2, 10, 1000} {
		b.Run(fmt.Sprint(rate), func(b *testing.B) {
			c := start(b, "--desired", "0")
			c.createContainerPool(program(b, "doproxy"))
			previous := c.weighted()
			done := make(chan struct{})
			l := &load{t: b, stop: func() { close(done) }}
			defer l.end()
			client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100, MaxConnsPerHost: 100, IdleConnTimeout: idleTimeout}, Timeout: patience}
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
			var took []float64
			for b.Loop() {
				c.deployAndKeep()
				began := time.Now()
				for c.ok(0, "rollout", "undo", "web", "--no-wait"); !slices.Equal(c.weighted(), previous); time.Sleep(20 * time.Millisecond) {
					if time.Since(began) > patience {
						b.Fatalf("%v get requests, want %v", c.weighted(), previous)
					}
				}
				took = append(took, time.Since(began).Seconds())
				c.ok(0, "rollout", "status", "web", "--watch")
			}
			slices.Sort(took)
			b.ReportMetric(took[len(took)/2], "s-median")
			b.ReportMetric(took[len(took)-1], "s-max")
		})
	}
}
