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
	const kept = "[{a.test  web }]"
	move := func(c *cluster, next *pb.Pool) {
		must(c.nodes[0].applyAll(t, removing(routed("web", 2, "b.test"), next)...))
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
		}, kept},
		"a pool with access rules that the old one lacks": {func(c *cluster) {
			next := routed("next", 1, "a.test")
			next.Backend.Access = []*pb.AccessRule{{Allow: []string{"cloudflare"}}}
			move(c, next)
		}, "[]"},
		"a route that the old pool rewrote": {func(c *cluster) {
			web := routed("web", 2, "b.test")
			web.Backend.Routes = []*pb.Route{{Host: "a.test", Path: "/api", StripPrefix: true}}
			c.apply(web)
			move(c, routed("next", 1, "a.test"))
		}, "[]"},
		"an access rule that the old pool drops": {func(c *cluster) {
			web := routed("web", 2, "a.test b.test")
			web.Backend.Access = []*pb.AccessRule{{Allow: []string{"cloudflare"}}}
			c.apply(web)
			move(c, routed("next", 1, "a.test"))
		}, "[]"},
		"beside a rewrite and access rules that the old pool keeps": {func(c *cluster) {
			web := routed("web", 2, "a.test b.test")
			web.Backend.Routes = []*pb.Route{{Host: "b.test", Path: "/api", StripPrefix: true}}
			web.Backend.Access = []*pb.AccessRule{{Allow: []string{"cloudflare"}}}
			c.apply(web)
			web.Backend.Hosts = []string{"b.test"}
			must(c.nodes[0].applyAll(t, removing(web, routed("next", 1, "a.test"))...))
		}, kept},
		"a pool in maintenance": {func(c *cluster) {
			next := routed("next", 0, "a.test")
			next.Backend.Maintenance = &pb.Maintenance{Enabled: true}
			move(c, next)
		}, "[]"},
		"an access rule that is added during the move": {func(c *cluster) {
			next := routed("next", 1, "a.test")
			move(c, next)
			next.Backend.Access = []*pb.AccessRule{{Allow: []string{"cloudflare"}}}
			c.apply(next)
		}, "[]"},
		"a denial that the old pool drops during the move": {func(c *cluster) {
			web, next := routed("web", 2, "b.test"), routed("next", 1, "a.test")
			web.Backend.Rules = []*pb.Rule{{Path: "/admin", Deny: true}}
			next.Backend.Rules = web.GetBackend().GetRules()
			must(c.nodes[0].applyAll(t, removing(web, next)...))
			c.apply(routed("web", 2, "b.test"))
		}, "[]"},
		"a health check that is corrected during the move": {func(c *cluster) {
			next := routed("next", 1, "a.test")
			move(c, next)
			next.Backend.HealthPath = "/up"
			c.apply(next)
		}, kept},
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

// TestPendingRoutesKeepDenials: a pool does not keep requests that it has stopped denying because the denial moved with them.
func TestPendingRoutesKeepDenials(t *testing.T) {
	denial := []*pb.Rule{{Path: "/admin", Deny: true}}
	notFound := []*pb.Rule{{Path: "/admin", Respond: &pb.FixedResponse{Status: 404}}}
	below := []*pb.Rule{{Path: "/admin/users", Deny: true}}
	onHost := func(host string) []*pb.Rule { return []*pb.Rule{{Host: host, Path: "/admin", Deny: true}} }
	exact := func(path string) []*pb.Rule { return []*pb.Rule{{Path: path, Exact: true, Deny: true}} }
	robots := []*pb.Rule{{Path: "/robots.txt", Respond: &pb.FixedResponse{Body: "none"}}}
	for name, test := range map[string]struct {
		before, after, taker []*pb.Rule
		isKept               bool
	}{
		"a denial moves":          {before: denial, taker: denial},
		"an error response moves": {before: notFound, taker: notFound},
		"a denial is copied":      {before: denial, after: denial, taker: denial, isKept: true},
		"a denial becomes a 404":  {before: denial, after: notFound, taker: denial, isKept: true},
		"a denial is removed":     {before: denial, isKept: true},
		"a denial is widened":     {before: below, after: denial, taker: denial, isKept: true},
		"a denial is narrowed":    {before: denial, after: below, taker: denial},
		"another exact path":      {before: exact("/admin/users"), after: exact("/admin"), taker: denial},
		"of the host that stays":  {before: onHost("b.test"), taker: denial, isKept: true},
		"of the host that moves":  {before: onHost("a.test"), taker: denial},
		"left on the other host":  {before: denial, after: onHost("b.test"), taker: denial},
		"a denial is new":         {taker: denial, isKept: true},
		"another rule moves":      {before: robots, taker: robots, isKept: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			web := routed("web", 2, "a.test b.test")
			web.Backend.Rules = test.before
			c.apply(web)

			web.Backend = &pb.Backend{Hosts: []string{"b.test"}, Rules: test.after}
			next := routed("next", 1, "a.test")
			next.Backend.Rules = test.taker
			results := must(c.nodes[0].applyAll(t, removing(web, next)...))

			if got := len(c.pool("next").PendingRoutes) > 0; got != test.isKept {
				t.Errorf("the old pool keeps the route: got %v, want %v", got, test.isKept)
			}
			if got := strings.Contains(fmt.Sprint(results), "will fail with 503"); got == test.isKept {
				t.Errorf("warning of failed requests: got %v, want %v", got, !test.isKept)
			}
		})
	}
}

// TestPendingRoutesCompareDeniedPaths: a path moves early only if the denial that its old pool drops could match it.
func TestPendingRoutesCompareDeniedPaths(t *testing.T) {
	for name, test := range map[string]struct {
		denied string
		routes []*pb.Route
		isKept bool
	}{
		"another path":     {denied: "/admin", isKept: true},
		"a longer segment": {denied: "/api/v10", isKept: true},
		"above":            {denied: "/api"},
		"below":            {denied: "/API/v1/admin"},
		"after a rewrite":  {denied: "/admin", routes: []*pb.Route{{Path: "/api", StripPrefix: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			web := routed("web", 2, "a.test b.test")
			web.Backend.Routes = test.routes
			web.Backend.Rules = []*pb.Rule{{Path: test.denied, Deny: true}}
			c.apply(web)

			web.Backend.Rules = nil
			next := routed("next", 1, "a.test")
			next.Backend.Paths = []string{"/api/v1"}
			next.Backend.Rules = []*pb.Rule{{Path: "/api/v1/admin", Deny: true}}
			must(c.nodes[0].applyAll(t, removing(web, next)...))

			if got := len(c.pool("next").PendingRoutes) > 0; got != test.isKept {
				t.Errorf("the old pool keeps the route: got %v, want %v", got, test.isKept)
			}
		})
	}
}

// TestWarningsOfMovedRequests: the dry run and the result say who serves moved requests meanwhile, or how they fail.
func TestWarningsOfMovedRequests(t *testing.T) {
	const takes = "takes requests from pool web: a.test; "
	onDemand, port := routed("next", 0, "a.test"), func(name string, port uint32) *pb.Pool {
		p := routed(name, 2, "")
		p.Backend.TcpPort = port
		p.Backend.Access = []*pb.AccessRule{{Allow: []string{"0.0.0.0/0", "::/0"}}}
		return p
	}
	onDemand.Autoscaling = &pb.Autoscaling{Mode: pb.AutoscalingMode_AUTOSCALING_MODE_ON, RequestsPerSecond: 10}
	for name, test := range map[string]struct {
		prepare func(*cluster)
		pools   []*pb.Pool
		want    string
	}{
		"kept": {nil, []*pb.Pool{routed("web", 2, "b.test"), routed("next", 1, "a.test")}, takes + "pool web keeps them until pool next serves"},
		"the new pool stays empty": {nil, []*pb.Pool{routed("web", 2, "b.test"), routed("next", 0, "a.test")},
			takes + "pool web keeps them until pool next serves, which is scaled to 0"},
		"the old pool is emptied": {nil, []*pb.Pool{routed("web", 0, "b.test"), routed("next", 1, "a.test")},
			takes + "they will fail with 503 until pool next serves, because the desired size of pool web is 0"},
		"on demand": {nil, []*pb.Pool{routed("web", 2, "b.test"), onDemand}, takes + "they will fail with 503 until pool next serves, which starts"},
		"no pool":   {nil, []*pb.Pool{routed("web", 2, "b.test")}, "leaves requests to no pool: a.test; they will fail with 404"},
		"a TCP port": {func(c *cluster) { c.apply(port("web", 7000)) }, []*pb.Pool{port("web", 7001), port("next", 7000)},
			"takes requests from pool web: port 7000; they will fail until pool next serves"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newRoutedCluster(t)
			if test.prepare != nil {
				test.prepare(c)
			}
			for _, dry := range []bool{true, false} {
				requests := wants(test.pools...)
				requests[0].ValidateOnly = dry
				var got []string
				for _, m := range must(c.nodes[0].applyAll(t, requests...)) {
					for _, w := range m.GetPool().GetPool().GetWarnings() {
						if w.FromPool != "" {
							got = append(got, w.Message)
							if w.Disruptive != strings.Contains(w.Message, "will fail") {
								t.Errorf("disruptive is %v for %q", w.Disruptive, w.Message)
							}
						}
					}
				}
				if len(got) != 1 || !strings.HasPrefix(got[0], test.want) {
					t.Errorf("dry run %v: got %q, want %q", dry, got, test.want)
				}
			}
		})
	}
}

// TestScaleKeeperToZero: a scale that empties the pool which still has the requests warns.
func TestScaleKeeperToZero(t *testing.T) {
	c := newCluster(t, 1)
	web := routed("web", 2, "a.test")
	web.Min = 0
	c.apply(web)
	c.put(droplet(0, inventory.Serving))
	web.Backend.Hosts = []string{"b.test"}
	must(c.nodes[0].applyAll(t, removing(web, routed("next", 1, "a.test"))...))
	for size, want := range []int{1, 0} {
		res := must(c.nodes[0].pools.ScalePool(t.Context(), &pb.ScalePoolRequest{
			Name: web.Name, Target: &pb.ScalePoolRequest_Desired{Desired: int32(size)}, ValidateOnly: true,
		}))
		if warnings := res.GetPool().GetWarnings(); len(warnings) != want {
			t.Errorf("a scale to %d has the warnings %v", size, warnings)
		}
	}
}
