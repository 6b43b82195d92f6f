package driver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/internal/tls"
)

// Sync keeps one HAProxy in a desired state. All that touches HAProxy happens
// in the goroutine of Run, so an apply and a reload never interleave.
type Sync struct {
	o       Options
	secret  string        // see RouteHeader
	wake    chan struct{} // something is pending
	reloads chan reloadRequest
	audits  chan auditRequest
	stopped chan struct{} // closed when Run has ended

	mu      sync.Mutex // guards the rest; held for copies only
	pending *wanted
	status  Status
	sample  stats.Sample
	own     map[string]int64    // requests of the agent's own, by backend
	hung    []stats.HungRequest // not counted yet
	changed chan struct{}       // closed and replaced when status changes
	// certificates are what SetCertificates was given, until the reconciler has them.
	certificates *tls.Desired
}

type wanted struct {
	config   config.Config
	revision int64
}

// New returns a Sync that does nothing until Run.
func New(o Options) (*Sync, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("haproxy: %w", err)
	}
	return &Sync{
		o:       o.withDefaults(),
		secret:  rand.Text(),
		wake:    make(chan struct{}, 1),
		reloads: make(chan reloadRequest),
		audits:  make(chan auditRequest),
		stopped: make(chan struct{}),
		status:  Status{State: Starting},
		changed: make(chan struct{}),
	}, nil
}

// Apply makes cfg what is desired and returns immediately; of several the last one
// counts. The caller must not change cfg or what it points to afterwards. The
// revision appears in Status.Applied when it has taken effect.
func (s *Sync) Apply(cfg config.Config, revision int64) {
	cfg.File = cmp.Or(cfg.File, s.o.ConfigFile)
	s.mu.Lock()
	s.pending = &wanted{cfg, revision}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// RouteSecret returns the word that a request has in RouteHeader for the response to name the backend that takes it. HAProxy knows it once
// Status.Applied has the revision.
func (s *Sync) RouteSecret() string { return s.secret }

// DiscountRequest keeps a request to a backend that the agent is about to send out of Sample.Pools.
func (s *Sync) DiscountRequest(backend string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.own == nil {
		s.own = map[string]int64{}
	}
	s.own[backend]++
}

// CountHung adds an abandoned request to the counters of the next sample.
func (s *Sync) CountHung(r stats.HungRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hung = append(s.hung, r)
}

// takeHung returns what CountHung has got since the last call.
func (s *Sync) takeHung() []stats.HungRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	hung := s.hung
	s.hung = nil
	return hung
}

// ownRequests returns how many requests to each backend were discounted.
func (s *Sync) ownRequests() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.own)
}

// takePending returns what was applied since the last call, nil if nothing was.
func (s *Sync) takePending() *wanted {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.pending
	s.pending = nil
	return p
}

// Status returns how HAProxy is now.
func (s *Sync) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Wait blocks until isMet is true of the status. Its only error is ctx's.
func (s *Sync) Wait(ctx context.Context, isMet func(Status) bool) (Status, error) {
	for {
		s.mu.Lock()
		status, changed := s.status, s.changed
		s.mu.Unlock()
		if isMet(status) {
			return status, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return status, context.Cause(ctx)
		}
	}
}

// Sample returns the last sample; its time is zero before there is one.
func (s *Sync) Sample() stats.Sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sample
}

// reloadRequest is a caller who waits for a reload: it has room for one result.
type reloadRequest chan error

// Reload reads the template again, renders, checks and reloads, even if
// nothing changed, and says how it went, as Status does by then. A context that
// ends stops the waiting, not the reload.
func (s *Sync) Reload(ctx context.Context) error {
	err, stopped := request(ctx, s, s.reloads)
	if err = errors.Join(err, stopped); err != nil {
		return fmt.Errorf("haproxy: reload: %w", err)
	}
	return nil
}

// auditRequest is a caller who waits for an audit: it has room for one result.
type auditRequest chan auditResult

type auditResult struct {
	drift []config.Drift
	err   error
}

// Audit compares what HAProxy has with what Sync left it with, now, and returns what
// differs. That is repaired immediately, as in every audit. The error says that HAProxy
// does not respond.
func (s *Sync) Audit(ctx context.Context) ([]config.Drift, error) {
	result, err := request(ctx, s, s.audits)
	if err = errors.Join(err, result.err); err != nil {
		return nil, fmt.Errorf("haproxy: audit: %w", err)
	}
	return result.drift, nil
}

// request gives the reconciler a channel for one result, and waits for that.
func request[T any, C ~chan T](ctx context.Context, s *Sync, requests chan C) (answer T, err error) {
	r := make(C, 1)
	select {
	case requests <- r:
	case <-s.stopped:
		return answer, errStopped
	case <-ctx.Done():
		return answer, context.Cause(ctx)
	}
	select {
	case answer = <-r:
		return answer, nil
	case <-s.stopped:
		return answer, errStopped
	case <-ctx.Done():
		return answer, context.Cause(ctx)
	}
}

// errStopped is what callers get who ask when Run has ended.
var errStopped = errors.New("the agent is stopping")

func (s *Sync) setSample(sample stats.Sample) {
	s.mu.Lock()
	s.sample = sample
	s.mu.Unlock()
	s.o.OnSample(sample)
}

// updateStatus changes the status under the lock and wakes those who wait for it, if
// anything changed.
func (s *Sync) updateStatus(f func(*Status)) {
	s.mu.Lock()
	before := s.status
	f(&s.status)
	after := s.status
	if before == after {
		s.mu.Unlock()
		return
	}
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
	s.o.OnStatus(after)
}

// SetCertificates makes these what clients are served while Config.HTTPS is set, and returns immediately. HAProxy gets them without a
// reload. A name that is not among them has none any more. Before the first call HAProxy keeps what an earlier agent left it with.
//
// When all have been tried, and whenever that changes, report gets what is wrong, by name. It must not block. The caller must not change
// the certificates afterwards.
func (s *Sync) SetCertificates(certificates []*tls.Certificate, report func(problems map[string]tls.CertificateProblem)) {
	s.mu.Lock()
	s.certificates = &tls.Desired{All: certificates, Report: report}
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// SavedCertificates returns the certificates that SetCertificates has put on disk, in this process or an earlier one. It skips files that
// cannot be read or used.
func (s *Sync) SavedCertificates() []*tls.Certificate { return tls.Saved(s.o.ConfigFile) }
