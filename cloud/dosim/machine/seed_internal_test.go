package machine

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestVendorScriptDoesNotWaitForApt(t *testing.T) {
	dir := t.TempDir()
	lists, err := os.Create(filepath.Join(dir, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lists.Close()
	if err := syscall.FcntlFlock(lists.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		t.Fatal(err)
	}

	_, script, _ := strings.Cut(Spec{}.vendorData(), "#!/usr/bin/python3\n")
	script = strings.NewReplacer("/etc", dir, "/var/lib/dpkg", dir, "/var/lib/apt/lists", dir, "time.sleep(", "float(", "--part--", "").
		Replace(script)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, "python3", "-c", script).CombinedOutput()
	if err != nil {
		t.Fatalf("got %v, want the script to give up:\n%s", err, out)
	}

	if got := strings.Count(string(out), "found apt locked"); got != 5 {
		t.Errorf("got %d failed attempts, want 5:\n%s", got, out)
	}
	if id, err := os.ReadFile(filepath.Join(dir, "machine-id")); len(id) != 33 {
		t.Errorf("got the machine ID %q and the error %v, want a line of 32 digits", id, err)
	}
}
