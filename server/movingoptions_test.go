package server_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// guarded returns a pool with limits, headers and https_only.
func guarded(name, hosts string) *pb.Pool {
	p := routed(name, 2, hosts)
	p.Backend.HttpsOnly = true
	p.Backend.MaxBodyMib = 5
	p.Backend.RateLimit = &pb.RateLimit{Requests: 100}
	p.Backend.RequestHeaders = map[string]string{"X-App": name}
	p.Backend.ResponseHeaders = map[string]string{"X-Frame-Options": "DENY"}
	p.Backend.Rules = []*pb.Rule{
		{Path: "/api", MaxBodyMib: 1},
		{Host: "a.test", Path: "/api/upload", MaxBodyMib: 50, RateLimit: &pb.RateLimit{Requests: 5}},
	}
	return p
}

// optionsOfWeb returns the options that HAProxy gets for the first pool, and fails if `doproxy route` has others.
func optionsOfWeb(t *testing.T, web *inventory.Pool, others ...*inventory.Pool) map[string]any {
	t.Helper()
	st := &inventory.State{}
	for _, p := range append(others, web) {
		st.Pools.Set(p.Name, p)
	}
	b := haproxy.Wanted(haproxy.Config{}, st.Pools, st.Droplets).Backends[len(others)]
	owner := treatment.NewSite(st).Treat(treatment.Request{Request: routing.Request{Host: "b.test", Path: "/"}}).Owner
	if diff := cmp.Diff(b.Options.Rules, owner.Backend.Rules); diff != "" {
		t.Errorf("rules (-HAProxy +route):\n%s", diff)
	}
	return map[string]any{
		"https_only": b.HTTPSOnly, "max_body_mib": b.Options.MaxBodyMiB, "rate_limit": b.RateLimit != nil,
		"request_headers": b.RequestHeaders, "response_headers": b.ResponseHeaders, "rules": b.Options.Rules,
	}
}

// TestOptionsMoveWithTheirRoute: the old pool applies the options that it gives to the new one for as long as it has the requests.
func TestOptionsMoveWithTheirRoute(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(guarded("web", "a.test b.test"))
	c.serving(2)
	before := optionsOfWeb(t, c.pool("web"))
	check := func(when string, next *inventory.Pool, want map[string]any) {
		t.Helper()
		if diff := cmp.Diff(want, optionsOfWeb(t, c.pool("web"), next)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", when, diff)
		}
	}

	web := routed("web", 2, "b.test")
	web.Backend.Rules = guarded("web", "").GetBackend().GetRules()[:1]
	for range 2 {
		must(c.nodes[0].applyAll(t, removing(web, guarded("next", "a.test"))...))
		check("during the move", c.pool("next"), before)
	}

	web.Backend.MaxBodyMib = 7
	web.Backend.RequestHeaders = map[string]string{"x-app": "rotated"}
	c.apply(web)
	declared := optionsOfWeb(t, c.pool("web"))
	before["max_body_mib"] = declared["max_body_mib"]
	before["request_headers"] = declared["request_headers"]
	check("after new values", c.pool("next"), before)

	moved := *c.pool("next")
	moved.PendingRoutes = nil
	check("after an older leader has ended the move", &moved, declared)

	c.apply(routed("next", 2, "a.test"))
	check("after both pools have dropped the options", c.pool("next"), declared)
}
