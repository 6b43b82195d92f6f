package haproxy

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// fileStamp is what a file has of its own: another stamp, another file.
type fileStamp struct {
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	Inode    uint64    `json:"inode"`
}

// fileWatch notices that files have changed which HAProxy reads when it starts.
type fileWatch struct {
	files  []string
	stamps map[string]fileStamp // as HAProxy read them
	last   map[string]fileStamp // when checkChanged was last called
	host   tlsHost
}

// newFileWatch returns a watcher without files.
func newFileWatch(host tlsHost) *fileWatch { return &fileWatch{host: host} }

// look returns the stamps of files, or nil if they are unavailable. It skips doproxy's own certificates, which load without a reload.
func (f *fileWatch) look(files []string) map[string]fileStamp {
	isOwn := func(file string) bool { return filepath.Dir(file) == httpsFolder(f.host.ConfigFile) }
	return f.host.Checker.stamp(slices.DeleteFunc(slices.Clone(files), isOwn))
}

// read notes which files HAProxy has read, and how they were.
func (f *fileWatch) read(files []string, stamps map[string]fileStamp) {
	f.files, f.stamps, f.last = files, stamps, stamps
}

// readBefore notes files that a HAProxy has read which began before the agent. One that was
// changed afterwards counts as changed.
func (f *fileWatch) readBefore(files []string, began time.Time) {
	stamps := f.look(files)
	maps.DeleteFunc(stamps, func(_ string, s fileStamp) bool { return s.Modified.After(began) })
	f.read(files, stamps)
}

// checkChanged says whether a file has changed since HAProxy read it, and has been still
// since the last call: one that is being written is not read half.
func (f *fileWatch) checkChanged() bool {
	if len(f.files) == 0 {
		return false
	}
	now := f.look(f.files)
	if now == nil {
		return false
	}
	if f.stamps == nil { // they could not be had when HAProxy read them
		f.stamps = now
	}
	still := maps.Equal(now, f.last)
	f.last = now
	return still && !maps.Equal(now, f.stamps)
}

// stampFiles returns the stamps of files, and of those in directories. What is not there
// has none. denied are the files and directories that this process may not look into.
func stampFiles(files []string) (stamps map[string]fileStamp, denied []string) {
	stamps = make(map[string]fileStamp, len(files))
	stamp := func(path string) (isDir bool) {
		st, err := os.Stat(path)
		if errors.Is(err, fs.ErrPermission) {
			denied = append(denied, path)
		}
		if err != nil || st.IsDir() {
			return err == nil
		}
		s := fileStamp{Size: st.Size(), Modified: st.ModTime()}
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
