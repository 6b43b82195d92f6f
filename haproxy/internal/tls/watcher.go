package tls

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// FileStamp is what a file has of its own: another stamp, another file.
type FileStamp struct {
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	Inode    uint64    `json:"inode"`
}

// Watcher notices that files have changed which HAProxy reads when it starts.
type Watcher struct {
	Files  []string
	Stamps map[string]FileStamp // as HAProxy read them
	last   map[string]FileStamp // when checkChanged was last called
	host   Host
}

// NewWatcher returns a watcher without files.
func NewWatcher(host Host) *Watcher { return &Watcher{host: host} }

// Stat returns the stamps of files, or nil if they are unavailable. It skips doproxy's own certificates, which load without a reload.
func (f *Watcher) Stat(files []string) map[string]FileStamp {
	isOwn := func(file string) bool { return filepath.Dir(file) == config.HTTPSDir(f.host.ConfigFile) }
	return f.host.Checker.stamp(slices.DeleteFunc(slices.Clone(files), isOwn))
}

// Read notes which files HAProxy has read, and how they were.
func (f *Watcher) Read(files []string, stamps map[string]FileStamp) {
	f.Files, f.Stamps, f.last = files, stamps, stamps
}

// ReadBefore notes files that a HAProxy has read which began before the agent. One that was
// changed afterwards counts as changed.
func (f *Watcher) ReadBefore(files []string, began time.Time) {
	stamps := f.Stat(files)
	maps.DeleteFunc(stamps, func(_ string, s FileStamp) bool { return s.Modified.After(began) })
	f.Read(files, stamps)
}

// CheckChanged reports whether a file has changed since HAProxy read it, and has been still
// since the last call: one that is being written is not read half.
func (f *Watcher) CheckChanged() bool {
	if len(f.Files) == 0 {
		return false
	}
	now := f.Stat(f.Files)
	if now == nil {
		return false
	}
	if f.Stamps == nil { // they could not be had when HAProxy read them
		f.Stamps = now
	}
	still := maps.Equal(now, f.last)
	f.last = now
	return still && !maps.Equal(now, f.Stamps)
}

// stampFiles returns the stamps of files, and of those in directories. What is not there
// has none. denied are the files and directories that this process may not look into.
func stampFiles(files []string) (stamps map[string]FileStamp, denied []string) {
	stamps = make(map[string]FileStamp, len(files))
	stamp := func(path string) (isDir bool) {
		st, err := os.Stat(path)
		if errors.Is(err, fs.ErrPermission) {
			denied = append(denied, path)
		}
		if err != nil || st.IsDir() {
			return err == nil
		}
		s := FileStamp{Size: st.Size(), Modified: st.ModTime()}
		if sys, ok := st.Sys().(*syscall.Stat_t); ok {
			s.Inode = sys.Ino
		}
		stamps[path] = s
		return false
	}
	for _, path := range files {
		if !stamp(path) {
			continue
		}
		entries, err := os.ReadDir(path)
		if errors.Is(err, fs.ErrPermission) {
			denied = append(denied, path)
		}
		for _, e := range entries {
			stamp(filepath.Join(path, e.Name()))
		}
	}
	return stamps, denied
}
