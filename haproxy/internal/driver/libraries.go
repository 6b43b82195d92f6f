package driver

import (
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// reloadForLibraries requests a reload if OpenSSL has been replaced since the worker started. The master then executes itself again, which
// loads the new files. Only root can see which files HAProxy has mapped, so this compares times.
func (w *reconciler) reloadForLibraries() {
	if w.loaded.config == nil {
		return
	}
	now := w.o.Now()
	for _, pattern := range w.o.Libraries {
		files, _ := filepath.Glob(pattern)
		for _, file := range files {
			// A time in the future, after the clock was set back, would cause a reload at every audit.
			if at := installedAt(file); at.After(w.link.librariesLoaded) && !at.After(now) {
				w.o.Logger.Info("OpenSSL has been replaced on disk: haproxy will reload", "file", file)
				w.loading.reason = "OpenSSL has been replaced"
				w.link.librariesLoaded = now
			}
		}
	}
}

// installedAt returns when a file's inode last changed, or the zero time. dpkg keeps the modification time that the package has.
func installedAt(file string) time.Time {
	var stat unix.Stat_t
	if unix.Stat(file, &stat) != nil {
		return time.Time{}
	}
	return time.Unix(stat.Ctim.Unix())
}
