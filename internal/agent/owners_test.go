package agent

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
)

// TestOwners: files that root writes for another user belong to that user afterwards, and root's own files stay root's.
//
//test:tier full (root)
func TestOwners(t *testing.T) {
	need.Root(t, "write another user's files")
	const user = 4711
	dir, outside := t.TempDir(), t.TempDir()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	key, planted := filepath.Join(outside, "key"), filepath.Join(outside, "planted")
	check(os.Mkdir(in("doproxy.cfg.https"), 0o700))
	for _, file := range []string{in("doproxy.cfg.https/a.pem"), in("site.key"), in("token"), key, planted} {
		check(os.WriteFile(file, nil, 0o600))
	}
	check(os.Symlink(key, in("doproxy.cfg.symlink")))
	check(os.Link(key, in("doproxy.cfg.link")))
	check(os.Chmod(outside, 0o777))
	for _, file := range []string{dir, in("token"), planted} {
		check(os.Chown(file, user, user))
	}
	check(inventory.WriteFile(in("token"), []byte("new")))
	check(inventory.WriteFile(planted, []byte("secret")))
	check(restoreOwners(dir, "doproxy.cfg"))
	for file, want := range map[string]uint32{
		in("doproxy.cfg.https"): user, in("doproxy.cfg.https/a.pem"): user, in("token"): user, in("site.key"): 0, key: 0, planted: 0,
	} {
		info, err := os.Stat(file)
		check(err)
		if owner := info.Sys().(*syscall.Stat_t).Uid; owner != want {
			t.Errorf("%s belongs to %d, want %d", file, owner, want)
		}
	}
}
