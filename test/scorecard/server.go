package scorecard

import (
	"cmp"
	"context"
	"hash/fnv"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

const (
	probeAgent  = "doproxy-probe"
	limitWindow = 15 * time.Minute
)

// Servers are the applications of one run. They work in simulated and in real time.
type Servers struct {
	// isSettingUp means that the old release is still being created. Its probes are not those of the change.
	isSettingUp atomic.Bool

	run Run
	ctx context.Context // ends the work that clients have left behind

	mu     sync.Mutex
	onset  time.Time // from which the times of shared rules count
	probes []probe
}

// probe is the time for which a probe's sender waited.
type probe struct {
	droplet      string
	began, ended time.Time
}

// NewServers returns the applications of a run, which work until ctx ends.
func NewServers(ctx context.Context, run Run) *Servers { return &Servers{run: run, ctx: ctx} }

// isNew reports whether a droplet runs the new release.
func isNew(d dosim.DropletView) bool { return strings.Contains(d.UserData, newImage) }

// Start starts the application of a droplet.
func (s *Servers) Start(d dosim.DropletView) http.Handler {
	if isNew(d) && s.run.Kind != Shift {
		s.setOnset()
	}

	app := s.run.app(isNew(d))
	if isNew(d) && s.run.NewLinked != nil && strings.HasPrefix(d.Name, "linked") {
		app = *s.run.NewLinked
	}
	stream := fnv.New64()
	_, _ = stream.Write([]byte(s.run.String() + d.Name))
	random := rand.New(rand.NewPCG(s.run.Seed, stream.Sum64()))
	return &server{
		all: s, app: app, droplet: d.Name, build: strconv.FormatBool(isNew(d)), started: time.Now(),
		threads: make(chan struct{}, app.Threads), random: random, isFlawed: app.Flaws.start(random),
		matches: map[*Rule]int{}, used: map[allowance]int{},
	}
}

// setOnset starts the clock of shared rules, unless it already runs.
func (s *Servers) setOnset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onset.IsZero() {
		s.onset = time.Now()
	}
}

// sharedRules returns the shared rules and the time on their clock. There are none before the onset.
func (s *Servers) sharedRules() (rules []Rule, age time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onset.IsZero() {
		return nil, 0
	}
	return s.run.Shared, time.Since(s.onset)
}

// beginProbe records a probe, which is open until end is called.
func (s *Servers) beginProbe(droplet string) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := len(s.probes)
	s.probes = append(s.probes, probe{droplet, time.Now(), time.Now().Add(forever)})
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.probes[i].ended = time.Now()
	}
}

// Probes returns how many probes have arrived, and the most that were open on one droplet. A probe that begins in the instant in which
// another ends does not overlap it.
func (s *Servers) Probes() (sent, mostOpen int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range s.probes {
		open := 1
		for _, earlier := range s.probes[:i] {
			if earlier.droplet == p.droplet && earlier.ended.After(p.began) {
				open++
			}
		}
		mostOpen = max(mostOpen, open)
	}
	return len(s.probes), mostOpen
}

// server is the application on one droplet.
type server struct {
	all     *Servers
	app     App
	droplet string
	build   string
	started time.Time
	threads chan struct{} // has an element for each busy thread

	mu       sync.Mutex
	random   *rand.Rand
	isFlawed func(age time.Duration) bool
	matches  map[*Rule]int
	used     map[allowance]int
	queries  int // requests below /api
}

// allowance is the rate limit of one address in one window.
type allowance struct {
	address string
	window  int
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	isProbe := strings.HasPrefix(r.UserAgent(), probeAgent)
	isOfSetup := s.all.isSettingUp.Load()
	if isProbe && !isOfSetup {
		defer s.all.beginProbe(s.droplet)()
	}
	isFree := isProbe && (s.all.run.areProbesFree || isOfSetup)

	rule := s.chooseResponse(r, isFree)
	if rule.Resets {
		panic(http.ErrAbortHandler)
	}
	if s.app.Threads == 0 || isFree {
		sleep(r.Context(), rule.Takes)
	} else {
		select {
		case <-s.work(rule.Takes):
		case <-r.Context().Done():
		}
	}

	w.Header().Set(buildHeader, s.build)
	if rule.Location != "" {
		w.Header().Set("Location", rule.Location)
		w.WriteHeader(cmp.Or(rule.Status, http.StatusFound))
		return
	}
	w.WriteHeader(cmp.Or(rule.Status, http.StatusOK))
}

// work queues for a thread and occupies it, whether or not the client still waits.
func (s *server) work(takes time.Duration) (done <-chan struct{}) {
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		select {
		case s.threads <- struct{}{}:
			sleep(s.all.ctx, takes)
			<-s.threads
		case <-s.all.ctx.Done():
		}
	}()
	return finished
}

// chooseResponse returns the rule for a request, with its response time in Takes.
func (s *server) chooseResponse(r *http.Request, isFree bool) Rule {
	s.mu.Lock()
	defer s.mu.Unlock()
	path, age := r.URL.Path, time.Since(s.started)
	if path != "/health" {
		if failure, fails := s.findFailure(r, isFree); fails {
			return failure
		}
	}

	shared, sharedAge := s.all.sharedRules()
	rule, isShared := s.findRule(shared, r, sharedAge)
	if !isShared {
		rule, _ = s.findRule(s.app.Rules, r, age)
	}
	if rule.UpTo > 0 {
		rule.Takes += time.Duration(s.random.Int64N(int64(rule.UpTo - rule.Takes)))
	}
	rule.Takes = cmp.Or(rule.Takes, usualTime)
	return rule
}

// findFailure returns the response of the rate limiter, to a stale page, of an empty connection pool or of a flaw. s.mu is held.
func (s *server) findFailure(r *http.Request, isFree bool) (failure Rule, fails bool) {
	age := time.Since(s.started)
	if s.app.Limit > 0 {
		// Health checks and probes share the load balancer's address.
		key := allowance{r.Header.Get(visitorHeader), int(age / limitWindow)}
		if s.used[key] >= s.app.Limit {
			return Rule{Status: http.StatusTooManyRequests, Takes: usualTime}, true
		}
		if !isFree {
			s.used[key]++
		}
	}

	if build := r.Header.Get(buildHeader); build != "" && build != s.build {
		return Rule{Status: http.StatusInternalServerError, Takes: usualTime}, true
	}
	if s.app.LeaksAfter > 0 && s.queries >= s.app.LeaksAfter {
		return Rule{Status: http.StatusInternalServerError, Takes: 5 * time.Second}, true
	}
	if strings.HasPrefix(r.URL.Path, "/api/") {
		s.queries++
	}
	return Rule{Status: http.StatusInternalServerError, Takes: usualTime}, s.isFlawed(age)
}

// findRule returns the first rule that matches a request. s.mu is held.
func (s *server) findRule(rules []Rule, r *http.Request, age time.Duration) (found Rule, ok bool) {
	for i := range rules {
		rule := &rules[i]
		if !rule.covers(r, age) {
			continue
		}
		s.matches[rule]++
		isInTurn := rule.Every == 0 || s.matches[rule]%rule.Every == 0
		isDrawn := rule.Share == 0 || s.random.Float64() < rule.Share
		if isInTurn && isDrawn {
			return *rule, true
		}
	}
	return Rule{}, false
}

// sleep waits, and reports whether ctx is still active.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
