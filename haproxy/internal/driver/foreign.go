package driver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// maxCopies bounds how many different files of others are kept: the first ones, and
// the last.
const maxCopies = 20

// copySuffix is what the name of a copy has after that of the file.
const copySuffix = ".before-doproxy"

// copyForeign copies a configuration file that doproxy did not write, before it is
// replaced, and returns the name of the copy; empty if there is nothing to keep. Each
// content is kept once, with the file's own permissions.
func copyForeign(path string) (string, error) {
	if !isForeign(path) {
		return "", nil // as nearly always
	}
	stat, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	name, isKept := copyName(path, content)
	if isKept {
		return "", nil
	}
	return name, renameio.WriteFile(name, content, stat.Mode().Perm(), renameio.IgnoreUmask())
}

// IsForeign reports whether there is a configuration file that doproxy did not write. One that cannot be read is none.
func isForeign(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head := make([]byte, len(config.OwnHead))
	n, _ := io.ReadFull(f, head)
	return n > 0 && !config.IsOwnFile(head[:n])
}

// copyName returns the file in which a content of the file at path is kept, and whether it is there.
func copyName(path string, content []byte) (name string, isKept bool) {
	for i := 0; ; i++ {
		name := path + copySuffix
		if i > 0 {
			name += "." + strconv.Itoa(i)
		}
		kept, err := os.ReadFile(name)
		switch {
		case err == nil && bytes.Equal(kept, content):
			return name, true
		case errors.Is(err, fs.ErrNotExist), i == maxCopies-1:
			return name, false
		}
	}
}

// ReplacementWarning says what is to be known before doproxy replaces the configuration file at path, for people. It is empty
// unless clients are served by it, and doproxy did not write it.
func ReplacementWarning(path string) string {
	content, err := os.ReadFile(path)
	if err != nil || config.IsOwnFile(content) || !config.TakesClients(content) {
		return ""
	}
	name, _ := copyName(path, content)
	return fmt.Sprintf("HAProxy runs a configuration that doproxy did not write. When this node joins a cluster, the cluster's pools "+
		"replace it, and %s is saved as %s", path, name)
}

// FormerFile returns the newest copy of a configuration that served clients before doproxy replaced it, empty if there is none.
func FormerFile(path string) (newest string) {
	var latest time.Time
	names, _ := filepath.Glob(path + copySuffix + "*")
	for _, name := range names {
		stat, err := os.Stat(name)
		if err != nil || !stat.ModTime().After(latest) {
			continue
		}
		if content, err := os.ReadFile(name); err == nil && config.TakesClients(content) {
			newest, latest = name, stat.ModTime()
		}
	}
	return newest
}
