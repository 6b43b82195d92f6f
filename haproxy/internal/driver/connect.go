package driver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// link is the connection to HAProxy's newest worker.
type link struct {
	dead   <-chan struct{} // closed when the connection ends; nil: there is none
	exited <-chan struct{} // closed when HAProxy ends
	worker int             // the pid of the last one
	hasRun bool            // HAProxy has run on this node before, so clients may be waiting when it starts

	librariesLoaded time.Time // when that worker started, or a reload for newer libraries was requested

	failures int   // in a row, to connect
	err      error // of the last attempt
	retryAt  time.Time
}

func (l *link) isUp() bool { return l.dead != nil }

// connect makes sure that HAProxy runs and responds on its runtime socket.
func (w *reconciler) connect(ctx context.Context) bool {
	if w.link.isUp() {
		select {
		case <-w.link.dead:
			w.disconnect(runtime.ErrClosed)
		default:
			return true
		}
	}
	now := w.o.Now()
	if now.Before(w.link.retryAt) {
		return false
	}
	err := w.ensureRunning(ctx)
	if err == nil {
		if w.link.err != nil {
			w.o.Logger.Info("connected to haproxy's runtime API")
		}
		w.link.failures, w.link.err = 0, nil
		return true
	}
	w.link.failures++
	pause := min(w.o.RetryMin/10<<min(w.link.failures, 10), 5*time.Second)
	if w.desired == nil {
		pause = min(pause, time.Second)
	}
	w.link.retryAt = now.Add(pause)
	if ctx.Err() == nil && !errors.Is(err, errNoConfig) {
		if w.link.err == nil || w.link.err.Error() != err.Error() {
			switch {
			case errors.Is(err, errForeign):
				w.o.Logger.Info("haproxy keeps its unmanaged configuration until this node has generated one", "file", w.file.path)
			case isUnreachable(err) && (!errors.Is(err, process.ErrNotRunning) || errors.Is(err, fs.ErrPermission)):
				w.o.Logger.Error("haproxy is running, but its runtime API is not available yet", "error", err)
			case errors.Is(err, process.ErrUnresponsive):
				w.o.Logger.Warn("cannot determine whether haproxy is running", "error", err)
			default:
				w.o.Logger.Error("haproxy is not running", "error", err)
			}
		}
		w.link.err = err
	}
	return false
}

// disconnect records that HAProxy does not respond any more.
func (w *reconciler) disconnect(err error) {
	if w.link.isUp() {
		w.o.Logger.Warn("lost the connection to haproxy", "error", err)
	}
	w.link.dead, w.link.exited = nil, nil
	w.client.Close()
	w.link.retryAt = time.Time{}
	if !errors.Is(err, runtime.ErrClosed) {
		w.link.retryAt = w.o.Now().Add(100 * time.Millisecond)
	}
}

// errNoConfig means that nothing was applied yet, and an earlier agent left no file.
var errNoConfig = errors.New("there is no configuration yet")

// ensureRunning finds or starts HAProxy, with a file that is as current as it can be,
// and connects to its worker.
func (w *reconciler) ensureRunning(ctx context.Context) error {
	ran := w.o.Process.Liveness(ctx) != process.DoesNotRun
	if _, missing := exec.LookPath(w.o.Binary); missing != nil && !ran {
		return fmt.Errorf("%w: it is not installed (apt-get install haproxy)", process.ErrNotRunning)
	}
	if !ran {
		w.file.disableBusyPorts(w.desired)
		if w.link.failures > 0 && w.file.usesCertificateList() { // this needs neither the store nor a working template
			w.quarantineCertificates(ctx, w.file.lastRun())
		}
		switch {
		case w.desired != nil && w.o.Process.IsSupervised():
			return w.awaitSupervisor(ctx)
		case w.desired != nil:
			return w.startDesired(ctx)
		}
		if _, err := os.Stat(w.file.path); err != nil {
			return errNoConfig
		}
	}
	if err := w.o.Process.Start(ctx); err != nil {
		return err
	}
	if ran && isForeign(w.file.path) {
		return w.attachForeign(ctx)
	}
	err := w.attach(ctx)
	if err != nil && w.desired != nil && w.link.failures >= takeOverAfter && isUnreachable(err) {
		return w.takeOver(ctx, err)
	}
	return err
}

// errForeign means that HAProxy runs with another's file, and there is nothing yet to put in its place.
var errForeign = errors.New("haproxy runs a configuration that doproxy did not write")

// attachForeign connects to a HAProxy that runs with a file which doproxy did not write. As a rule that gives doproxy no socket:
// there is nothing to wait for.
func (w *reconciler) attachForeign(ctx context.Context) error {
	err := w.attachOnce(ctx)
	switch {
	case !isUnreachable(err) || errors.Is(err, process.ErrNotRunning) || errors.Is(err, process.ErrUnresponsive):
		return err
	case w.desired == nil:
		return errForeign
	}
	return w.takeOver(ctx, err)
}

// takeOverAfter is how many tries to connect in a row must have failed before a HAProxy
// that runs and cannot be commanded is reloaded.
const takeOverAfter = 3

// takeOver makes a HAProxy load the desired configuration that runs with a file which
// gives doproxy no socket, such as one that was written by hand.
func (w *reconciler) takeOver(ctx context.Context, cause error) error {
	d, err := w.checkedDraft(ctx)
	if err != nil {
		return errors.Join(cause, err)
	}
	if !isForeign(w.file.path) { // whose replacement is logged
		w.o.Logger.Warn("haproxy's runtime API is unavailable: reloading through the master socket", "error", cause)
	}
	return w.install(ctx, d, func() { w.markLoaded(d) })
}

// startDesired writes the desired configuration and starts HAProxy with it; if
// that cannot be, then with the last good one.
func (w *reconciler) startDesired(ctx context.Context) error {
	w.file.awaitWrite()
	before := w.file.lastRun()
	d, err := w.checkedDraft(ctx)
	if err == nil {
		err = w.file.unconfirm()
	}
	if err == nil {
		err = w.file.replace(d.content)
	}
	if err != nil {
		w.recordFailure(err)
		return w.startWith(ctx, w.lastGood(ctx, before), err)
	}
	if err := w.o.Process.Start(ctx); err != nil {
		if before != nil && !config.HasSameSkeleton(before, d.content) {
			// -c cannot see everything: an address may be taken.
			w.recordFailure(err)
			return w.startWith(ctx, before, err)
		}
		return err
	}
	w.file.confirm() // it began with this file
	w.sync.updateStatus(func(s *Status) { s.Starts++ })
	w.markLoaded(d)
	return w.attach(ctx)
}

// triesWithFile is how many tries in a row to find HAProxy running leave its supervisor the same file.
const triesWithFile = 4

// awaitSupervisor puts on disk what HAProxy's supervisor is to start it with, and returns ErrNotRunning. It is not visible
// from here why a start fails, so that the file with which HAProxy last ran comes first: the desired one is loaded when it
// runs. While it does not, the two take turns.
func (w *reconciler) awaitSupervisor(ctx context.Context) error {
	w.file.awaitWrite()
	before := w.file.lastRun()
	d, err := w.checkedDraft(ctx)
	if err != nil {
		w.recordFailure(err)
	}
	isFormer := before != nil && config.IsOwnFile(before) && w.link.failures/triesWithFile%2 == 0
	switch {
	case err == nil && (before == nil || config.HasSameSkeleton(before, d.content)):
		err = w.file.replace(d.content)
		w.file.confirm()
		w.file.saveSnapshot(d)
	case err == nil && !isFormer:
		if err = w.file.unconfirm(); err == nil { // it may be starting with the one before
			err = w.file.replace(d.content)
		}
	case before != nil:
		err = errors.Join(err, w.file.restore(w.lastGood(ctx, before)))
		w.file.confirm()
	}
	return errors.Join(w.o.Process.Start(ctx), err)
}

// renderLoaded returns the file with what HAProxy ran before and the servers as they are
// now, or what is on disk if that cannot be had.
func (w *reconciler) renderLoaded(onDisk []byte) []byte {
	if w.loaded.config == nil {
		return onDisk
	}
	cfg := w.servers.withCurrentWeights(config.WithServersOf(w.loaded.config, w.desired))
	content, err := config.RenderValid(w.loaded.template, cfg)
	if err != nil || WriteSideFiles(config.SideFilesOf(cfg, content)) != nil {
		return onDisk
	}
	return content
}

// startWith starts HAProxy with a previous file, for the reason why it cannot have
// the desired one.
func (w *reconciler) startWith(ctx context.Context, former []byte, why error) error {
	if former == nil {
		return why
	}
	if err := w.file.restore(former); err != nil {
		return errors.Join(why, err)
	}
	if err := w.o.Process.Start(ctx); err != nil {
		return errors.Join(why, err)
	}
	w.file.confirm()
	w.sync.updateStatus(func(s *Status) { s.Starts++ })
	return w.attach(ctx)
}

// attachTimeout is how long a worker that has begun may take to respond.
const attachTimeout = time.Second

// attach connects to the newest worker's runtime socket.
func (w *reconciler) attach(ctx context.Context) error {
	w.client.Close()
	wait, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	for {
		err := w.attachOnce(ctx)
		if err == nil || errors.Is(err, process.ErrNotRunning) {
			return err
		}
		if timing.Sleep(wait, 5*time.Millisecond) != nil {
			return err
		}
	}
}

func (w *reconciler) attachOnce(ctx context.Context) error {
	processes, err := w.o.Process.Processes(ctx)
	if err != nil {
		if w.o.Process.Liveness(ctx) == process.DoesNotRun {
			return fmt.Errorf("%w: %w", process.ErrNotRunning, err)
		}
		return fmt.Errorf("%w: %w", process.ErrUnresponsive, err)
	}
	info, err := w.client.Info(ctx)
	if err != nil {
		return err
	}
	if info.PID != processes.WorkerPID {
		w.client.Close()
		if slices.Contains(processes.OldWorkers, info.PID) && !w.isReady(ctx, processes.WorkerPID) {
			return fmt.Errorf("%w: it is reloading", process.ErrUnresponsive)
		}
		return &otherWorkerError{answers: info.PID, newest: processes.WorkerPID}
	}
	if err := w.client.CheckAdmin(ctx); err != nil {
		w.client.Close()
		return fmt.Errorf("%w: %w", errNotAdmin, err)
	}
	dead, err := w.client.Connect(ctx)
	if err != nil {
		return err
	}
	if w.link.worker != info.PID { // it knows nothing of what was under way with the old one
		w.holdDown(ctx)
		w.servers.forgetWorker()
		w.sampling.firstChecks = nil
		if w.link.hasRun && processes.MasterPID != w.sync.Status().MasterPID && processes.Reloads == 0 {
			w.sampling.firstChecks = &firstChecks{marked: map[string]bool{}, since: w.o.Now()}
		}
		w.link.hasRun = true
	}
	w.link.worker, w.link.dead, w.link.exited = info.PID, dead, w.o.Process.Exited()
	w.nextAudit = time.Time{}
	w.sampling.restart()
	w.sync.updateStatus(func(s *Status) {
		s.Version, s.PID, s.MasterPID, s.Connected = info.Version, info.PID, processes.MasterPID, true
	})
	began := w.o.Now().Add(-info.Uptime)
	w.link.librariesLoaded = began
	w.recognize(began, processes.Failed > 0)
	w.replaced.update(processes, began, w.loaded.layout)
	return nil
}

// isReady reports whether a worker has begun to serve.
func (w *reconciler) isReady(ctx context.Context, pid int) bool {
	ctx, cancel := context.WithTimeout(ctx, attachTimeout)
	defer cancel()
	answer, err := w.o.Process.AskWorker(ctx, pid, "show cli level")
	return err == nil && answer != ""
}

// errNotAdmin means that the socket responds, and takes no changes.
var errNotAdmin = errors.New("haproxy's socket does not have level admin")

// otherWorkerError says that the socket at doproxy's path belongs to another worker
// than the one that takes connections.
type otherWorkerError struct{ answers, newest int }

func (e *otherWorkerError) Error() string {
	return fmt.Sprintf("haproxy: worker %d responds on doproxy's socket instead of %d", e.answers, e.newest)
}

// isUnreachable reports whether a worker runs that has no socket for doproxy, or one
// without the rights that it needs. That a socket does not respond in time is another
// matter.
func isUnreachable(err error) bool {
	var other *otherWorkerError
	return errors.As(err, &other) || errors.Is(err, errNotAdmin) || errors.Is(err, fs.ErrNotExist) ||
		errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ECONNREFUSED)
}

// recognize finds out whether HAProxy, whose worker began then, runs what doproxy would
// give it: its file on disk is doproxy's, servers aside, and no reload was broken off.
// isRefused says that HAProxy has rejected the last file that it was to load.
func (w *reconciler) recognize(began time.Time, isRefused bool) {
	if before := w.file.lastRun(); isRefused && before != nil && !w.file.isConfirmed() {
		w.o.Logger.Warn("haproxy rejected a configuration while the agent was down: restored the previous file")
		if err := w.file.restore(before); err == nil {
			w.file.confirm()
		}
	}
	disk, err := readRendering(w.file.path)
	if err != nil {
		if w.loaded.config != nil {
			w.loading.reason = "its configuration file is missing"
		}
		return
	}
	if w.loaded.config == nil {
		w.loaded.state = unknownConfig
		if !config.IsOwnFile(disk) {
			w.loaded.state = foreignConfig
		}
	}
	if w.loaded.layout == nil {
		w.loaded.layout = config.InspectFile(disk)
		w.loaded.layout.IsTemplateUnknown = true
		w.certificates.ReadBefore(w.loaded.layout.Files, began)
	}
	switch {
	case !w.file.isConfirmed():
		w.o.Logger.Warn("a reload was interrupted: haproxy will reload")
		w.loading.reason = "a reload was interrupted"
	case w.loaded.config != nil && w.file.content != nil && !config.HasSameSkeleton(disk, w.file.content):
		w.loading.reason = "its configuration file was modified externally"
	}
}

// identify records that a HAProxy which ran before the agent has the desired configuration,
// if its file says so.
func (w *reconciler) identify() {
	d, err := w.draft(w.desired)
	if err != nil {
		return // load will say so
	}
	disk, err := readRendering(w.file.path)
	if err != nil || !config.HasSameSkeleton(disk, d.content) {
		return
	}
	d.stamps = w.certificates.Stamps // as they were when this worker began, as far as one can tell
	w.markLoaded(d)
	w.file.found(disk)
}
