package node

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// declare returns checks for texts such as "/a" and "/b 401".
func declare(texts ...string) (checks []inventory.RolloutCheck) {
	for _, text := range texts {
		path, status, _ := strings.Cut(text, " ")
		checks = append(checks, inventory.RolloutCheck{Path: path, Status: status})
	}
	return checks
}

func TestChecksJudgeStatuses(t *testing.T) {
	const a, b, c = root + "a", root + "b", root + "c"
	const expected = " (expected status 200-299)"
	checkVisits(t, map[string]*visitedSite{
		"all pass, in order": {checks: declare("/b", "/a"), pages: pages{a: "200", b: "204"}, want: []string{b, a}},
		"two fail": {
			checks: declare("/a", "/b", "/c"), pages: pages{a: "404", b: "200"}, want: []string{a, b, c},
			wantFailure: "GET " + a + ": status 404" + expected + "; GET " + c + ": status 500" + expected,
		},
		"accepted errors": {checks: declare("/a 200,401", "/b 500-503"), pages: pages{a: "401"}, want: []string{a, b}},
		"a success that is not accepted": {
			checks: declare("/a 401"), pages: pages{a: "200"}, want: []string{a}, wantFailure: "GET " + a + ": status 200 (expected status 401)",
		},
		"a redirect is followed":    {checks: declare("/a"), pages: pages{a: "302|/b", b: "200"}, want: []string{a, b}},
		"an accepted redirect ends": {checks: declare("/a 200-399"), pages: pages{a: "302|/b"}, want: []string{a}},
		"a redirect to a failure": {
			checks: declare("/a"), pages: pages{a: "302|/b"}, want: []string{a, b},
			wantFailure: "GET " + b + " (redirected from " + a + "): status 500" + expected,
		},
		"a redirect to another site": {
			checks: declare("/a"), pages: pages{a: "302|https://sso.test/login?key=1"}, want: []string{a},
			wantFailure: "GET " + a + ": status 302, a redirect to https://sso.test/login that checks do not follow" + expected,
		},
		"a loop": {
			checks: declare("/a"), pages: pages{a: "302|/a"}, want: []string{a},
			wantFailure: "GET " + a + ": status 302, a redirect to the same URL" + expected,
		},
	})
}

func TestChecksAreForwardedLikeRequests(t *testing.T) {
	type backend = inventory.Backend
	passes := func(s visitedSite, path, request string) *visitedSite {
		s.checks = declare(path)
		s.pages = pages{request: "200"}
		s.want = []string{request}
		return &s
	}
	routes := []inventory.Route{{Host: "a.test", Path: "/app"}, {Host: "b.test", Path: "/api", StripPrefix: true}}
	password := inventory.AccessRule{Path: "/admin", BasicAuth: map[string]string{"ann": "hash"}}
	fixed := inventory.Rule{Path: "/internal", Respond: &inventory.FixedResponse{Status: 404}}
	splitting := inventory.PoolSpec{Name: "blue", Backend: backend{Routes: routes, Split: []inventory.SplitTarget{{Pool: "web"}}}}
	checkVisits(t, map[string]*visitedSite{
		"query and escapes":      passes(visitedSite{}, "/a%2Fb?q=a%20b&r=é", root+"a%2Fb?q=a%20b&r=%C3%A9"),
		"the route of its path":  passes(visitedSite{backend: backend{Routes: routes}}, "/api/orders", "http://b.test/orders"),
		"behind a password":      passes(visitedSite{backend: backend{Access: []inventory.AccessRule{password}}}, "/admin", root+"admin"),
		"outside its routes":     passes(visitedSite{backend: backend{Routes: routes}}, "/ready?all=1", root+"ready?all=1"),
		"with a fixed response":  passes(visitedSite{backend: backend{Rules: []inventory.Rule{fixed}}}, "/internal/up", root+"internal/up"),
		"a target without split": passes(visitedSite{backend: backend{TargetOnly: true}}, "/a", "http://localhost/a"),
		"the target of a split": passes(visitedSite{backend: backend{TargetOnly: true}, others: []inventory.PoolSpec{splitting}},
			"/api/orders", "http://b.test/orders"),
	})
}

func TestChecksThatTakeLong(t *testing.T) {
	const timeout = 10 * time.Second
	for name, test := range map[string]struct {
		site      visitedSite
		failed    []string
		isStalled bool
		limit     time.Duration
	}{
		"all hang": {
			site:   visitedSite{checks: declare("/a", "/b", "/c"), pages: pages{root + "a": "hang", root + "b": "hang", root + "c": "hang"}},
			failed: []string{"/a"}, limit: 2 * timeout,
		},
		"one hangs, and hides no other": {
			site:   visitedSite{checks: declare("/a", "/b", "/c"), pages: pages{root + "a": "hang", root + "b": "200", root + "c": "404"}},
			failed: []string{"/a", "/c"}, limit: 2 * timeout,
		},
		"two stall": {
			site:   visitedSite{checks: declare("/a", "/b"), pages: pages{root + "a": "stall", root + "b": "stall"}},
			failed: []string{"/a"}, isStalled: true, limit: 2 * timeout,
		},
		"too slow together": {
			site: visitedSite{
				checks: declare("/a 500", "/b 500", "/c 500", "/d 500", "/e 500"), delay: 50 * time.Second,
				backend: inventory.Backend{Timeout: inventory.Duration(time.Minute)},
			},
			failed: []string{"/d"}, limit: verdict.MaxProbeTime,
		},
	} {
		if test.site.backend.Timeout == 0 {
			test.site.backend.Timeout = inventory.Duration(timeout)
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				_, failure := test.site.probe(t)
				if took := time.Since(began) - test.site.delay; took >= test.limit {
					t.Errorf("the probe took %s, want less than %s", took, test.limit)
				}
				checkFailedPaths(t, failure, test.failed, test.isStalled)
			})
		})
	}
}

func checkFailedPaths(t *testing.T, failure error, want []string, isStalled bool) {
	t.Helper()
	var paths []string
	failed, _ := errors.AsType[verdict.ChecksError](failure)
	for _, check := range failed {
		paths = append(paths, check.Path)
	}
	if diff := gocmp.Diff(want, paths); diff != "" {
		t.Errorf("failed checks of %v (-want +got):\n%s", failure, diff)
	}
	if got := errors.Is(failure, verdict.ErrStalled); got != isStalled {
		t.Errorf("%v is ErrStalled: got %t, want %t", failure, got, isStalled)
	}
	if _, isClientError := errors.AsType[verdict.ClientError](failure); isClientError {
		t.Errorf("got %v, want no ClientError", failure)
	}
}
