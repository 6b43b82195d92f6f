package releases_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestRateLimitedChecksOnlyWarn(t *testing.T) {
	run(t, shop("min: 2, max: 3"), func(s site) {
		want := func(when string, servers int, warns bool) {
			t.Helper()
			time.Sleep(2 * time.Minute)
			if got := s.Nodes[0].HAProxy.Servers("shop"); len(got) != servers {
				t.Errorf("%s: got the servers %q, want %d", when, got, servers)
			}
			stdout, stderr, _ := s.Try("status")
			if got := stdout + stderr; strings.Contains(got, "gets HTTP status 429") != warns {
				t.Errorf("%s: got %s, want a warning: %t", when, got, warns)
			}
		}

		s.script("shop", "v1", dosim.Behaviour{Status: http.StatusTooManyRequests})
		want("while checks get 429", 2, true)

		s.expect(0, "scale shop=3 --no-wait")
		want("with a new droplet that has never passed", 2, true)

		s.script("shop", "v1", dosim.Behaviour{})
		want("afterwards", 3, false)
	})
}
