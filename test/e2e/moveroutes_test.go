package e2e

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// at returns the nodes as a client of a URL reaches them.
func at(nodes []node, url string) []node {
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		address := strings.Trim(strings.TrimPrefix(n.HTTP, "http://"), "/")
		nodes[i].HTTP = url
		nodes[i].dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	}
	return nodes
}

// awaitPool waits until a droplet of a pool responds through each of the nodes.
func awaitPool(t *testing.T, nodes []node, pool string) {
	t.Helper()
	for _, n := range nodes {
		client := &http.Client{Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
		eventually(t, fmt.Sprintf("pool %s serves %s on %s", pool, n.HTTP, n.Name), func() error {
			response, err := client.Get(n.HTTP)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), pool+"-") {
				return fmt.Errorf("%s: %s", response.Status, body)
			}
			return nil
		})
	}
}

// TestRoutesMoveWhenTheirPoolServes: a new pool takes a host from another pool, a path below a host, and a host from the catch-all pool. No
// request fails on any node, although the leader is killed and its agent restarts before the pool has a droplet. Meanwhile, one route
// is shifted to another pool in steps.
func TestRoutesMoveWhenTheirPoolServes(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "3", "--desired", "1")
	c.follows(1)
	pool := func(name string, desired int, routes string) string {
		return fmt.Sprintf("  - {name: %s, desired: %d, max: 2, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64},\n"+
			"     rollout: {canary: {duration: 10s}}, backend: {port: 8080, health_path: /health, %s}}\n", name, desired, routes)
	}
	apply := func(pools ...string) {
		c.ok(0, "apply", "-f", c.file("pools.yml", "pools:\n"+strings.Join(pools, "")))
	}
	apply(pool("blue", 1, "hosts: [a.test, b.test]"))
	host, path, other := at(c.Nodes, "http://a.test/"), at(c.Nodes, "http://b.test/api/x"), at(c.Nodes, "http://c.test/")
	awaitPool(t, host, "blue")
	load := startLoad(t, slices.Concat(host, path, other), 20)

	// In one apply, with droplets.
	apply(pool("blue", 1, "hosts: [b.test]"), pool("green", 2, "hosts: [a.test], routes: [{host: c.test, split: true}], split: [{pool: blue}]"))
	awaitPool(t, slices.Concat(host, other), "green")

	shift := []string{"traffic", "green", "blue=100", "--steps", "50"}
	c.ok(0, append(shift, "--no-wait")...)

	// In two steps: the pool first, and its droplets later.
	apply(pool("api", 0, "hosts: [b.test], paths: [/api]"))
	c.says(0, "requests for b.test/api stay with pool blue until pool api serves")
	leader := c.leader(0)
	c.killed(leader)
	c.restart(leader)
	eventually(t, "the agent is back", func() error { _, err := c.full(leader); return err })
	load.more(200)
	awaitPool(t, path, "blue")
	c.ok(0, "scale", "api=1")
	awaitPool(t, path, "api")

	c.ok(0, shift...)
	awaitPool(t, other, "blue")
	awaitPool(t, host, "green")
	c.ok(0, "traffic", "green", "--rollback")
	awaitPool(t, other, "green")
	load.more(100)
	load.end()
}
