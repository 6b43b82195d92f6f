package dosim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"
)

// Sim is a running simulator. Its HTTP handler may be served by any server;
// the droplets' own servers belong to the Sim.
type Sim struct {
	log     *slog.Logger
	guard   net.Listener
	handler http.Handler

	// mu guards everything below. API calls hold it for as long as they work:
	// none of them waits for anything.
	mu sync.Mutex
	account
	limiter  *limiter
	keyLists *limiter
	calls    callCounts
	timeline *timeline
	assigns  []Assign
	lastApps map[netip.AddrPort]*app // that appAt found
	closed   bool

	entry     *entry
	authority *authority // nil when droplets serve no HTTPS
	saver     *saver     // nil when the state is not kept

	// ctx ends with Close; calls that hang wait for it.
	ctx    context.Context
	cancel context.CancelFunc
}

// New starts a simulator: it claims its droplets' addresses, reads the state
// file if there is one and brings up the droplets in it. The caller calls
// Close.
func New(o Options) (*Sim, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("simulator options: %w", err)
	}
	o = o.withDefaults()
	var kept *state
	if o.StateFile != "" {
		var err error
		if kept, err = readState(o.StateFile); err != nil {
			return nil, err
		}
	}
	prefix := o.DropletPrefix
	if kept != nil && prefix == AutoPrefix {
		prefix = fmt.Sprintf("127.%d", kept.Prefix) // the droplets' addresses are known to others by now
	}
	x, guard, err := claimPrefix(prefix, o.DropletPort, o.Listen)
	if err != nil {
		return nil, err
	}
	if kept != nil && kept.Prefix != int(x[1]) {
		return nil, errors.Join(fmt.Errorf("state file %s has droplets in 127.%d and DropletPrefix is %s: "+
			"give the same prefix, or another state file", o.StateFile, kept.Prefix, o.DropletPrefix), guard.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &Sim{
		log: o.Logger, guard: guard, ctx: ctx, cancel: cancel,
		account:  account{options: o, prefix: x, state: kept, lagging: map[string]time.Time{}},
		limiter:  newLimiter(o.RateLimitHour, o.RateLimitMinute),
		keyLists: newLimiter(0, o.RateLimitKeyLists),
		calls:    callCounts{},
		lastApps: map[netip.AddrPort]*app{},
		entry:    newEntry(o.EntryPorts, o.CutOnMove),
	}
	s.random = rand.New(rand.NewPCG(o.Seed, 0))
	s.timeline = newTimeline(&s.mu)
	if s.state == nil {
		s.state = newState(x)
	}
	if err := s.openAuthority(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.handler = s.routes()
	if o.StateFile != "" {
		s.saver = newSaver(o.StateFile, s.snapshot, s.log)
	}
	s.mu.Lock()
	for _, rule := range o.Behaviours {
		s.setRule(rule)
	}
	s.resume(time.Now())
	err = s.openEntry()
	s.mu.Unlock()
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.log.Info("simulator started", "droplets", x.String()+".0.0/16", "port", o.DropletPort)
	return s, nil
}

// Handler answers the API under /v2/ and the simulator's own calls under /_sim/.
func (s *Sim) Handler() http.Handler { return s.handler }

// DropletPrefix is the /16 of the droplets' addresses, written "127.64".
func (s *Sim) DropletPrefix() string { return s.prefix.String() }

// DropletPort is the port of the droplets' HTTP servers.
func (s *Sim) DropletPort() int { return s.options.DropletPort }

// Close ends all droplets' servers, the entry ports and calls that hang, and writes the state
// file. The caller shuts the server that serves Handler down itself,
// after Close when calls may hang.
func (s *Sim) Close() error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.timeline.close()
	s.mu.Lock()
	for _, d := range s.state.Droplets {
		s.closeApp(d)
		d.Container.closeUnit()
	}
	s.mu.Unlock()
	s.entry.close()
	var err error
	if s.saver != nil {
		err = s.saver.close()
	}
	if e := s.guard.Close(); e != nil {
		err = errors.Join(err, fmt.Errorf("release the droplet prefix: %w", e))
	}
	return err
}

// resume plans what is yet to happen to the droplets and actions of a state file.
func (s *Sim) resume(now time.Time) {
	for _, d := range s.state.Droplets {
		s.advance(d, now)
	}
	for _, a := range s.state.Actions {
		s.scheduleCompletion(a)
	}
}

// saveSoon asks for the state file to be written, and tells the machines; it is called with mu held after a change.
func (s *Sim) saveSoon() {
	s.applyMachines()
	if s.saver != nil {
		s.saver.request()
	}
}
