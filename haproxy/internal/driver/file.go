package driver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"text/template"
	"time"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/process"
	"github.com/doproxy/doproxy/haproxy/internal/tls"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory/secret"
)

// configFile is the reconciler's view of the configuration file. While only servers change it
// is written in a goroutine, one write at a time, so that a disk that is slow to sync
// does not hold up a change.
type configFile struct {
	path   string
	logger *slog.Logger
	now    func() time.Time
	quiet  time.Duration // see Options.FlushInterval

	binary  string
	checker tls.Checker

	// busy are the ports whose binds are disabled on disk, but not in content. It must not change during a write.
	busy busyPorts

	// changedAt is since when HAProxy runs what is not in the file; zero: nothing. lastChange is when that changed last.
	changedAt, lastChange time.Time
	retryAt               time.Time        // after a write that failed
	content               []byte           // as last written or found; nil: not known
	stat                  os.FileInfo      // from when isEdited last read that content; nil: it has not
	written               chan writeResult // gets the result of the write that is under way; nil: there is none
	err                   error            // why the file is behind what HAProxy runs
}

type writeResult struct {
	content []byte
	err     error
	// mismatches are the backends whose servers the file gives other options than they
	// got at run time, and which.
	mismatches map[string]string
	sideFiles  []config.SideFile // that content names
}

func newConfigFile(o Options) configFile {
	return configFile{
		path: o.ConfigFile, logger: o.Logger, now: o.Now, quiet: o.FlushInterval, busy: readBusyPorts(o.ConfigFile),
		binary: o.Binary, checker: tls.Checker{Socket: o.CheckSocket},
	}
}

// markerPath is the file that exists while the configuration file may not be what HAProxy runs. It has the content with
// which HAProxy last ran, as far as anyone knows; that of older agents is empty.
func (f *configFile) markerPath() string { return f.path + ".unconfirmed" }

// unconfirm notes on disk that HAProxy may not run what is in the file, and keeps what it runs.
func (f *configFile) unconfirm() error {
	return renameio.WriteFile(f.markerPath(), f.lastRun(), 0o600, renameio.WithTempDir(filepath.Dir(f.path)))
}

// lastRun returns the content with which HAProxy last ran, as far as anyone knows; nil: there is none.
func (f *configFile) lastRun() []byte {
	for _, path := range []string{f.markerPath(), f.path} {
		if content, err := readRendering(path); err == nil && len(content) > 0 {
			return content
		}
	}
	return nil
}

// confirm notes on disk that HAProxy runs what is in the file.
func (f *configFile) confirm() {
	if err := os.Remove(f.markerPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.logger.Warn("cannot remove the reload marker", "error", err)
	}
}

func (f *configFile) isConfirmed() bool {
	_, err := os.Stat(f.markerPath())
	return err != nil
}

// markChanged records that HAProxy runs, or is to run, what is not in the file.
func (f *configFile) markChanged() {
	f.lastChange = f.now()
	if f.changedAt.IsZero() {
		f.changedAt = f.lastChange
	}
}

const (
	// maxQuiet is how many quiet times the file may be behind while changes continue.
	maxQuiet = 5
	// quietBytes are some thousand servers. The quiet time counts once for each, so that writing takes the same share of the time for
	// any file.
	quietBytes = 150_000
)

// DueAt is when the file is to be written, if it is.
func (f *configFile) dueAt() (at time.Time, isDue bool) {
	if f.changedAt.IsZero() || f.written != nil {
		return time.Time{}, false
	}
	quiet := f.quiet * time.Duration(max(1, len(f.content)/quietBytes))
	at = f.lastChange.Add(quiet)
	if latest := f.changedAt.Add(maxQuiet * quiet); latest.Before(at) {
		at = latest
	}
	at = timing.Later(f.retryAt, at)
	return at, true
}

// beginWrite renders and writes in the background. HAProxy checks the content first, unless the worker has accepted all that is new in it.
func (f *configFile) beginWrite(t *template.Template, cfg *config.Config, isAccepted bool) {
	f.changedAt = time.Time{}
	written := make(chan writeResult, 1)
	f.written = written
	before := f.content
	go func() {
		content, strayed, err := config.RenderServers(t, cfg)
		var beside []config.SideFile
		if err == nil {
			beside = config.SideFilesOf(cfg, content)
			err = WriteSideFiles(beside) // the map of settings follows the servers
		}
		if err == nil && !bytes.Equal(content, before) {
			// A custom template may derive other lines from the servers, which the worker has not seen.
			if !isAccepted || t != config.Builtin && !config.HasSameSkeleton(content, before) {
				err = f.validate(context.Background(), content) // the last write follows the end of the agent's context
			}
			if err == nil {
				err = f.write(content)
			}
		}
		written <- writeResult{content, err, strayed, beside}
	}()
}

// retryWrite is how long to wait after a write that failed, and retryRejected after one whose content HAProxy rejected.
const retryWrite, retryRejected = time.Second, 5 * time.Second

// endWrite takes the result of beginWrite.
func (f *configFile) endWrite(r writeResult) {
	f.written = nil
	if f.err = r.err; r.err != nil {
		f.logger.Error("cannot write haproxy's configuration", "error", r.err)
		f.markChanged()
		if _, isRejected := errors.AsType[*process.FileError](r.err); isRejected {
			f.retryAt = f.now().Add(retryRejected)
		} else {
			f.content, f.retryAt = nil, f.now().Add(retryWrite)
		}
		return
	}
	f.content, f.stat = r.content, nil
}

// isEdited reports whether another changed the file since it was last written.
func (f *configFile) isEdited() bool {
	if f.written != nil || f.content == nil {
		return false
	}
	st, err := os.Stat(f.path)
	if err != nil {
		return true
	}
	if f.stat != nil && os.SameFile(st, f.stat) && st.Size() == f.stat.Size() && st.ModTime().Equal(f.stat.ModTime()) {
		return false
	}
	content, err := readRendering(f.path)
	if err == nil && bytes.Equal(content, f.content) {
		f.stat = st
		return false
	}
	return true
}

// found records that HAProxy runs what was found in the file.
func (f *configFile) found(content []byte) {
	f.content, f.stat = content, nil
	f.markChanged()
}

// replace writes the file now, if it does not have this content.
func (f *configFile) replace(content []byte) error {
	f.changedAt = time.Time{}
	if f.content != nil && bytes.Equal(content, f.content) && !f.isEdited() {
		return nil
	}
	if err := f.write(content); err != nil {
		f.content = nil
		f.markChanged()
		return err
	}
	f.content, f.stat, f.err = content, nil, nil
	return nil
}

// restore puts a previous content back; nil removes the file.
func (f *configFile) restore(content []byte) error {
	if content != nil {
		return f.replace(content)
	}
	f.content, f.stat = nil, nil
	if err := os.Remove(f.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// write replaces the file atomically; it is on disk when this returns. A file that
// doproxy did not write is copied before.
func (f *configFile) write(content []byte) error {
	kept, err := copyForeign(f.path)
	if err != nil {
		return fmt.Errorf("back up %s, which doproxy did not write: %w", f.path, err)
	}
	if kept != "" {
		f.logger.Warn("replacing a configuration file of haproxy that doproxy did not write", "file", f.path, "copy", kept)
	}
	content = f.busy.disableBinds(content)
	if err := writeConfig(f.path, content); err != nil {
		return fmt.Errorf("write %s: %w", f.path, err)
	}
	return nil
}

// writeConfig replaces a file and keeps its permissions, unless they would let every user read passwords.
func writeConfig(path string, content []byte) error {
	mode := fileMode(content)
	options := []renameio.Option{renameio.WithTempDir(filepath.Dir(path)), renameio.WithPermissions(mode)}
	const worldReadable = 0o004
	if stat, err := os.Stat(path); err == nil && (mode&worldReadable != 0 || stat.Mode()&worldReadable == 0) {
		options = append(options, renameio.WithExistingPermissions())
	}
	file, err := renameio.NewPendingFile(path, options...)
	if err != nil {
		return err
	}
	defer func() { _ = file.Cleanup() }()
	if _, err := file.Write(content); err != nil {
		return err
	}
	return file.CloseAtomicallyReplace()
}

// fileMode is that of a configuration file. One with passwords is for its owner alone.
func fileMode(content []byte) os.FileMode {
	if bytes.Contains(content, []byte("stats auth")) || bytes.Contains(content, []byte("userlist")) {
		return 0o600
	}
	for _, header := range slices.Concat(setHeader.FindAllSubmatch(content, -1), comparedHeader.FindAllSubmatch(content, -1)) {
		if secret.IsName(string(header[1])) {
			return 0o600
		}
	}
	return 0o644
}

// These match a header that is set or compared, up to its value. One expression for both has no literal prefix, which makes it slow.
var (
	setHeader      = regexp.MustCompile(`http-request set-header ([A-Za-z0-9_-]+) `)
	comparedHeader = regexp.MustCompile(`req\.fhdr\(([A-Za-z0-9_-]+)\)? `)
)

// writeIfDue begins to write the file if it is due.
func (w *reconciler) writeIfDue() {
	at, isDue := w.file.dueAt()
	if !isDue || w.o.Now().Before(at) || w.desired == nil || w.loaded.config == nil {
		return
	}
	w.file.beginWrite(w.loaded.template, w.servers.withCurrentWeights(w.loaded.target(w.desired, nil)), w.converged == w.desired)
}

// endWrite takes the result of a write.
func (w *reconciler) endWrite(r writeResult) {
	w.file.endWrite(r)
	if r.err != nil {
		return
	}
	w.loaded.sideFiles = r.sideFiles
	removeSideFiles(w.file.path, r.content)
	for name, why := range r.mismatches {
		// Most servers are as the template was tried, and some are not.
		if w.loaded.layout.RequireReload(name, why) {
			w.o.Logger.Info("adding servers to this backend now requires a reload", "backend", name, "reason", why)
			w.loading.reason = "the server options in its configuration file differ from the running ones"
		}
	}
}

// awaitWrite waits for a write that is in progress.
func (f *configFile) awaitWrite() {
	if f.written != nil {
		f.endWrite(<-f.written)
	}
}

// writeLast writes what is not yet on disk, before the agent ends.
func (w *reconciler) writeLast() {
	w.file.awaitWrite()
	if !w.file.changedAt.IsZero() {
		w.file.quiet, w.file.retryAt = 0, time.Time{}
		w.writeIfDue()
		w.file.awaitWrite()
	}
}
