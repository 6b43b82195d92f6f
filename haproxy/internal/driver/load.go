package driver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"text/template"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/internal/tls"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// draft is a configuration file that is not installed yet.
type draft struct {
	config    *config.Config
	content   []byte
	template  *template.Template
	layout    *config.Layout
	sideFiles []config.SideFile
	stamps    map[string]tls.FileStamp // of certificates, from before HAProxy reads them
	// isRunning means that the worker needs no reload for it. rejection is a *rejectedError if it lacks some of the desired changes.
	isRunning bool
	rejection error
}

// draft renders a configuration with the operator's template as it is now.
func (w *reconciler) draft(cfg *config.Config) (*draft, error) {
	t, err := w.o.Template()
	if err != nil {
		return nil, err
	}
	return w.draftWith(t, cfg)
}

func (w *reconciler) draftWith(t *template.Template, source *config.Config) (*draft, error) {
	cfg := w.servers.withCurrentWeights(source)
	beside := config.SideFiles(cfg)
	if err := WriteSideFiles(beside); err != nil {
		return nil, err
	}
	if cfg.HTTPS != nil {
		if err := tls.PrepareDir(w.file.path); err != nil {
			return nil, err
		}
		if !w.file.usesCertificateList() {
			if err := w.sites.Preload(); err != nil {
				return nil, err
			}
		}
	}
	content, l, err := config.RenderAndInspect(t, cfg)
	if err != nil {
		return nil, err
	}
	// Those that the content does not name are removed again.
	beside = slices.DeleteFunc(beside, func(f config.SideFile) bool { return !bytes.Contains(content, []byte(f.Path)) })
	return &draft{config: source, content: content, template: t, layout: l, sideFiles: beside, stamps: w.certificates.Stat(l.Files)}, nil
}

// earliestNextLoad returns until when further new pools gather after a load. A load costs time for every pool, so one for each of many new
// pools would take quadratic time.
func earliestNextLoad(cfg *config.Config, now time.Time) time.Time {
	const manyPools, perPool = 20, 8 * time.Millisecond
	if len(cfg.Backends) < manyPools {
		return time.Time{}
	}
	return now.Add(time.Duration(len(cfg.Backends)) * perPool)
}

// awaitFurtherPools postpones the load of very many new pools. An apply stores 60 in each transaction, so more are likely to follow.
func (w *reconciler) awaitFurtherPools(before *config.Config) {
	const veryMany, wait = 50, time.Second
	if before == nil || len(w.desired.Backends)-len(before.Backends) < veryMany {
		return
	}
	if w.loaded.state == previousConfig && !w.loading.isDue() {
		w.loading.retryAt = w.o.Now().Add(wait)
	}
}

// stopGathering has any other change than new pools loaded at once. A pool's servers may need its new settings, such as TLS.
func (w *reconciler) stopGathering() {
	isGathering := w.loading.config == nil && !w.loading.retryAt.IsZero() && w.loaded.state == previousConfig
	if isGathering && !config.OnlyAddsPools(w.loaded.config, w.desired) {
		w.loading.retryAt = time.Time{}
	}
}

// markLoaded records that HAProxy runs a draft of the desired configuration.
func (w *reconciler) markLoaded(d *draft) {
	w.loaded.config, w.loaded.source, w.loaded.template, w.converged = d.config, w.desired, d.template, nil
	w.loaded.compare(w.desired)
	failures := w.loading.failures
	w.loading.succeed()
	w.loading.retryAt = earliestNextLoad(d.config, w.o.Now())
	if d.rejection != nil {
		w.loading.failures = max(failures, 4) // a retry takes several checks, so skip the shortest pauses
		w.recordFailure(d.rejection)
	}
	if warning := config.TemplateWarning(d.template, *d.config); warning != w.sync.Status().TemplateWarning {
		passes := config.PassesProxyHeaders(d.template, *d.config)
		w.sync.updateStatus(func(s *Status) {
			s.TemplateWarning = warning
			s.PassesProxyHeaders = passes
		})
		if warning != "" {
			w.o.Logger.Warn("the custom HAProxy template is incomplete", "warning", warning)
		}
	}
	w.markFile(d)
}

// markFile records that HAProxy runs this file.
func (w *reconciler) markFile(d *draft) {
	w.loaded.layout, w.loaded.sideFiles, w.byReload.reason = d.layout, d.sideFiles, ""
	w.servers.compareAll()
	w.certificates.Read(d.layout.Files, d.stamps)
	w.file.saveSnapshot(d)
}

// recordFailure notes why HAProxy does not run the desired configuration, and when it is tried again. It names that time only where it
// is kept: while HAProxy does not run, each search for it is an attempt, and a file over which it ended waits for an operator.
func (w *reconciler) recordFailure(err error) {
	pause := w.loading.fail(err, w.desired, w.o)
	attributes := []any{"error", err}
	if w.link.isUp() && !errors.Is(err, w.crashed.err) {
		attributes = append(attributes, "retry_in", pause)
	}
	w.o.Logger.Error("haproxy's configuration failed to load", attributes...)
}

// reloadNow answers the callers of Sync.Reload.
func (w *reconciler) reloadNow(ctx context.Context) error {
	w.acceptPending()
	if w.desired == nil {
		return errors.New("there is nothing to load yet: the inventory has not been read")
	}
	w.copies.Refresh()
	w.updateCopies(ctx)
	w.link.retryAt = time.Time{} // HAProxy may have been restarted since the last attempt to connect
	if !w.connect(ctx) {
		return process.ErrNotRunning
	}
	w.loading.reason = "requested by an operator"
	w.crashed.clear()
	return w.copies.Explain(w.load(ctx))
}

// load makes HAProxy run the desired configuration: checked, written, reloaded,
// confirmed. When it fails the last good file is put back, and the failure is
// noted.
func (w *reconciler) load(ctx context.Context) error {
	w.file.awaitWrite()
	err := w.tryLoad(ctx)
	if err != nil && ctx.Err() == nil && !errors.Is(err, errCoalesced) {
		w.recordFailure(err)
	}
	return cmp.Or(err, w.loading.err) // it may have loaded only a part
}

// runsSkeletonOf reports whether HAProxy needs no reload for a draft. The file alone does not show that: it may still lack the servers
// that were added at run time, and so their options.
func (w *reconciler) runsSkeletonOf(d *draft) bool {
	if config.EqualExceptMaps(d.content, w.file.content) { // it lacks no server
		return true
	}
	return config.HasSameSkeleton(d.content, w.file.content) &&
		(w.file.changedAt.IsZero() || config.HasSameSkeleton(d.content, w.renderLoaded(w.file.content)))
}

func (w *reconciler) tryLoad(ctx context.Context) error {
	w.holdDown(ctx)
	// Servers may just have been ordered away or in: the new worker starts with
	// what the file says, so the file says what is desired now.
	d, err := w.checkedDraft(ctx)
	if err != nil {
		return err
	}
	if d.isRunning {
		d.stamps = w.certificates.Stamps
		reason := w.byReload.reason
		w.markLoaded(d)
		w.byReload.reason = reason
		return nil
	}
	if err := w.coalesce(d); err != nil {
		return err
	}
	return w.install(ctx, d, func() { w.markLoaded(d) })
}

// loadServers brings servers that HAProxy cannot be given at run time. The rest
// of its configuration stays, though another may be desired.
func (w *reconciler) loadServers(ctx context.Context) {
	if w.loaded.config == nil {
		return // it loads the wanted configuration as soon as it can
	}
	w.file.awaitWrite()
	w.byReload.attempts++
	w.holdDown(ctx)
	d, err := w.draftWith(w.loaded.template, w.loaded.target(w.desired, nil))
	if err == nil {
		err = w.check(ctx, d)
	}
	if err == nil {
		w.o.Logger.Info("reloading haproxy for servers that cannot be added at run time", "reason", w.byReload.reason)
		err = w.install(ctx, d, func() { w.markFile(d) })
	}
	if err != nil && ctx.Err() == nil {
		w.byReload.last = w.o.Now()
		w.o.Logger.Error("the reload to add servers failed", "error", err, "retry_in", w.byReload.dueAt(w.o).Sub(w.o.Now()))
	}
	w.byReload.err = err
}

// install writes a checked file and reloads HAProxy with it. markInstalled is called as
// soon as HAProxy runs it. After an error HAProxy runs what it ran before, and the file
// on disk says so.
func (w *reconciler) install(ctx context.Context, d *draft, markInstalled func()) error {
	if err := w.replaceDroppedFiles(ctx); err != nil { // the reload may be what repairs the worker
		w.o.Logger.Warn("cannot load certificates before the reload", "error", err)
	}
	before := w.file.lastRun()
	if err := w.file.unconfirm(); err != nil {
		return err
	}
	if err := w.file.replace(d.content); err != nil {
		return err
	}
	if err := w.reloadProcess(ctx); err != nil {
		return w.restoreFile(ctx, d, before, err)
	}
	w.file.confirm()
	w.byReload.last = w.o.Now()
	w.link.dead = nil
	err := w.attach(ctx)
	if errors.Is(err, process.ErrNotRunning) { // the new worker ended as it began
		return w.restoreFile(ctx, d, before, fmt.Errorf("%w: %w", runtime.ErrEnded, err))
	}
	if isUnreachable(err) && before != nil {
		return w.rollBack(ctx, before, err)
	}
	w.sync.updateStatus(func(s *Status) { s.Reloads++ })
	removeSideFiles(w.file.path, d.content)
	previous := w.certificates.Files
	markInstalled()
	w.copies.RemoveUnused(ctx, previous, w.certificates.Files, w.desired.Binds)
	if err != nil {
		w.disconnect(err)
		return nil // HAProxy took it; that it does not answer is for connect
	}
	return w.audit(ctx)
}

// restoreFile restores the file from before a reload that failed, and returns why it did.
func (w *reconciler) restoreFile(ctx context.Context, d *draft, before []byte, err error) error {
	if restoreErr := w.file.restore(w.lastGood(ctx, before)); restoreErr != nil {
		return errors.Join(err, restoreErr)
	}
	switch {
	case errors.Is(err, runtime.ErrEnded): // it starts again with the file from before
		err = fmt.Errorf("%w (once that is fixed: doproxy reload)", err)
		if writeErr := w.crashed.set(d.content, err); writeErr != nil {
			w.o.Logger.Warn("cannot save the configuration that made haproxy exit", "error", writeErr)
		}
		w.file.confirm()
	case errors.Is(err, runtime.ErrReloadFailed):
		w.file.confirm()
	default:
		w.loading.reason = "the result of the last reload is unknown"
	}
	return err
}

func (w *reconciler) reloadProcess(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.o.ReloadTimeout)
	defer cancel()
	return w.o.Process.Reload(ctx)
}

// rollBack brings back the file from before a reload after which HAProxy runs and
// cannot be commanded, which haproxy -c does not foresee.
func (w *reconciler) rollBack(ctx context.Context, before []byte, cause error) error {
	cause = fmt.Errorf("haproxy's runtime API was unavailable with the new configuration, so it was rolled back: %w", cause)
	if err := w.file.restore(w.lastGood(ctx, before)); err != nil {
		return errors.Join(cause, err)
	}
	if err := w.reloadProcess(ctx); err != nil {
		w.loading.reason = "the result of the last reload is unknown"
		return errors.Join(cause, err)
	}
	w.byReload.last = w.o.Now()
	if err := w.attach(ctx); err != nil {
		w.disconnect(err)
	}
	return cause
}
