package releases_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// startPatientClients requests the paths in turn, without waiting for earlier responses. A request fails after HAProxy's default timeout.
func (s site) startPatientClients(interval time.Duration, paths ...string) (stop func()) {
	return s.startClientsWithTimeout(30*time.Second, interval, paths...)
}

func (s site) startClientsWithTimeout(timeout, interval time.Duration, paths ...string) (stop func()) {
	ctx, cancel := context.WithCancel(s.Context())
	var clients sync.WaitGroup
	clients.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			clients.Go(func() {
				request, end := context.WithTimeout(ctx, timeout)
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
		"some hang":                {time.Second / 2, []string{"/", "/", "/", "/orders", "/orders"}, 5, "v1"},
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

func TestNewLeaderWaitsForOpenRequests(t *testing.T) {
	runWith(t, agenttest.Options{}, shop("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
		defer s.startPatientClients(5*time.Second, "/orders")()
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v2", "v2")
		time.Sleep(25 * time.Second)

		leader := s.Leader()
		leader.Stop()
		leader.Start()
		time.Sleep(3 * time.Minute)
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestHungRequestsAreNotLoad(t *testing.T) {
	for path, want := range map[string]struct {
		exit  int
		grows bool
	}{"/orders": {5, false}, "/slow?ms=10000": {0, true}} {
		t.Run(path, func(t *testing.T) {
			run(t, shop("min: 1, max: 4, autoscaling: {mode: on, concurrency: 4}"), func(s site) {
				s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.awaitVersions("v1", "v2")
				defer s.startPatientClients(time.Second/2, path)()

				s.expect(want.exit, "rollout status shop --follow")
				time.Sleep(time.Minute)
				if got := s.State().Pools.Get("shop").Desired; (got > 1) != want.grows {
					t.Errorf("got %d droplets, want more than one: %t", got, want.grows)
				}
			})
		})
	}
}

const ownerOfShop = `
- {name: blue, min: 1, template: {container: {image: 'shop:v1', port: 8080}},
   backend: {hosts: [blue.test], health_path: /health, split: [{pool: shop, weight: 0}]}}
`

//test:tier core
func TestShiftWaitsForOpenRequests(t *testing.T) {
	for path, exit := range map[string]int{"/orders": 1, "/slow?ms=25000": 0} {
		t.Run(path, func(t *testing.T) {
			run(t, ownerOfShop+shop("min: 1, rollout: {canary: {duration: 15s}}"), func(s site) {
				s.script("shop", "v1", dosim.Behaviour{HangsAt: "/orders"})
				defer s.startPatientClients(time.Second, path)()

				s.expect(exit, "traffic blue shop=100")
			})
		})
	}
}

func TestGuardWaitsForOneOpenRequest(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v2")
		time.Sleep(12 * time.Second) // two requests fit in the rest of min_healthy_time, and one of them reaches v2
		defer s.startPatientClients(11*time.Second, "/orders")()

		s.expect(5, "rollout status shop --follow")
	})
}

func TestShiftDeadlineWithOpenRequests(t *testing.T) {
	for path, exit := range map[string]int{"/orders": 1, "/slow?ms=25000": 0} {
		t.Run(path, func(t *testing.T) {
			run(t, ownerOfShop+shop("min: 1, rollout: {canary: {duration: 15s, deadline: 1m}}"), func(s site) {
				s.script("shop", "v1", dosim.Behaviour{HangsAt: "/orders"})
				stop := make(chan func(), 1)
				// Fewer than half of the requests have timed out by the deadline.
				time.AfterFunc(10*time.Second, func() { stop <- s.startPatientClients(7*time.Second, path) })
				defer func() { (<-stop)() }()

				s.expect(exit, "traffic blue shop=100")
			})
		})
	}
}

func TestGuardWaitsForFirstClient(t *testing.T) {
	run(t, shop("min: 4, rollout: {max_surge: 100%}"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v1", "v1", "v2", "v2", "v2", "v2")
		time.Sleep(5 * time.Second)
		defer s.startPatientClients(13*time.Second, "/orders")() // the old droplets have the first turns

		s.expect(5, "rollout status shop --follow")
	})
}

func withTimeout(timeout, pool string) string {
	return strings.Replace(pool, "backend: {", "backend: {timeout: "+timeout+", ", 1)
}

func TestShiftDeadlineBeforeTimeout(t *testing.T) {
	for path, exit := range map[string]int{"/orders": 1, "/slow?ms=25000": 0} {
		t.Run(path, func(t *testing.T) {
			target := withTimeout("90s", shop("min: 1, rollout: {canary: {duration: 15s, deadline: 1m}}"))
			run(t, ownerOfShop+target, func(s site) {
				s.script("shop", "v1", dosim.Behaviour{HangsAt: "/orders"})
				defer s.startClientsWithTimeout(90*time.Second, 2*time.Second, path)()

				s.expect(exit, "traffic blue shop=100")
			})
		})
	}
}

func TestGuardDeadlineBeforeTimeout(t *testing.T) {
	for path, exit := range map[string]int{"/orders": 4, "/slow?ms=10000": 0} {
		t.Run(path, func(t *testing.T) {
			run(t, withTimeout("10m", shop("min: 1, rollout: {healthy_deadline: 2m}")), func(s site) {
				s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
				defer s.startClientsWithTimeout(10*time.Minute, time.Second, "/", "/", "/", path, path)()

				s.expect(exit, "deploy shop shop:v2 --require-verified")
			})
		})
	}
}

func TestOldDropletsStayUntilALongTimeout(t *testing.T) {
	run(t, withTimeout("3m", shop("min: 1, rollout: {healthy_deadline: 2m}")), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{HangsAt: "/orders"})
		defer s.startClientsWithTimeout(3*time.Minute, time.Second, "/", "/orders", "/orders", "/orders", "/orders")()

		s.expect(0, "deploy shop shop:v2 --no-wait")
		time.Sleep(5 * time.Minute)
		s.wantList("serving", s.serving(), "v1")
	})
}
