package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestOlderAgentSkipsMatchers: fb10ad2e knows routes and redirects, but not exact and match. It must not serve such entries as prefixes,
// nor lose them when it writes their pools.
//
//test:tier release
//test:part old-releases
func TestOlderAgentSkipsMatchers(t *testing.T) {
	t.Parallel()
	older, current := program(t, released.Versions()[2].Program("doproxy")), program(t, "doproxy")
	c := start(t, "--nodes", "1", "--desired", "0")
	c.ok(0, "apply", "-f", c.file("pools.yml", fmt.Sprintf(`pools:
  - name: ui
    members: &members {addresses: ["127.0.0.1:%d"]}
    backend: {hosts: [a.test], response_headers: {X-Pool: ui}, redirects: [{path: /x, exact: true, to: /app}]}
  - name: api
    members: *members
    backend: {response_headers: {X-Pool: api}, routes: [{host: a.test, match: {methods: [POST]}}]}
`, serveAll(t))))
	transport := &http.Transport{DialContext: at(c.Nodes, "")[0].dial, DisableKeepAlives: true}
	expect := func(want string) {
		t.Helper()
		eventually(t, want, func() error {
			var got []any
			for _, r := range [][2]string{{"POST", "/x/y"}, {"GET", "/x/y"}, {"GET", "/x"}} {
				req, _ := http.NewRequestWithContext(t.Context(), r[0], "http://a.test"+r[1], nil)
				res, err := transport.RoundTrip(req)
				if err != nil {
					return err
				}
				res.Body.Close()
				got = append(got, res.Header.Get("X-Pool"), res.StatusCode)
			}
			if fmt.Sprint(got) != want {
				return fmt.Errorf("got %v", got)
			}
			return nil
		})
	}
	expect("[api 200 ui 200 ui 308]")
	c.replaceAgent(older, 0)
	expect("[ui 200 ui 200 ui 200]")
	c.okWith(older, 0, "pause", "api")
	c.okWith(older, 0, "pause", "ui")
	c.replaceAgent(current, 0)
	expect("[api 200 ui 200 ui 308]")
}
