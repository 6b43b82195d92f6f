package releases_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

func TestWorkerThatFailsAfterSuccessFailsAlone(t *testing.T) {
	for name, secret := range map[string]string{"deploy": "original", "later secret": "rotated"} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
				s.script("jobs", "v1", crashes) // its queue is down
				s.script("jobs", "v2", crashes) // it has a bug
				time.Sleep(time.Minute)
				s.expect(0, "deploy shop shop:v2", "Success", "already failed before")
				if secret != "original" {
					s.expect(0, "secret set shop -f "+s.file("DB="+secret))
				}

				s.script("jobs", "v1", works)
				time.Sleep(12 * time.Minute)
				s.wantList("serving", s.serving(), "v2", "v2")
				s.wantSecret(secret)
				s.wantList("workers", s.running("jobs"), "v1")
				s.expect(0, "status", "in pool jobs failed")
			})
		})
	}
}

//test:tier core
func TestWorkerStartsOnlyAfterSourcePassesHealthCheck(t *testing.T) {
	run(t, shop("min: 2")+jobs("min: 1"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{Status: http.StatusInternalServerError, Slow: dosim.Duration(400 * time.Millisecond)})
		s.expect(0, "deploy shop shop:v2 --no-wait")
		if got := timeWith("v2", 5*time.Minute, func() []string { return s.running("jobs") }); got > 0 {
			s.t.Errorf("a worker ran v2 for %s, want never", got)
		}
		s.wantList("workers", s.running("jobs"), "v1")

		s.expect(0, "rollback shop")
		s.wantList("workers after the rollback", s.running("jobs"), "v1")
		s.wantGoodResponses()
	})
}

func TestWorkerWakesWithTheReleaseThatItsSourceServes(t *testing.T) {
	const prometheus = "127.0.0.9:9090" // on the cluster's network in memory
	worker := jobs("min: 0, max: 3, autoscaling: {mode: on, idle_timeout: 1m, " +
		"metrics: [{type: prometheus, url: 'http://" + prometheus + "', query: depth, target: 100}]}")
	brokenMigration := dosim.Behaviour{Container: dosim.ContainerBehaviour{ReleaseExitCode: 3, ReleaseLog: "no such column"}}

	for name, test := range map[string]struct {
		keys, message string
		release       dosim.Behaviour
		hasWorked     bool
	}{
		"failed migration":                {keys: "min: 2", message: "no such column", release: brokenMigration, hasWorked: true},
		"failed migration, first jobs":    {keys: "min: 2", message: "no such column", release: brokenMigration},
		"inconclusive canary":             {keys: withBriefCanary, message: "not enough data", hasWorked: true},
		"inconclusive canary, first jobs": {keys: withBriefCanary, message: "not enough data"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(test.keys)+worker, func(s site) {
				var depth atomic.Int64
				s.Serve(prometheus, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					fmt.Fprintf(w, `{"status": "success", "data": {"resultType": "scalar", "result": [1, "%d"]}}`, depth.Load())
				}))
				if test.hasWorked {
					depth.Store(50)
					s.AwaitServing("jobs", 1)
					depth.Store(0)
				}
				s.AwaitServing("jobs", 0)
				s.script("shop", "v2", test.release)
				stopClients := s.startFadingClients()
				s.expect(4, "deploy shop shop:v2", test.message)
				stopClients()

				depth.Store(1000)
				time.Sleep(5 * time.Minute)
				if got := s.State().Pools.Get("jobs").Desired; got != 3 {
					s.t.Fatalf("the queue asks for %d workers, want 3", got)
				}
				s.wantList("workers", s.running("jobs"), "v1", "v1", "v1")
			})
		})
	}
}

// A linked pool cannot follow its source back to a template without a container.
func TestFirstContainerOfASourceFailsWithoutLeavingItsWorker(t *testing.T) {
	const plain = "- {name: shop, min: 2, backend: {hosts: [shop.test], port: 8080, health_path: /health}, " +
		"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}\n"
	run(t, plain, func(s site) {
		s.script("shop", "v1", crashes)
		s.Doproxy("apply", "--no-wait", "-f", s.file("pools:\n"+shop(withBriefCanary)+jobs("min: 1")))
		time.Sleep(3 * time.Minute)
		s.wantList("the workers", s.running("jobs"))
		s.wantGoodResponses()

		s.expect(0, "deploy shop shop:v2 --skip-guard")
		s.wantList("the workers after a fix", s.running("jobs"), "v2")
	})
}

func TestSourceKeepsItsSizeWhenOnlyItsLinkedPoolFailsRequests(t *testing.T) {
	const api = "- {name: api, min: 1, backend: {hosts: [api.test], health_path: /health}, " +
		"template: {tags: [is-api], container: {from: shop, port: 8080}}}\n"
	run(t, shop("min: 4, rollout: {keep_previous: 0s, max_surge: 2}")+api, func(s site) {
		s.script("api", "v2", dosim.Behaviour{NoApp: true}) // until shop has lost old droplets
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitVersions("v1", "v1", "v2", "v2")
		s.script("api", "v2", failsAll)

		fewest := 4
		for range 5 * time.Minute / time.Second {
			fewest = min(fewest, len(s.servers()))
			time.Sleep(time.Second)
		}
		if fewest != 4 {
			s.t.Errorf("only %d droplets of shop served for a while, want 4 throughout", fewest)
		}
		s.wantList("serving", s.serving(), "v1", "v1", "v1", "v1")
		s.expect(0, "rollout history shop", "in pool api")
	})
}
