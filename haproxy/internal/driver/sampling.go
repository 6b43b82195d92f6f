package driver

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// vouchAfter is how long a revision must have been in effect before a
	// sample may vouch for it.
	vouchAfter = 50 * time.Millisecond
	// holdInterval is that of samples while a server should serve but waits
	// for its first check, and when a drain has begun.
	holdInterval = 50 * time.Millisecond
	// sampleTimeout is how long HAProxy may take for a sample before it is held for hung; timePerServer is how long for each of
	// its servers, if that is more.
	sampleTimeout = 2 * time.Second
	timePerServer = time.Millisecond
)

// sampling is what the reconciler of HAProxy keeps between rounds.
type sampling struct {
	servers  *servers      // read only
	interval time.Duration // Options.StatsInterval

	client *runtime.Client
	worker int // the pid that client was last used for
	isBusy bool
	done   chan roundResult // has room for one
	next   time.Time

	reader, oldReader *runtime.StatsReader // the round's while isBusy

	last         stats.Sample
	nextComplete time.Time // when HAProxy is to be asked for all servers
	// usable is Row.Usable of each backend in the last round, and asked are the servers that the one in progress asks for.
	usable map[string]int
	asked  []string
	// down are servers that had weight and were not up in the last complete round, and changed those that were given to
	// HAProxy or changed there since the last round.
	down    []string
	changed map[string]bool

	slow        slowServers
	firstChecks *firstChecks // the round's while isBusy; nil if none are pending

	counters  stats.Counters
	aborts    stats.Aborts        // the round's while isBusy
	staleTabs stats.StaleTabs     // likewise
	responses *stats.ResponseLogs // the round's while isBusy; nil without canaries
	// held are connections to workers that reloads have replaced, by pid. Such a worker ends when its last connection does, so
	// that what it has counted last can still be read.
	held map[int]*runtime.Client

	// The revision that the next sample may vouch for, and since when it has been applied.
	vouched      int64
	vouchedSince time.Time
	// drainedAt is the last revision that took the weight from a server. Its drain waits for a sample that vouches for that.
	drainedAt int64
}

func newSampling(o Options, servers *servers) sampling {
	return sampling{
		servers: servers, interval: o.StatsInterval,
		client: o.Process.Client(o.AdminSocket), done: make(chan roundResult, 1),
		reader: new(runtime.StatsReader), oldReader: new(runtime.StatsReader),
		changed: map[string]bool{}, held: map[int]*runtime.Client{},
	}
}

// restart is called when another worker is connected: what was applied before says
// nothing of it.
func (s *sampling) restart() {
	s.next, s.nextComplete = time.Time{}, time.Time{}
	s.vouched, s.vouchedSince = 0, time.Time{}
}

// completeBy schedules a round about all servers for a time, unless one is due earlier.
func (s *sampling) completeBy(at time.Time) {
	if at.Before(s.nextComplete) {
		s.nextComplete = at
	}
}

// close waits for the goroutine.
func (s *sampling) close() {
	if s.isBusy {
		<-s.done
	}
	s.client.Close()
	for pid := range s.held {
		s.release(pid)
	}
}

func (s *sampling) release(pid int) {
	if client := s.held[pid]; client != nil {
		client.Close()
		delete(s.held, pid)
	}
}

// follow has the next rounds ask another worker than before.
func (s *sampling) follow(pid int, o Options) {
	if s.worker == pid {
		return
	}
	if len(s.last.Pools) == 0 {
		s.client.Close() // a worker from before a reload may never answer again
	} else {
		s.release(s.worker)
		s.held[s.worker], s.client = s.client, o.Process.Client(o.AdminSocket)
	}
	s.worker = pid
}

// sampleIfDue begins a round, unless one is in progress. While a server should
// serve it does not wait for the next one: its first check may have ended. Nor does a drain that has begun.
func (w *reconciler) sampleIfDue(ctx context.Context) {
	s, now := &w.sampling, w.o.Now()
	isAwaited := w.isSampleAwaited() && now.Sub(s.vouchedSince) >= holdInterval
	if s.isBusy || now.Before(s.next) && !isAwaited {
		return
	}
	s.isBusy = true
	s.last.Revision = s.vouched
	if now.Sub(s.vouchedSince) >= vouchAfter {
		s.vouchedSince, s.vouched = now, w.sync.Status().ServersApplied
	}
	s.follow(w.link.worker, w.o)
	questions, isComplete := []string{runtime.StatsOfAll}, true
	if now.Before(s.nextComplete) {
		if own := w.sampling.serverQueries(); own != nil {
			questions, isComplete = own, false
		}
	}
	s.changed = map[string]bool{} // a cleared one would stay as large as it once was
	q := &round{
		timeout: sampleTimeout, worker: w.link.worker, client: s.client, process: w.o.Process, now: w.o.Now,
		reader: s.reader, oldReader: s.oldReader,
		queries: questions, isComplete: isComplete, oldWorkerQuery: w.oldWorkerQuery(isComplete), sessionCleanup: w.sessionCleanup(),
		counts: w.desired != nil && len(w.desired.Counted) > 0 && now.Sub(s.last.Counted) >= w.o.StatsInterval/2, firstChecks: s.firstChecks,
		streams: w.dueStreams(now), aborts: &s.aborts, staleTabs: &s.staleTabs,
	}
	if isComplete {
		for _, has := range w.servers.lastKnown {
			q.servers += len(has)
		}
		q.timeout = max(sampleTimeout, time.Duration(q.servers)*timePerServer)
	}
	switch {
	case w.desired == nil || len(w.desired.Canaries) == 0:
		s.responses = nil
	case isComplete: // that has the requests of which these are the response times
		s.responses = cmp.Or(s.responses, &stats.ResponseLogs{})
		s.responses.Config = w.desired
		q.responses = s.responses
	default:
		q.counts = false
	}
	go func() { s.done <- q.run(ctx) }()
}

// serverQueries asks for frontends and backends, and for those servers of which something is waited for or may have
// changed. Nil: HAProxy is to be asked for all.
func (s *sampling) serverQueries() []string {
	asked := maps.Clone(s.changed)
	for _, keys := range [][]string{s.servers.moving, s.down} {
		for _, key := range keys {
			asked[key] = true
		}
	}
	for key := range s.servers.unchecked {
		asked[key] = true
	}
	// One by one they cost as much as some eight in a response about all.
	if s.servers.desired == nil || s.servers.lastKnown == nil || len(asked) > max(32, len(s.last.Servers)/8) {
		return nil
	}
	s.asked = s.asked[:0]
	questions := []string{runtime.StatsOfProxies}
	for key := range asked {
		s.asked = append(s.asked, key)
		server := s.servers.find(key)
		if server == nil {
			continue
		}
		if server.ID == 0 {
			return nil
		}
		backend, _, _ := strings.Cut(key, "/")
		questions = append(questions, runtime.StatsOfServer(backend, server.ID))
	}
	return questions
}

// endSample takes in what a round brought: it releases servers whose first check has ended, and finds out whether this is
// still the worker that takes connections.
func (w *reconciler) endSample(a roundResult) {
	s := &w.sampling
	s.isBusy = false
	w.sync.updateStatus(func(s *Status) { s.CutConnections += a.sessionCleanup.cut })
	err := a.err
	if err == nil && (a.info.PID != w.link.worker || !w.link.isUp() || a.info.IsStopping) {
		err = errReplaced
	}
	if err != nil {
		if !errors.Is(err, errReplaced) { // otherwise follow is to close it
			s.client.Close()
		}
		s.next, s.nextComplete = w.o.Now().Add(holdInterval), time.Time{}
		if w.link.isUp() && a.worker == w.link.worker {
			w.disconnect(err)
		}
		return
	}
	w.replaced.read(&a)
	w.observeCapacity(&a)
	isExplained := w.sampling.readServers(a.workers[a.worker])
	w.count(&a)
	w.closeClientConnections(s.last.Sessions)
	s.forgetRemoved() // during the round
	w.servers.releaseChecked(w.publishSample())
	w.servers.updatePanic(w.sampling.last)
	w.scheduleReplacedCuts()
	s.followFirstChecks(w.o.Now())
	if s.slow = a.sessionCleanup.slow; !a.sessionCleanup.nextSlow.IsZero() {
		s.completeBy(a.sessionCleanup.nextSlow)
	}
	if !isExplained || a.sessionCleanup.cut > 0 { // a round may be too short to end a worker
		s.next, s.nextComplete = time.Time{}, time.Time{}
		return
	}
	s.next = w.o.Now().Add(w.sampleInterval())
	if s.nextComplete.Before(s.next) {
		s.next = s.nextComplete
	}
}

// publishSample publishes and returns the last sample, with the sessions of old workers.
func (w *reconciler) publishSample() stats.Sample {
	sample := w.sampling.last
	w.replaced.addTo(&sample, w.loaded.layout)
	w.sync.setSample(sample)
	return sample
}

// forgetRemoved drops the servers that were just removed from the last sample, and reports whether there were any. One that is added again
// would otherwise count as healthy before its first check.
func (s *sampling) forgetRemoved() (isChanged bool) {
	for key := range s.changed {
		backend, name, _ := strings.Cut(key, "/")
		if _, isKnown := s.last.Server(backend, name); !isKnown || s.servers.lastKnown == nil || s.servers.find(key) != nil {
			continue
		}
		if !isChanged { // the published maps are shared
			s.last.Servers, s.last.Moving, isChanged = maps.Clone(s.last.Servers), maps.Clone(s.last.Moving), true
		}
		delete(s.last.Servers, key)
		delete(s.last.Moving, key)
	}
	return isChanged
}

// readServers brings the last sample up to date with what the newest worker says. It returns false if the health of a
// server has changed for which it was not asked: its backend has another number of usable servers than that.
func (s *sampling) readServers(r *stats.Reading) (isExplained bool) {
	last := s.last
	s.last.At, s.last.Sessions = r.At, r.Clients(s.servers.loaded.layout)
	now := make(map[string]stats.ServerHealth, max(len(r.Servers), len(last.Moving)))
	for i := range r.Servers {
		now[r.Servers[i].Key] = stats.HealthOf(&r.Servers[i])
	}
	usable := map[string]int{}
	for i := range r.Proxies {
		if p := &r.Proxies[i]; p.Kind == runtime.BackendRow {
			usable[p.Proxy] = p.Usable
		}
	}
	if r.HasAllServers {
		s.usable, s.last.Complete, s.last.Servers, s.last.Moving = usable, r.At, now, map[string]stats.ServerHealth{}
		s.nextComplete, s.down = r.At.Add(s.completeInterval()), nil
		for key, h := range now {
			if !h.Up && s.servers.desiredWeight(key) > 0 {
				s.down = append(s.down, key)
			}
		}
		return true
	}
	expected := s.usable
	for _, key := range s.asked {
		backend, name, _ := strings.Cut(key, "/")
		if h, isKnown := last.Server(backend, name); isKnown && stats.IsUsable(&h) {
			expected[backend]--
		}
		if h := now[key]; stats.IsUsable(&h) {
			expected[backend]++
		}
	}
	for key, h := range last.Moving {
		if _, isNewer := now[key]; !isNewer && s.servers.find(key) != nil {
			now[key] = h
		}
	}
	s.last.Moving, s.usable = now, usable
	return maps.Equal(expected, usable)
}

// completeInterval is the longest time between two questions about all servers.
func (s *sampling) completeInterval() time.Duration {
	if s.servers.desired != nil && (s.servers.desired.ComparesSessions || len(s.servers.desired.Canaries) > 0) {
		return s.interval
	}
	return 5 * s.interval / 2
}

// count gives the last sample the statistics of what workers have counted.
func (w *reconciler) count(a *roundResult) {
	s := &w.sampling
	workers := make(map[int]*stats.WorkerCounts, len(a.workers))
	for pid := range w.replaced.byPID {
		workers[pid] = nil
	}
	for pid, r := range a.workers {
		if workers[pid] = nil; r != nil {
			workers[pid] = r.Counts(w.loaded.layout)
		}
	}
	s.counters.Update(workers)
	s.countHung(w.sync.takeHung())
	if a.isComplete {
		s.last.Traffic = s.counters.Traffic(s.last.At)
		for name, n := range w.sync.ownRequests() {
			pool := s.last.Traffic.Pools[name]
			pool.RouteChecks = n
			pool.EndsRouteChecks = w.loaded.layout.EndsRouteChecks(name)
			s.last.Traffic.Pools[name] = pool
		}
		s.last.Figured, s.last.Figures = s.last.At, s.counters.Servers(s.last.At, w.o.FiguresWindow)
	}
	var pools []string
	if w.desired != nil {
		pools = w.desired.Counted
	}
	switch {
	case len(pools) == 0 && len(s.last.Pools) > 0:
		s.last.Counted, s.last.Pools = s.last.At, nil
	case len(pools) > 0 && a.counts:
		s.last.Counted, s.last.Pools = s.last.At, s.counters.Pools(s.last.At, pools, w.sync.ownRequests())
		var times stats.ServerTimes
		if s.responses != nil {
			times = s.responses.Take(func(pid int) bool { _, isLeft := workers[pid]; return isLeft })
			s.counters.AddFailingPaths(s.responses.TakePaths())
			s.counters.AddMonitored(s.responses.TakeMonitored())
			s.responses.AddSplits(s.last.Pools, w.desired)
		}
		s.counters.AddGenerations(s.last.Pools, w.desired, times)
	}
	for pid := range s.held {
		if len(pools) == 0 || s.isDoneWith(pid, a) {
			s.release(pid)
		}
	}
}

// isDoneWith reports whether an old worker has nothing left to read after a round.
func (s *sampling) isDoneWith(pid int, a *roundResult) bool {
	reading, isListed := a.workers[pid]
	if !isListed {
		return a.replaced != nil // it has exited, if the master listed its workers
	}
	if reading == nil || !reading.IsIdle() {
		return false
	}
	return s.responses == nil || a.isLogRead[pid]
}

func (s *sampling) countHung(requests []stats.HungRequest) {
	for _, r := range requests {
		s.counters.AddHung(r)
		if s.responses != nil {
			s.responses.AddHung(r)
		}
	}
}

var errReplaced = errors.New("the worker was replaced by an external reload")

// isSampleAwaited reports whether a server waits for its first check, or for the first sample that covers its drain.
func (w *reconciler) isSampleAwaited() bool {
	s := &w.sampling
	return w.servers.held() > 0 || s.last.Revision < s.drainedAt && s.drainedAt <= w.sync.Status().ServersApplied
}

// recordDrains finds out whether a server loses its weight with the revision that is to be desired next.
func (w *reconciler) recordDrains() {
	s := &w.sampling
	s.drainedAt = min(s.drainedAt, w.desiredRevision) // revisions begin anew in another store
	if w.desired != nil && slices.ContainsFunc(w.servers.moving, func(key string) bool { return w.servers.desiredWeight(key) > 0 }) {
		s.drainedAt = w.desiredRevision
	}
}

func (w *reconciler) sampleInterval() time.Duration {
	switch {
	case w.isSampleAwaited():
		return holdInterval
	case w.servers.isMoving() || w.desired != nil && w.desired.Closing:
		return inventory.UntilTick(w.o.FastStatsInterval)
	}
	return w.o.StatsInterval
}

// closeClientConnections asks for a reload while clients are to go and the newest worker has some:
// HTTP/2 knows no "Connection: close", and a client that uses it leaves when its worker
// is replaced.
func (w *reconciler) closeClientConnections(clients int) {
	if clients == 0 || w.desired == nil || !w.desired.Closing || !w.loaded.isLatest {
		return
	}
	if w.o.Now().Sub(w.byReload.last) >= w.o.ClosingInterval {
		w.o.Logger.Info("reloading haproxy to close client connections", "connections", clients)
		w.loading.reason = "client connections must be closed"
	}
}
