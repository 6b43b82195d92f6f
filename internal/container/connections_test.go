package container_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/container/unit"
)

func TestConnectionOnlyAtTheStartIsNotUsual(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{IsWorker: true, Command: shell("echo started; await never")})
	d.boot()
	d.awaitLine(unit.AppLog, "started")
	d.awaitState(unit.Running)

	sockets := filepath.Join(strings.TrimSpace(d.read("run/app")), "net")
	d.check(os.MkdirAll(filepath.Join(d.root, sockets), 0o700))
	d.write(sockets+"/tcp", "   0: 020000C0:A1B2 0500740A:18EB 01 00000000:00000000 00:00000000 00000000 0 0 71\n")
	d.await(func(s unit.Status) bool { return s.IsUsuallyConnected })

	d.remove(sockets + "/tcp")
	d.await(func(s unit.Status) bool { return !s.IsUsuallyConnected })
}
