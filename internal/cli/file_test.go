package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// backup writes through links and into pipes, and what it makes or
// replaces its owner alone can read.
func TestBackupFile(t *testing.T) {
	b := newBench(t)
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	backup := func(name string) {
		t.Helper()
		b.want(0, "Success: saved 1 pool and the settings to "+at(name)+".\n", "", "backup", "--secrets", "-f", at(name))
	}
	private := func(name string) {
		t.Helper()
		info, err := os.Lstat(at(name))
		if err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: %v, %v; want a file of mode 0600", name, info, err)
		}
		if data, err := os.ReadFile(at(name)); err != nil || !strings.Contains(string(data), "name: web") {
			t.Errorf("%s: %q, %v", name, data, err)
		}
	}

	for name, mode := range map[string]fs.FileMode{"open": 0o644, "closed": 0o400} {
		if err := os.WriteFile(at(name), []byte("old"), mode); err != nil {
			t.Fatal(err)
		}
		backup(name)
		private(name)
	}

	if err := os.Mkdir(at("elsewhere"), 0o700); err != nil {
		t.Fatal(err)
	}
	for link, target := range map[string]string{"link": "elsewhere/there", "dangling": at("elsewhere/new"), "chain": "link"} {
		if err := os.Symlink(target, at(link)); err != nil {
			t.Fatal(err)
		}
	}
	for _, link := range []string{"dangling", "chain"} {
		backup(link)
		if info, err := os.Lstat(at(link)); err != nil || info.Mode()&fs.ModeSymlink == 0 {
			t.Errorf("%s is a link no more: %v, %v", link, info, err)
		}
	}
	private("elsewhere/new")
	private("elsewhere/there")
	if err := os.Symlink("round", at("round")); err != nil {
		t.Fatal(err)
	}
	if got := b.run("backup", "--secrets", "-f", at("round")); got.exit == 0 || !strings.Contains(got.err, "too many levels of symbolic links") {
		t.Errorf("%+v", got)
	}

	if err := syscall.Mkfifo(at("pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	read := make(chan string)
	go func() {
		data, _ := os.ReadFile(at("pipe"))
		read <- string(data)
	}()
	backup("pipe")
	if got := <-read; !strings.Contains(got, "name: web") {
		t.Errorf("the pipe's reader got %q", got)
	}
	if info, err := os.Lstat(at("pipe")); err != nil || info.Mode()&fs.ModeNamedPipe == 0 {
		t.Errorf("the pipe is none any more: %v, %v", info, err)
	}
}

// TestBackupToDevice: a backup is written to a device, and does not replace it.
//
//test:tier full (root)
func TestBackupToDevice(t *testing.T) {
	need.Root(t, "make devices")
	b := newBench(t)
	device := filepath.Join(t.TempDir(), "null")

	const null = 1<<8 | 3 // as /dev/null (null(4))
	if err := syscall.Mknod(device, syscall.S_IFCHR|0o600, null); errors.Is(err, syscall.EPERM) {
		t.Skip("root cannot make devices here: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	if got := b.run("backup", "--secrets", "-f", device); strings.Contains(got.err, "permission denied") {
		t.Log("the file system has no devices") // mounted with nodev
	} else if info, err := os.Lstat(device); got.exit != 0 || err != nil || info.Mode()&fs.ModeCharDevice == 0 {
		t.Errorf("%+v; the device is none any more: %v, %v", got, info, err)
	}
}

func TestSeenIsPrivate(t *testing.T) {
	b := newBench(t)
	file := filepath.Join(b.env["XDG_STATE_HOME"], "doproxy", "seen.json")
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	b.run("print")
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 || info.Size() < 10 {
		t.Errorf("%v, %v", info, err)
	}
}
