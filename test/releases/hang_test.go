package releases_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// startPatientClients requests the paths in turn, without waiting for earlier responses. A request fails after HAProxy's default timeout.
func (s site) startPatientClients(interval time.Duration, paths ...string) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var clients sync.WaitGroup
	clients.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			clients.Go(func() {
				request, end := context.WithTimeout(ctx, 30*time.Second)
				defer end()
				_, _ = s.Nodes[0].HAProxy.Get(request, "shop", paths[i%len(paths)])
			})
			time.Sleep(interval)
		}
	})
	return func() {
		cancel()
		clients.Wait()
	}
}

// The probed path works, and the first request times out only when min_healthy_time is over.
func TestGuardWaitsForOpenRequests(t *testing.T) {
	for name, test := range map[string]struct {
		interval time.Duration
		paths    []string
		exit     int
		serving  string
	}{
		"all hang on a quiet site": {3 * time.Second, []string{"/orders"}, 5, "v1"},
		"most hang":                {time.Second / 2, []string{"/", "/orders", "/orders", "/orders", "/orders"}, 5, "v1"},
		"some hang":                {time.Second / 2, []string{"/", "/", "/", "/orders", "/orders"}, 4, "v2"},
		"long polls":               {time.Second, []string{"/slow?ms=25000"}, 0, "v2"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2"), func(s site) {
				s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
				defer s.startPatientClients(test.interval, test.paths...)()

				s.expect(test.exit, "deploy shop shop:v2 --require-verified")
				time.Sleep(5 * time.Second)
				s.wantList("serving", s.serving(), test.serving, test.serving)
			})
		})
	}
}
