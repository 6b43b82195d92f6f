package haproxy_test

import (
	"testing"

	"github.com/doproxy/doproxy/haproxy"
)

// TestClosedFrontendIsReopened: HAProxy still responds on its runtime socket, so the node keeps its traffic.
func TestClosedFrontendIsReopened(t *testing.T) {
	t.Parallel()
	for verb, wantReloads := range map[string]int{"disable": 0, "shutdown": 1} {
		t.Run(verb, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
			r.start()
			r.apply()
			r.answers("www-1")
			before := r.sync.Status()

			r.command(verb + " frontend doproxy")
			r.wait("the repair", func(s haproxy.Status) bool {
				return s.Repairs > before.Repairs && s.Reloads >= before.Reloads+wantReloads
			})
			r.answers("www-1")

			if drift, err := r.sync.Audit(t.Context()); err != nil || len(drift) > 0 {
				t.Errorf("got the drift %v and the error %v after the repair, want neither", drift, err)
			}
			if got := r.sync.Status().Reloads - before.Reloads; got != wantReloads {
				t.Errorf("got %d reloads, want %d", got, wantReloads)
			}
		})
	}
}
