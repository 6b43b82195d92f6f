package haproxy_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// TestRenewalOnAFullDisk: clients get the next certificate all the same, the reason is said, and HAProxy starts again with the one before.
//
//test:tier full (root)
func TestRenewalOnAFullDisk(t *testing.T) {
	need.Root(t, "mount a small disk")
	t.Parallel()
	r := newSecuredRig(t)
	folder := r.managed.ConfigFile + ".https"
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", folder, "tmpfs", 0, "size=256k,mode=700"); errors.Is(err, syscall.EPERM) {
		t.Skip("a disk of its own takes root and the right to mount: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(folder, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	r.start()
	r.apply()
	before := r.issue("www.example.com")
	if problems := r.certify(before); len(problems) > 0 {
		t.Fatal(problems)
	}
	filler := filepath.Join(folder, "filler.pem")
	if err := os.WriteFile(filler, bytes.Repeat([]byte{'x'}, 1<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	next := r.issue("www.example.com")
	if problems := r.certify(next); !strings.Contains(problems["www.example.com"].Reason, "no space left") {
		t.Errorf("the disk is full, and the reason is %v", problems)
	}
	r.showsCertificate(next)
	r.stop()
	r.restartHAProxy()
	r.showsCertificate(before)
}
