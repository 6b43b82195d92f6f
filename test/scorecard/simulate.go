package scorecard

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	// WarmUp is how long clients use the site before the change.
	WarmUp = 40 * time.Second

	pagerAddress = "10.9.9.9:80"
	pagerFile    = `notifications: {webhooks: [{name: pager, url: "http://` + pagerAddress + `/", format: pagerduty, incidents: critical, ` +
		"routing_key: a1234567890123456789012345678901}]}\n"
)

// Result is what happened in a run.
type Result struct {
	Exit int
	// Took is the duration of the command.
	Took time.Duration
	// HasOld and HasNew say which sides of the change are in service at the end.
	HasOld, HasNew bool
	// Traffic counts the requests from the start of the command until a minute after it, or two if many fail. Overall adds earlier ones.
	Traffic, Overall Traffic
	// IsFailing means that in each of the last two minutes at least five requests failed, and at least a quarter of all.
	IsFailing bool
	// Pages counts the critical incidents that reached the pager.
	Pages int
	// Probes counts the probes that reached a droplet, and OpenProbes is the most that were open on one.
	Probes, OpenProbes int
	// Harmed is how many more requests failed than in the same run with free probes.
	Harmed int
}

// Simulate executes a run in simulated time. log receives the commands' output and the agents' logs.
func Simulate(t *testing.T, run Run, log io.Writer) Result {
	t.Helper()
	result := simulateOnce(t, run, log)

	// Where requests share nothing, probes are already free.
	canHarm := run.app(false).hasSharedResources() || run.app(true).hasSharedResources()
	if canHarm && result.Probes > 0 && result.Traffic.Failed > 0 {
		run.areProbesFree = true
		control := simulateOnce(t, run, io.Discard)
		result.Harmed = max(0, result.Traffic.Failed-control.Traffic.Failed)
	}
	return result
}

func simulateOnce(t *testing.T, run Run, log io.Writer) (result Result) {
	t.Helper()
	var servers *Servers // it must be made in simulated time, and is before the first droplet of a pool starts
	options := agenttest.Options{Nodes: 1, RealisticChecks: true, Log: log}
	options.Cloud = dosim.Options{BootDelay: 8 * time.Second, AppDelay: 2 * time.Second, DeleteDelay: 2 * time.Second}
	if run.Kind == StagedBackend {
		options.Nodes = 2
	}
	options.Cloud.Application = func(d dosim.DropletView) http.Handler {
		if d.Container == "" {
			return nil
		}
		return servers.Start(d)
	}

	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		ctx, cancel := context.WithCancel(c.Context())
		defer cancel()
		servers = NewServers(ctx, run)

		var entries []http.RoundTripper
		for _, n := range c.Nodes {
			entries = append(entries, n.Frontend())
		}
		s := &site{Cluster: c, run: run, servers: servers, clients: NewClients(ctx, run, entries...), log: log}
		defer s.clients.Stop()
		result = s.measure()
	})
	return result
}

func (s *site) measure() (result Result) {
	pages := s.startPager()
	s.prepare()

	before, began := s.clients.Traffic(), time.Now()
	result.Exit = s.change()
	result.Took = time.Since(began)

	time.Sleep(s.run.Delay)
	result.IsFailing = s.failsForAMinute() && s.failsForAMinute() //nolint:staticcheck // each call watches another minute

	result.Overall = s.clients.Traffic()
	result.Traffic = result.Overall.minus(before)
	result.HasOld, result.HasNew = s.sides()
	result.Pages = int(pages.Load())
	result.Probes, result.OpenProbes = s.servers.Probes()
	return result
}

// failsForAMinute waits a minute, and reports whether at least five requests failed in it, and at least a quarter of all.
func (s *site) failsForAMinute() bool {
	before := s.clients.Traffic()
	time.Sleep(time.Minute)
	minute := s.clients.Traffic().minus(before)
	return minute.Failed >= max(5, minute.Requests/4)
}

// prepare starts the old release and its clients.
func (s *site) prepare() {
	s.scriptDroplets()
	if s.run.Kind == FirstRelease {
		s.when(func() bool { return len(s.Nodes[0].HAProxy.Servers("shop")) > 0 }, s.clients.Start)
		return
	}

	if s.run.Ingress != "" {
		s.doproxy(s.applying("ingress: {" + s.run.Ingress + "}")...)
	}

	// The exit code says nothing about the change, and a site that is already broken may make it 4.
	s.servers.isSettingUp.Store(true)
	s.doproxy(s.applying("pools:\n" + s.run.poolsBefore())...)
	s.servers.isSettingUp.Store(false)
	if s.State().Pools.Get("shop") == nil {
		s.T().Fatalf("the pool file was rejected:\n%s", s.run.poolsBefore())
	}
	s.oldBackend = s.backend()
	s.clients.Start()

	// The seed also moves the change against the periods of checks and samples.
	phase := rand.New(rand.NewPCG(s.run.Seed, 2)).Int64N(int64(4 * time.Second))
	time.Sleep(WarmUp + time.Duration(phase))
}

// startPager returns the count of incidents that a pager has received.
func (s *site) startPager() *atomic.Int64 {
	pages := new(atomic.Int64)
	s.Serve(pagerAddress, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), `"trigger"`) {
			fmt.Fprintf(s.log, "page at %s: %s\n", s.Elapsed(), body)
			pages.Add(1)
		}
	}))
	s.Doproxy(s.applying(pagerFile)...)
	return pages
}
