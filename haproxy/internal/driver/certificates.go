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
