package machine_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
)

// stalled replaces mmdebstrap: it mounts a file system in the tree, as the real one does, and then waits.
const stalled = `#!/bin/sh
for tree; do :; done
mkdir -p "$tree/sys" && mount -t tmpfs -o ro tmpfs "$tree/sys" && touch "$TMPDIR/mounted" && exec sleep 60
`

// An interrupted build leaves no mount behind, which would make every later build fail to remove the unfinished tree.
//
//test:tier full (whole machines)
func TestInterruptedBuild(t *testing.T) {
	machinetest.Require(t)
	bin, cache := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "mmdebstrap"), []byte(stalled), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := machine.BuildBase(ctx, cache, machine.Debian13)
		ended <- err
	}()
	eventually(t, "the mount", func() bool {
		_, err := os.Stat(filepath.Join(cache, "mounted"))
		return err == nil
	})
	cancel()
	if err := <-ended; err == nil {
		t.Error("an interrupted build succeeded")
	}
	mounts, err := os.ReadFile("/proc/thread-self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(mounts), cache) {
		t.Errorf("something is still mounted in %s:\n%s", cache, mounts)
	}
}
