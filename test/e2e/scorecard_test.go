package e2e

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/scorecard"
)

// TestScorecardAgreesWithHAProxy deploys some of the scorecard's applications behind real HAProxy, with the same clients.
//
//test:tier release
//test:part scorecard
func TestScorecardAgreesWithHAProxy(t *testing.T) {
	program(t, "doproxy")
	for name, rate := range map[string]float64{
		scorecard.Plain: 1,
		"all 500":       10,
		"one thread, home page of 2 s, one droplet": 10,
		"ready 15 s after its health check":         1,
		"unused home page begins to give 500":       10,
		"open tabs of the old release":              0,
		"API hangs, clients leave after 5 s":        10,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run := scorecard.Run{Situation: scorecard.Find(name), Kind: scorecard.Deploy, Rate: rate, Seed: 1}
			var want scorecard.Result
			t.Run("simulated", func(t *testing.T) { want = scorecard.Simulate(t, run, io.Discard) })
			got := deployBehindHAProxy(t, run)
			t.Logf("simulated: exit code %d, %d failed requests, %d probes", want.Exit, want.Traffic.Failed, want.Probes)
			t.Logf("HAProxy:   exit code %d, %d failed requests, %d probes", got.Exit, got.Traffic.Failed, got.Probes)

			if got.Exit != want.Exit {
				t.Errorf("got the exit code %d, want %d as in the simulation", got.Exit, want.Exit)
			}
			// Arrivals meet the rollout at other moments, so only the magnitude can agree.
			fewer, more := min(got.Traffic.Failed, want.Traffic.Failed), max(got.Traffic.Failed, want.Traffic.Failed)
			if more > 3*fewer+5 {
				t.Errorf("got %d failed requests, want about %d as in the simulation", got.Traffic.Failed, want.Traffic.Failed)
			}
		})
	}
}

// deployBehindHAProxy executes a run of the kind Deploy in real time. It measures the exit code, the traffic and the probes.
func deployBehindHAProxy(t *testing.T, run scorecard.Run) (result scorecard.Result) {
	c := start(t, "--nodes", "1", "--desired", "0")
	servers := scorecard.NewServers(t.Context(), run)
	c.hostApplications(servers)
	c.ok(0, "apply", "--yes", "-f", c.file("pools.yml", run.PoolFile(c.Registry+"/")))

	transport := &http.Transport{DialContext: at(c.Nodes, "http://"+scorecard.Host)[0].dial, DisableKeepAlives: true}
	clients := scorecard.NewClients(t.Context(), run, transport)
	defer clients.Stop()
	clients.Start()
	time.Sleep(scorecard.WarmUp)

	deploy := c.run(0, "deploy", "shop", c.Registry+"/shop:v2")
	t.Log(deploy.stderr)
	time.Sleep(10 * time.Second) // for the requests that are still open

	result.Exit = deploy.code
	result.Traffic = clients.Traffic()
	result.Probes, result.OpenProbes = servers.Probes()
	return result
}

// hostApplications serves port 8080 of each droplet from this process, from the start of its container until the test ends.
func (c *cluster) hostApplications(servers *scorecard.Servers) {
	admin := dosim.Admin{URL: c.DigitalOcean.URL}
	if err := admin.SetBehaviour(c.t.Context(), dosim.Selector{UserData: "shop:v"}, dosim.Behaviour{Port: 8099}); err != nil {
		c.t.Fatal(err)
	}

	var running sync.WaitGroup
	c.t.Cleanup(running.Wait)
	running.Go(func() {
		isHosted := map[int]bool{}
		for ctx := c.t.Context(); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			droplets, _ := admin.Droplets(ctx) // the next round tries again
			for _, d := range droplets {
				if d.Container == "running" && !isHosted[d.ID] {
					isHosted[d.ID] = true
					running.Go(func() { c.serveUntilEnd(net.JoinHostPort(d.Address, "8080"), servers.Start(d)) })
				}
			}
		}
	})
}

func (c *cluster) serveUntilEnd(address string, handler http.Handler) {
	server := &http.Server{Addr: address, Handler: handler, ReadHeaderTimeout: patience}
	context.AfterFunc(c.t.Context(), func() { _ = server.Close() })
	if err := server.ListenAndServe(); c.t.Context().Err() == nil {
		c.t.Errorf("serve the application at %s: %v", address, err)
	}
}
