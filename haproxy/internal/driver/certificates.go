package haproxy

import (
	"context"
	"slices"
	"time"
)

// acceptCertificates makes the last certificates that were given the wanted ones.
func (w *owner) acceptCertificates() {
	w.sync.mu.Lock()
	want := w.sync.certificates
	w.sync.certificates = nil
	w.sync.mu.Unlock()
	if want != nil {
		w.sites.set(want)
	}
}

// updateCopies refreshes the copies of certificate files when that is due, and makes the desired configuration name them.
func (w *owner) updateCopies(ctx context.Context) {
	if w.want == nil {
		return
	}
	binds, isChanged := w.copies.update(ctx, w.want.Binds)
	if isChanged {
		w.loading.reason, w.loading.retryAt = "a certificate has changed", time.Time{}
	}
	if !slices.Equal(binds, w.want.Binds) {
		want := *w.want
		want.Binds = binds
		w.want = &want
		w.loaded.compare(w.want)
		w.loading.wantChanged(w.want)
		w.servers.compareAll()
	}
}

// hasHTTPS reports whether the desired configuration serves the certificates of SetCertificates.
func (w *owner) hasHTTPS() bool { return w.want != nil && w.want.HTTPS != nil }
