package agenttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// HAProxy stands in for the HAProxy of one node. It has the backends that the node's agent
// gave it last, checks the health of their servers, and spreads requests over those that
// are healthy and have a weight. Like the real one it serves on while its agent is away.
type HAProxy struct {
	client http.RoundTripper
	sim    *dosim.Sim

	mu      sync.Mutex
	config  haproxy.Config
	servers map[string]*server // by backend/server
	all     []*server          // the same, sorted by hostname
	busy    map[string]*server // that were taken out while clients wait for their answers, likewise
	loads   map[string]*load   // by pool
	turn    int                // counts the requests of all pools
	worker  int                // grows with each reload
	refusal error              // of changes; nil: they are taken
	isBad   func(haproxy.Backend) bool
	stopped bool
	delay   time.Duration   // of changes
	log     strings.Builder // see logRequest
	// failingPaths are those of the logged failures since the last sample, by backend/server.
	failingPaths map[string]inventory.FailingPaths
	// monitored are the successes of health paths since then.
	monitored map[string]int64

	tabs          map[string]*tabs // by pool
	clientAddress string           // see SetClientAddress

	sampled     map[string]haproxy.ServerHealth // the last sample; nil since the servers were changed
	errorShares map[string]float64              // see SetErrorShare; nil: nobody called it
	cut         map[string]bool                 // the droplets that it does not reach
	isCutOff    bool                            // it reaches none

	startChecking func(key string, s *server) // nil without Options.RealisticChecks

	onCertificates func([]*haproxy.Certificate)
	certificates   map[string]*haproxy.Certificate // by name; never changed in place
}

// server is what HAProxy knows of one server. It is guarded by HAProxy.mu.
type server struct {
	pool       string // never changed, as is the address
	address    string // with the port
	name       string
	hostname   string
	target     checkTarget
	health     haproxy.ServerHealth
	sampled    haproxy.ServerHealth // health at the last sample
	generation int64
	failures   int // of checks in a row
	interval   time.Duration
	nextCheck  time.Time
	isNew      bool // it gets no requests before its first check has ended
	counts     runtime.Totals
	times      inventory.ResponseTimes // since the last sample of the pool's generations
	checks     checkState              // only with Options.RealisticChecks
	share      share                   // only for requests of a Frontend
}

// checkTarget is what a health check requests.
type checkTarget struct {
	url, host string
	// acceptsRateLimit means that status 429 passes. No other status from 400 does.
	acceptsRateLimit bool
}

// isRateLimited reports whether a check that ended with err passes with status 429.
func (t checkTarget) isRateLimited(err error) bool {
	status, _ := statusOf(err)
	return t.acceptsRateLimit && status == http.StatusTooManyRequests
}

const (
	checkInterval = 2 * time.Second
	checkTimeout  = 2 * time.Second
	checkFall     = 3 // failed checks in a row after which a server is down
)

func newHAProxy(client http.RoundTripper, sim *dosim.Sim) *HAProxy {
	return &HAProxy{
		monitored: map[string]int64{},
		client:    client, sim: sim,
		servers: map[string]*server{}, busy: map[string]*server{}, loads: map[string]*load{}, cut: map[string]bool{},
		tabs: map[string]*tabs{},
	}
}

// RefuseChanges has HAProxy refuse every change with err, and serve on with what it has;
// nil ends that.
func (h *HAProxy) RefuseChanges(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refusal = err
}

// Cut cuts the network between HAProxy and a droplet, which refuses its connections from now on, or ends that.
func (h *HAProxy) Cut(droplet string, isCut bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cut[droplet] = isCut
}

// CutAll is Cut for all droplets, also those that come later.
func (h *HAProxy) CutAll(isCut bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isCutOff = isCut
}

// call sends a request to a server. An empty host is that of the URL.
func (h *HAProxy) call(ctx context.Context, s *server, url, host string) (string, error) {
	h.mu.Lock()
	isCut := h.isCutOff || h.cut[s.hostname]
	h.mu.Unlock()
	if isCut {
		return "", syscall.ECONNREFUSED
	}
	return getWithHost(ctx, h.client, url, host)
}

// serveIfWell is the shortcut of dosim.Sim.ServeIfWell for a server that HAProxy reaches. h.mu is held.
func (h *HAProxy) serveIfWell(s *server, path string) bool {
	return !h.isCutOff && !h.cut[s.hostname] && h.sim.ServeIfWell(s.address, path)
}

// SetDelay has HAProxy take so long for each change.
func (h *HAProxy) SetDelay(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.delay = d
}

func (h *HAProxy) applyDelay() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	return applyDelay + h.delay
}

// SetRunning starts HAProxy, or ends it as a crash does.
func (h *HAProxy) SetRunning(running bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = !running
}

// Servers returns the names of the droplets that get requests of a pool, sorted.
func (h *HAProxy) Servers(pool string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var names []string
	for _, s := range h.serving(pool) {
		names = append(names, s.hostname)
	}
	return names
}

// State says whether HAProxy has a droplet's server, and whether clients' requests go there.
func (h *HAProxy) State(pool, droplet string) (isThere, getsRequests bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.all {
		if s.hostname == droplet && s.pool == pool {
			isThere, getsRequests = true, getsRequests || !h.stopped && s.isServing()
		}
	}
	return isThere, getsRequests
}

// IsRunning reports whether HAProxy accepts connections.
func (h *HAProxy) IsRunning() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.stopped
}

// Backend returns the backend of a pool that HAProxy runs; nil if there is none.
func (h *HAProxy) Backend(pool string) *haproxy.Backend {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.findBackend(pool)
}

// findBackend is Backend while h.mu is held.
func (h *HAProxy) findBackend(pool string) *haproxy.Backend {
	for _, b := range h.config.Backends {
		if b.Name == pool {
			return &b
		}
	}
	return nil
}

// RefuseBackends has HAProxy refuse every configuration with a backend of which isBad is true; nil ends that.
func (h *HAProxy) RefuseBackends(isBad func(haproxy.Backend) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isBad = isBad
}

// Get sends a client's request to a pool, and returns the answer of the droplet that got
// it. A server that takes no connection is passed over, as HAProxy's redispatch does.
func (h *HAProxy) Get(ctx context.Context, pool, path string) (answer string, err error) {
	return h.get(ctx, pool, path, true)
}

func (h *HAProxy) get(ctx context.Context, pool, path string, needsBody bool) (answer string, err error) {
	done := h.countRequest(pool)
	began, chosen := time.Now(), "<NOSRV>"
	defer func() {
		done(err)
		h.logRequest(pool, chosen, path, time.Since(began), err)
	}()
	h.mu.Lock()
	serving, stopped := h.serving(pool), h.stopped
	h.turn++
	turn := int(h.load(pool).counts.Requests) // each pool has its own round robin
	h.mu.Unlock()
	if stopped {
		return "", errStopped
	}
	if len(serving) == 0 {
		return "", fmt.Errorf("503: pool %s has no healthy server", pool)
	}
	for i := range serving {
		s := serving[(turn+i)%len(serving)]
		chosen = s.name
		answer, err = h.forward(ctx, s, path, needsBody)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return answer, err
		}
	}
	return "", err
}

func (h *HAProxy) forward(ctx context.Context, s *server, path string, needsBody bool) (string, error) {
	began := time.Now()
	h.mu.Lock()
	s.counts.Requests++
	s.counts.Unanswered++
	if !needsBody && h.serveIfWell(s, path) {
		s.countAnswer(0, nil)
		h.mu.Unlock()
		return "", nil
	}
	s.health.Sessions++
	h.mu.Unlock()
	answer, err := h.call(ctx, s, "http://"+s.address+path, "")
	h.mu.Lock()
	defer h.mu.Unlock()
	s.health.Sessions--
	s.countAnswer(time.Since(began), err)
	if err != nil {
		err = fmt.Errorf("%s: %w", s.hostname, err)
	}
	return answer, err
}

func (s *server) isServing() bool {
	isUp := s.health.Up || s.checks.isUp
	return (s.health.Checked || !s.isNew) && isUp && s.health.Weight > 0
}

// serving returns the servers of a pool that get new requests. h.mu is held.
func (h *HAProxy) serving(pool string) []*server {
	serving := make([]*server, 0, min(len(h.all), 16))
	for _, s := range h.all {
		if s.pool == pool && s.isServing() {
			serving = append(serving, s)
		}
	}
	return serving
}

// forgetChecks is what a reload does: the new worker takes every server for up until its first check has ended.
func (h *HAProxy) forgetChecks() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.worker++
	for _, s := range h.all {
		s.failures, s.health.Checked, s.health.Up, s.health.Check = checkFall-1, false, true, ""
		s.isNew = false
	}
}

// apply makes cfg the running configuration.
func (h *HAProxy) apply(cfg haproxy.Config) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refusal != nil {
		return h.refusal
	}
	if h.isBad != nil && slices.ContainsFunc(cfg.Backends, h.isBad) {
		return errors.New("unknown keyword")
	}
	servers := map[string]*server{}
	for _, b := range cfg.Backends {
		for _, s := range b.Servers {
			key, address := b.Name+"/"+s.Name, netip.AddrPortFrom(s.Address, s.Port).String()
			known := cmp.Or(h.servers[key], h.busy[key])
			if known == nil || known.address != address {
				known = &server{pool: b.Name, name: s.Name, address: address, isNew: true}
			}
			checked := netip.AddrPortFrom(s.Address, cmp.Or(b.For(&s).HealthCheckPort, s.Port))
			known.hostname, known.generation = s.Hostname, s.Generation
			known.target = checkTarget{url: "http://" + checked.String() + b.For(&s).HealthCheckPath, host: b.For(&s).HealthCheckHost}
			known.target.acceptsRateLimit = b.IsHealthy(http.StatusTooManyRequests)
			if known.health.Weight == 0 {
				known.share = share{since: time.Now(), ramp: s.Ramp}
			}
			if h.startChecking != nil && !known.checks.isRunning {
				known.checks.isRunning = true
				h.startChecking(key, known)
			}
			known.health.Weight, known.interval = int(s.Weight), cmp.Or(b.CheckInter, checkInterval)
			servers[key] = known
		}
	}
	for key, s := range h.servers {
		if servers[key] == nil && s.health.Sessions > 0 {
			h.busy[key] = s
		}
	}
	maps.DeleteFunc(h.busy, func(key string, s *server) bool { return servers[key] != nil || s.health.Sessions == 0 })
	h.config, h.servers, h.all, h.sampled = cfg, servers, slices.Collect(maps.Values(servers)), nil
	slices.SortFunc(h.all, func(a, b *server) int { return strings.Compare(a.hostname, b.hostname) })
	return nil
}

// run checks the servers until ctx ends.
func (h *HAProxy) run(ctx context.Context) {
	for tick := time.Tick(checkInterval); ; {
		h.mu.Lock()
		var checks sync.WaitGroup
		now := time.Now()
		for _, s := range h.all {
			if now.Before(s.nextCheck) {
				continue
			}
			if s.health.Checked {
				s.nextCheck = now.Add(s.interval)
			}
			target, worker := s.target, h.worker
			if h.serveIfWell(s, strings.TrimPrefix(target.url, "http://"+s.address)) {
				s.recordCheck(nil)
				continue
			}
			checks.Go(func() { h.check(ctx, s, target, worker) })
		}
		h.mu.Unlock()
		checks.Wait()
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

func (h *HAProxy) check(ctx context.Context, s *server, target checkTarget, worker int) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	_, err := h.call(ctx, s, target.url, target.host)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.worker != worker {
		return // the new one does not know of it
	}
	s.recordCheck(err)
}

// recordCheck records the outcome of a health check. HAProxy.mu is held.
func (s *server) recordCheck(err error) {
	s.health.IsRateLimited = s.target.isRateLimited(err)
	if err != nil && !s.health.IsRateLimited {
		s.failures++
		s.health.Up = s.health.Up && s.failures < checkFall
		s.health.Check = "L4CON"
		if status, ok := errors.AsType[*statusError](err); ok {
			s.health.Check = fmt.Sprint("L7STS/", status.code)
		}
	} else {
		s.failures, s.health.Up, s.health.Check = 0, true, "L7OK"
	}
	s.health.Checked = true
}

// isMoving says whether a server boots or drains, or clients are sent away.
func (h *HAProxy) isMoving() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.all {
		if s.health.Weight == 0 {
			return true
		}
	}
	return h.config.Closing
}

// sample returns the health of all servers, and whether it is another than at the last call. The map is shared.
func (h *HAProxy) sample() (all map[string]haproxy.ServerHealth, hasChanged bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	hasChanged = h.sampled == nil
	for _, s := range h.all {
		hasChanged, s.sampled = hasChanged || s.health != s.sampled, s.health
	}
	if hasChanged {
		h.sampled = make(map[string]haproxy.ServerHealth, len(h.servers))
		for key, s := range h.servers {
			h.sampled[key] = s.health
		}
	}
	return h.sampled, hasChanged
}
