package haproxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"text/template"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// draft is a configuration file that is not installed yet.
type draft struct {
	content  []byte
	template *template.Template
	layout   *layout
	beside   []sideFile
	stamps   map[string]fileStamp // of certificates, from before HAProxy reads them
}

// draft renders a configuration with the operator's template as it is now.
func (w *owner) draft(cfg *Config) (*draft, error) {
	t, err := w.o.Template()
	if err != nil {
		return nil, err
	}
	return w.draftWith(t, cfg)
}

func (w *owner) draftWith(t *template.Template, cfg *Config) (*draft, error) {
	cfg = w.servers.withCurrentWeights(cfg)
	beside := sideFiles(cfg)
	if err := writeSideFiles(beside); err != nil {
		return nil, err
	}
	if cfg.HTTPS != nil {
		if err := prepareHTTPS(w.file.path); err != nil {
			return nil, err
		}
		if err := w.sites.preloadCertificates(); err != nil {
			return nil, err
		}
	}
	content, err := Render(t, *cfg)
	if err != nil {
		return nil, err
	}
	// Those that the content does not name are removed again.
	beside = slices.DeleteFunc(beside, func(f sideFile) bool { return !bytes.Contains(content, []byte(f.path)) })
	l := inspect(t, cfg, content)
	return &draft{content, t, l, beside, w.certificates.look(l.files)}, nil
}

// check has HAProxy check a draft in a file of its own, and makes sure that no valid certificate is lost.
func (w *owner) check(ctx context.Context, d *draft) error {
	if w.ended.err != nil && hasSameSkeleton(w.ended.content, d.content) {
		return w.ended.err
	}
	if err := w.file.checkAddresses(w.want, d.content); err != nil {
		return err
	}
	file := draftPath(w.file.path)
	if err := os.WriteFile(file, d.content, 0o600); err != nil {
		return err
	}
	defer os.Remove(file)
	if err := w.checker.check(ctx, w.o.Binary, file); err != nil || !w.link.isUp() {
		return err
	}
	return w.certificates.refuseEnded(ctx, d.stamps)
}

// markLoaded notes that HAProxy runs the wanted configuration.
func (w *owner) markLoaded(d *draft) {
	w.loaded.config, w.loaded.template, w.loaded.state = w.want, d.template, currentConfig
	w.loading.succeed()
	if warning := TemplateWarning(d.template, *w.want); warning != w.sync.Status().TemplateWarning {
		w.sync.updateStatus(func(s *Status) { s.TemplateWarning = warning })
		if warning != "" {
			w.o.Logger.Warn("the custom HAProxy template is incomplete", "warning", warning)
		}
	}
	w.markFile(d)
}

// markFile notes that HAProxy runs this file.
func (w *owner) markFile(d *draft) {
	w.loaded.layout, w.loaded.beside, w.byReload.reason = d.layout, d.beside, ""
	w.servers.compareAll()
	w.certificates.read(d.layout.files, d.stamps)
}

// noteFailure notes why HAProxy does not run the wanted configuration, and when it is tried again. It names that time only where it
// is kept: while HAProxy does not run, each search for it is an attempt, and a file over which it ended waits for a person.
func (w *owner) noteFailure(err error) {
	pause := w.loading.fail(err, w.want, w.o)
	attributes := []any{"error", err}
	if w.link.isUp() && !errors.Is(err, w.ended.err) {
		attributes = append(attributes, "retry_in", pause)
	}
	w.o.Logger.Error("haproxy's configuration failed to load", attributes...)
}

// reloadNow answers a caller of Sync.Reload.
func (w *owner) reloadNow(ctx context.Context) error {
	w.acceptPending()
	if w.want == nil {
		return errors.New("there is nothing to load yet: the inventory has not been read")
	}
	w.copies.refresh()
	w.updateCopies(ctx)
	w.link.retryAt = time.Time{} // HAProxy may have been restarted since the last attempt to connect
	if !w.connect(ctx) {
		return ErrNotRunning
	}
	w.loading.reason = "requested by an operator"
	w.ended.clear()
	return w.copies.explain(w.load(ctx))
}

// load makes HAProxy run the wanted configuration: checked, written, reloaded,
// confirmed. When it fails the last good file is put back, and the failure is
// noted.
func (w *owner) load(ctx context.Context) error {
	w.file.awaitWrite()
	err := w.tryLoad(ctx)
	if err != nil && ctx.Err() == nil {
		w.noteFailure(err)
	}
	return err
}

// runsSkeletonOf reports whether HAProxy needs no reload for a draft. The file alone does not show that: it may still lack the servers
// that were added at run time, and so their options.
func (w *owner) runsSkeletonOf(d *draft) bool {
	return hasSameSkeleton(d.content, w.file.content) && (w.file.changedAt.IsZero() || hasSameSkeleton(d.content, w.lastGood(w.file.content)))
}

func (w *owner) tryLoad(ctx context.Context) error {
	w.holdDown(ctx)
	// Servers may just have been ordered away or in: the new worker starts with
	// what the file says, so the file says what is wanted now.
	d, err := w.draft(w.want)
	if err != nil {
		return err
	}
	if w.loaded.config != nil && w.loading.reason == "" && w.runsSkeletonOf(d) {
		// Written in other words, but the same for HAProxy.
		d.stamps = w.certificates.stamps
		reason := w.byReload.reason
		w.markLoaded(d)
		w.byReload.reason = reason
		return nil
	}
	if err := w.check(ctx, d); err != nil {
		return err
	}
	return w.install(ctx, d, func() { w.markLoaded(d) })
}

// loadServers brings servers that HAProxy cannot be given at run time. The rest
// of its configuration stays, though another may be wanted.
func (w *owner) loadServers(ctx context.Context) {
	if w.loaded.config == nil {
		return // it loads the wanted configuration as soon as it can
	}
	w.file.awaitWrite()
	w.byReload.attempts++
	w.holdDown(ctx)
	d, err := w.draftWith(w.loaded.template, w.loaded.target(w.want, nil))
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
func (w *owner) install(ctx context.Context, d *draft, markInstalled func()) error {
	before := w.file.lastRun()
	if err := w.file.unconfirm(); err != nil {
		return err
	}
	if err := w.file.replace(d.content); err != nil {
		return err
	}
	if err := w.reloadProcess(ctx); err != nil {
		return w.putBack(d, before, err)
	}
	w.file.confirm()
	w.byReload.last = w.o.Now()
	w.link.dead = nil
	err := w.attach(ctx)
	if errors.Is(err, ErrNotRunning) { // the new worker ended as it began
		return w.putBack(d, before, fmt.Errorf("%w: %w", runtime.ErrEnded, err))
	}
	if isUnreachable(err) && before != nil {
		return w.rollBack(ctx, before, err)
	}
	w.sync.updateStatus(func(s *Status) { s.Reloads++ })
	removeSideFiles(w.file.path, d.content)
	previous := w.certificates.files
	markInstalled()
	w.copies.removeUnusedCopies(ctx, previous, w.certificates.files, w.want.Binds)
	if err != nil {
		w.disconnect(err)
		return nil // HAProxy took it; that it does not answer is for connect
	}
	return w.audit(ctx)
}

// putBack restores the file from before a reload that failed, and returns why it did.
func (w *owner) putBack(d *draft, before []byte, err error) error {
	if restoreErr := w.file.restore(w.lastGood(before)); restoreErr != nil {
		return errors.Join(err, restoreErr)
	}
	switch {
	case errors.Is(err, runtime.ErrEnded): // it starts again with the file from before
		err = fmt.Errorf("%w (once that is fixed: doproxy reload)", err)
		if writeErr := w.ended.set(d.content, err); writeErr != nil {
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

func (w *owner) reloadProcess(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.o.ReloadTimeout)
	defer cancel()
	return w.o.Process.Reload(ctx)
}

// rollBack brings back the file from before a reload after which HAProxy runs and
// cannot be commanded, which haproxy -c does not foresee.
func (w *owner) rollBack(ctx context.Context, before []byte, cause error) error {
	cause = fmt.Errorf("haproxy's runtime API was unavailable with the new configuration, so it was rolled back: %w", cause)
	if err := w.file.restore(w.lastGood(before)); err != nil {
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
