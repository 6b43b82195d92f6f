package driver

import (
	"context"
	"slices"
	"time"
)

// acceptCertificates makes the last certificates that were given the desired ones.
func (w *reconciler) acceptCertificates() {
	w.sync.mu.Lock()
	want := w.sync.certificates
	w.sync.certificates = nil
	w.sync.mu.Unlock()
	if want != nil {
		w.sites.Set(want)
	}
}

// updateCopies refreshes the copies of certificate files when that is due, and makes the desired configuration name them.
func (w *reconciler) updateCopies(ctx context.Context) {
	if w.desired == nil {
		return
	}
	binds, isChanged := w.copies.Update(ctx, w.desired.Binds)
	if isChanged {
		w.loading.reason, w.loading.retryAt = "a certificate has changed", time.Time{}
	}
	if !slices.Equal(binds, w.desired.Binds) {
		want := *w.desired
		want.Binds = binds
		w.desired = &want
		w.loaded.compare(w.desired)
		w.loading.desiredChanged(w.desired)
		w.servers.compareAll()
	}
}

// hasHTTPS reports whether the desired configuration serves the certificates of SetCertificates.
func (w *reconciler) hasHTTPS() bool { return w.desired != nil && w.desired.HTTPS != nil }

// replaceDroppedFiles prepares a reload that takes certificate files out of service.
func (w *reconciler) replaceDroppedFiles(ctx context.Context) error {
	if !w.hasHTTPS() || !w.link.isUp() {
		return nil
	}
	dropped, err := w.sites.DroppedNames(ctx, w.link.worker, w.copies.Served)
	if err != nil || len(dropped) == 0 {
		return err
	}

	w.awaitCertificates(ctx)
	return w.sites.TakeOver(ctx, dropped)
}

// awaitCertificates waits briefly for the first SetCertificates. A starting agent may have its configuration before the keys.
func (w *reconciler) awaitCertificates(ctx context.Context) {
	const patience, interval = 3 * time.Second, 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for !w.sites.IsSet() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
			w.acceptCertificates()
		}
	}
}
