package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// routed returns a pool with a desired size that takes hosts, separated by spaces.
func routed(name string, desired int32, hosts string) *pb.Pool {
	p := webPool()
	p.Name, p.HostnamePrefix, p.Min, p.Desired = "pools/"+name, "", 0, new(desired)
	p.Backend = &pb.Backend{Hosts: strings.Fields(hosts)}
	return p
}

// newRoutedCluster has the pool web, which serves a.test and b.test.
func newRoutedCluster(t *testing.T) *cluster {
	c := newCluster(t, 1)
	c.apply(routed("web", 2, "a.test b.test"))
	c.serving(2)
	return c
}

func TestPendingRoutes(t *testing.T) {
	const kept = "[{a.test  web}]"
	move := func(c *cluster, next *pb.Pool) {
		must(c.nodes[0].applyAll(t, wants(routed("web", 2, "b.test"), next)...))
	}
	for name, test := range map[string]struct {
		change func(*cluster)
		want   string
	}{
		"a new pool": {func(c *cluster) { move(c, routed("next", 1, "a.test")) }, kept},
		"a pool that is still starting": {func(c *cluster) {
			c.apply(routed("next", 1, "c.test"))
			move(c, routed("next", 1, "a.test"))
		}, kept},
		"a catch-all pool that the request does not name": {func(c *cluster) {
			c.apply(routed("next", 1, ""))
			c.apply(routed("web", 2, "b.test"))
		}, kept},
		"another change of the pool": {func(c *cluster) {
			move(c, routed("next", 1, "a.test"))
			c.apply(routed("next", 3, "a.test c.test"))
		}, kept},
		"passed on to a third pool": {func(c *cluster) {
			move(c, routed("first", 1, "a.test"))
			must(c.nodes[0].applyAll(t, wants(routed("first", 1, "c.test"), routed("next", 1, "a.test"))...))
		}, kept},
		"moved back": {func(c *cluster) {
			move(c, routed("next", 1, "a.test"))
			must(c.nodes[0].applyAll(t, wants(routed("next", 1, "c.test"), routed("web", 2, "a.test b.test"))...))
		}, "[]"},
		"a pool that serves": {func(c *cluster) {
			c.apply(routed("next", 1, "c.test"))
			c.put(&inventory.Droplet{Name: "next-0", Pool: "next", ID: 7, Phase: inventory.Serving})
			move(c, routed("next", 1, "a.test"))
		}, "[]"},
		"a pool in maintenance": {func(c *cluster) {
			next := routed("next", 0, "a.test")
			next.Backend.Maintenance = &pb.Maintenance{Enabled: true}
			move(c, next)
		}, "[]"},
		"beside an older agent": {func(c *cluster) {
			c.report(&inventory.Node{Name: "old", Version: "1", HAProxy: "running"})
			move(c, routed("next", 1, "a.test"))
		}, "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			test.change(c)
			if got := fmt.Sprint(c.pool("next").PendingRoutes); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
