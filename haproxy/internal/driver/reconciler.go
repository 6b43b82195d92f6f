package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/internal/tls"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/inventory"
)

// reconciler is the state of the goroutine that owns HAProxy. No other goroutine reads it.
type reconciler struct {
	o      Options
	sync   *Sync
	client *runtime.Client

	desired         *config.Config // nil before the first Apply
	desiredRevision int64
	// invalid is why the configuration last applied was rejected outright; what
	// was desired before still is.
	invalid error
	// converged is the desired configuration whose servers and maps the worker has accepted, or nil.
	converged *config.Config

	link    link
	loaded  loaded
	loading loading
	// byReload is what is to be done about servers that only a reload brings.
	byReload serverReload

	servers servers
	maps    runtimeMaps
	sites   *tls.Sites
	file    configFile
	crashed crashedConfig
	// certificates are those that HAProxy has read.
	certificates *tls.Watcher
	copies       *tls.Copies

	sampling sampling
	replaced oldWorkers
	streams  streamDrains
	capacity capacity
	// frontendErr is why the last audit could not reopen a frontend, such as a port that another process has taken.
	frontendErr error

	reloads   []reloadRequest // wait for the next reload
	audits    []auditRequest  // wait for the next audit
	nextAudit time.Time
}

// Run keeps HAProxy in the desired state until the context ends; then it writes
// what is not yet on disk and returns nil. HAProxy runs on. Run may be called
// once.
func (s *Sync) Run(ctx context.Context) error {
	defer close(s.stopped)
	w := newReconciler(s)
	w.link.hasRun = config.IsOwnFile(w.file.lastRun())
	former := FormerFile(s.o.ConfigFile)
	s.updateStatus(func(st *Status) {
		*st = Status{State: Starting, Since: s.o.Now(), Wanted: st.Wanted, FormerFile: former}
	})
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-timer.C:
		case <-w.link.dead:
		case <-w.link.exited:
			w.disconnect(runtime.ErrClosed)
		case result := <-w.file.written:
			w.endWrite(result)
		case r := <-s.reloads:
			w.reloads = append(w.reloads, r)
		case r := <-s.audits:
			w.audits = append(w.audits, r)
			w.nextAudit = time.Time{}
		case r := <-w.sampling.done:
			w.endSample(r)
		}
		var reloaded []reloadRequest
		var reloadErr error
		if now := s.o.Now(); ctx.Err() == nil && len(w.reloads) > 0 && !w.notBeforeReload(now).After(now) {
			if reloadErr = w.reloadNow(ctx); !errors.Is(reloadErr, errCoalesced) {
				reloaded, w.reloads = w.reloads, nil
			}
		}
		if ctx.Err() != nil {
			break
		}
		next := w.step(ctx)
		timer.Reset(next.Sub(s.o.Now()))
		w.failAudits(process.ErrNotRunning) // none was to be had
		// Only now does the status say what came of a reload, also that HAProxy has ended over it.
		for _, r := range reloaded {
			r <- reloadErr
		}
	}
	w.writeLast()
	w.sampling.close()
	w.failAudits(errStopped)
	w.client.Close()
	s.o.Process.Close()
	return nil
}

func newReconciler(s *Sync) *reconciler {
	w := &reconciler{
		o: s.o, sync: s, client: s.o.Process.Client(s.o.AdminSocket),
		servers: newServers(),
		file:    newConfigFile(s.o),
		crashed: readCrashed(s.o.ConfigFile + ".ended"),
	}
	w.servers.o, w.servers.loaded, w.servers.file, w.servers.byReload = s.o, &w.loaded, &w.file, &w.byReload
	w.sampling = newSampling(s.o, &w.servers)
	w.maps = runtimeMaps{client: w.client, file: &w.file, secretKey: s.secret + "?"}
	host := tls.Host{
		ConfigFile: s.o.ConfigFile, Binary: s.o.Binary, Client: w.client, Checker: w.file.checker, Logger: s.o.Logger, Now: s.o.Now,
		RequestReload: func(reason string) { w.loading.reason = reason },
		RefreshCopies: func() { w.copies.Refresh() },
	}
	w.sites, w.copies, w.certificates = tls.NewSites(host), tls.NewCopies(host, s.o.AuditInterval), tls.NewWatcher(host)
	return w
}

// failAudits answers those who wait for an audit that there was none.
func (w *reconciler) failAudits(err error) {
	for _, waiting := range w.audits {
		waiting <- auditResult{nil, err}
	}
	w.audits = nil
}

// step does what is due and returns when it is to be called again at the
// latest.
func (w *reconciler) step(ctx context.Context) time.Time {
	w.acceptPending()
	w.acceptCertificates()
	w.updateCopies(ctx)
	if w.connect(ctx) {
		w.reconcile(ctx)
	}
	w.writeIfDue()
	w.publish()
	return w.nextStep()
}

// acceptPending makes the last applied configuration the desired one.
func (w *reconciler) acceptPending() {
	p := w.sync.takePending()
	if p == nil {
		return
	}
	separateIDs(w.desired, &p.config)
	// Nothing that is not valid gets further than this: neither into the file
	// nor into a command.
	w.desiredRevision = p.revision
	var differ []string
	if differ, w.invalid = config.ValidateChange(w.desired, &p.config); w.invalid != nil {
		w.o.Logger.Error("rejecting an invalid haproxy configuration", "revision", p.revision, "error", w.invalid)
		return
	}
	if w.desired == nil {
		w.link.retryAt = time.Time{}
	}
	w.servers.beginRamps(w.desired, &p.config, w.o.Now())
	w.servers.scheduleDrainedCuts(&p.config, w.o)
	w.servers.findUnusual(&p.config)
	w.recordDrains()
	w.copies.Use(&p.config, w.desired)
	before := w.desired
	w.desired, w.servers.desired = &p.config, &p.config
	w.servers.advanceRamps() // a file may be written before the next converge
	w.servers.updatePanic(w.sampling.last)
	w.loaded.compare(w.desired)
	if differ == nil || w.loaded.state != currentConfig {
		w.servers.compareAll()
	}
	w.servers.compare(differ...)
	w.loading.desiredChanged(w.desired)
	w.awaitFurtherPools(before)
	w.stopGathering()
	w.file.markChanged()
}

// reconcile does what is due while HAProxy responds.
func (w *reconciler) reconcile(ctx context.Context) {
	// Twice at most: when a change is rejected, HAProxy is asked what it has,
	// and the change is worked out again.
	for range 2 {
		if !w.o.Now().Before(w.nextAudit) {
			if err := w.audit(ctx); err != nil {
				w.disconnect(err)
				return
			}
		}
		if w.desired == nil {
			break
		}
		w.loadIfDue(ctx)
		if !w.link.isUp() {
			return
		}
		if w.loaded.state == foreignConfig {
			break // what is in it serves until HAProxy has taken doproxy's configuration
		}
		if w.o.Now().Before(w.servers.nextConverge) {
			break
		}
		err := w.converge(ctx)
		if err == nil {
			w.loading.rejections, w.loading.rejectedReloads = 0, 0
			break
		}
		var refusal *runtime.CommandError
		if !errors.As(err, &refusal) {
			w.disconnect(err)
			return
		}
		w.o.Logger.Warn("haproxy rejected a change at run time", "command", refusal.Command, "answer", refusal.Answer)
		w.loading.countRejection(err, w.desired, w.o)
		w.nextAudit = w.o.Now()
	}
	if w.hasHTTPS() {
		if err := w.sites.Converge(ctx, w.link.worker, w.loaded.isLatest && w.loaded.config.HTTPS != nil); err != nil {
			w.disconnect(err)
			return
		}
	}
	w.limitConnections(ctx)
	w.sampleIfDue(ctx)
}

// loadIfDue makes HAProxy load a file if one is due.
func (w *reconciler) loadIfDue(ctx context.Context) {
	if w.loaded.state == unknownConfig && !w.loading.isDue() {
		w.identify()
	}
	switch now := w.o.Now(); {
	case w.mustLoad() && !now.Before(w.loading.retryAt):
		_ = w.load(ctx) // noted in loading
	case w.byReload.reason != "" && !now.Before(w.notBeforeReload(w.byReload.dueAt(w.o))):
		w.loadServers(ctx)
	}
}

// mustLoad reports whether HAProxy has to load the desired configuration: more than servers
// differs from what it runs, or something asks for a reload all the same.
func (w *reconciler) mustLoad() bool { return w.loaded.state != currentConfig || w.loading.isDue() }

// nextStep returns when step must be called again.
func (w *reconciler) nextStep() time.Time {
	if !w.link.isUp() {
		return w.link.retryAt
	}
	next := w.nextAudit
	earlier := func(t time.Time) {
		if t.Before(next) {
			next = t
		}
	}
	if !w.sampling.isBusy {
		earlier(w.sampling.next)
	}
	if w.desired != nil && w.loaded.state != foreignConfig {
		earlier(w.servers.nextConverge)
	}
	if at, ok := w.copies.DueAt(); ok {
		earlier(at)
	}
	if at, ok := w.sites.DueAt(); ok {
		earlier(at)
	}
	if w.desired != nil && w.mustLoad() {
		earlier(w.loading.retryAt)
	}
	if w.byReload.reason != "" {
		earlier(w.notBeforeReload(w.byReload.dueAt(w.o)))
	}
	if len(w.reloads) > 0 {
		earlier(w.notBeforeReload(w.o.Now()))
	}
	if at, ok := w.file.dueAt(); ok && w.loaded.config != nil {
		earlier(at)
	}
	return next
}

// publish brings Status up to date.
func (w *reconciler) publish() {
	now := w.o.Now()
	held := w.servers.held()
	linkErr := w.link.err
	if errors.Is(linkErr, errForeign) {
		linkErr = nil // it is as it should be
	}
	w.sync.updateStatus(func(s *Status) {
		state := Starting
		switch {
		case w.frontendErr != nil:
			state = Failed
		case w.link.isUp():
			state = Running
		case errors.Is(w.link.err, process.ErrUnresponsive) && s.State == Starting && w.link.worker == 0: // an agent that begins during a reload
		case linkErr != nil || w.loading.err != nil || s.Starts > 0:
			state = Failed
		}
		if s.State != state {
			s.State, s.Since = state, now
		}
		text := ""
		s.DiskFix = ""
		failure := cmp.Or(w.invalid, linkErr, w.frontendErr, w.loading.err, w.byReload.unmet(), w.file.err)
		if err := w.copies.Explain(failure); err != nil {
			text, s.DiskFix = err.Error(), inventory.DiskFix(err)
		}
		items := ""
		if rejected, ok := errors.AsType[*rejectedError](failure); ok {
			items = strings.Join(rejected.items(), " ")
		}
		if s.RejectedItems != items {
			s.RejectedItems, s.OthersApplied = items, 0
		}
		s.IsCertificateStale = failure == nil && text != ""
		if s.Error != text {
			s.Error, s.ErrorAt = text, now
		}
		s.Wanted, s.Held, s.Connected = w.desiredRevision, held, w.link.isUp()
		if !w.mustLoad() || w.loaded.isLatest && items != "" {
			s.Certificates = w.copies.Served
		}
		s.IsOverloaded = now.Sub(w.capacity.fullAt) < overloadSamples*w.o.StatsInterval
		s.Replaced, s.BusyPorts = len(w.replaced.byPID), w.file.busy.String()
		if w.loaded.layout != nil {
			s.Binds = w.loaded.layout.Binds
		}
	})
}

// crashedConfig is a file over which HAProxy ended, and why. It is not tried again before
// an operator requests a reload. A copy on disk keeps the next agent from trying it.
type crashedConfig struct {
	path    string
	content []byte
	err     error // nil: there is none
}

func readCrashed(path string) crashedConfig {
	content, err := os.ReadFile(path)
	if err != nil {
		return crashedConfig{path: path}
	}
	return crashedConfig{path, content, fmt.Errorf("%w on the last attempt (once that is fixed: doproxy reload)", runtime.ErrEnded)}
}

func (e *crashedConfig) set(content []byte, err error) error {
	e.content, e.err = content, err
	return os.WriteFile(e.path, content, 0o600)
}

func (e *crashedConfig) clear() {
	e.content, e.err = nil, nil
	_ = os.Remove(e.path)
}
