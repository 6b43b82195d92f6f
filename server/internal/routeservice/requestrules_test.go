package routeservice

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestExplainRequestRules(t *testing.T) {
	st := new(inventory.State)
	for name, b := range map[string]inventory.Backend{
		"blue": {
			Hosts:     []string{"a.test"},
			Routes:    []inventory.Route{{Path: "/api", StripPrefix: true}},
			Redirects: []inventory.Redirect{{Path: "/blog", To: "https://b.test/", KeepPath: true}, {Path: "/old", To: "/", KeepPath: true}},
			Split:     []inventory.SplitTarget{{Pool: "green"}},
		},
		"green": {TargetOnly: true, Access: []inventory.AccessRule{{Path: "/admin", Allow: []string{"10.0.0.1"}}}},
	} {
		st.Pools.Set(name, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: name, Backend: b}})
	}
	for path, want := range map[string]string{
		"/api/admin":      `^0 .*must pass backend.access\[0\] of pool green.*rewritten to "/admin"`,
		"//api":           "^400 .*cannot be rewritten",
		"/api/a/../b":     "^400 .*cannot be rewritten",
		"/blog/a%20b?c=1": `^308 .*to https://b.test/a%20b\?c=1 `,
		"/old//c.test":    "^308 .*to /c.test ",
	} {
		u, err := parseURL("a.test" + path)
		if err != nil {
			t.Fatal(err)
		}
		res := explain(st, &http.Request{URL: u})
		if got := fmt.Sprintln(res.GetStatus(), res.GetReasons()); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
}
