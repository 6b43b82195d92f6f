package container_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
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
	d.write(sockets+"/tcp", "   0: 020000C0:A1B2 0500740A:18EB 01 00000000:00000000 00:00000000 00000000 0 0 71 1 0000000008c75594 20 4 30 11 -1\n")
	d.await(func(s unit.Status) bool { return s.IsUsuallyConnected })

	d.remove(sockets + "/tcp")
	d.await(func(s unit.Status) bool { return !s.IsUsuallyConnected })
}

// A worker that speaks TLS to a plain Redis port waits forever on an open connection. The sockets are real, so the kernel writes the lines.
func TestConnectionCountsOnlyAfterAResponse(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{IsWorker: true, Command: shell("echo started; await never")})
	d.boot()
	d.awaitLine(unit.AppLog, "started")
	d.awaitState(unit.Running)

	queue, err := net.Listen("tcp4", "127.0.0.2:0")
	d.check(err)
	defer queue.Close()
	worker, err := net.Dial("tcp4", queue.Addr().String())
	d.check(err)
	defer worker.Close()
	accepted, err := queue.Accept()
	d.check(err)
	defer accepted.Close()

	ports := regexp.MustCompile(fmt.Sprintf(`.*:%04X \w+:%04X 01 .*\n`, worker.LocalAddr().(*net.TCPAddr).Port, queue.Addr().(*net.TCPAddr).Port))
	lineAfterSending := func(from, to net.Conn) (line string) {
		_, err := from.Write([]byte{0})
		d.check(err)
		_, err = to.Read([]byte{0})
		d.check(err)
		d.await(func(unit.Status) bool { // the kernel can omit a socket while others close
			table, _ := os.ReadFile("/proc/net/tcp")
			line = string(ports.Find(table))
			return line != ""
		})
		return line
	}
	waiting := lineAfterSending(worker, accepted)
	answered := lineAfterSending(accepted, worker)

	sockets := filepath.Join(strings.TrimSpace(d.read("run/app")), "net")
	d.check(os.MkdirAll(filepath.Join(d.root, sockets), 0o700))
	d.write(sockets+"/tcp6", waiting)
	d.write(sockets+"/tcp", answered)
	d.await(func(s unit.Status) bool { return s.IsConnected })

	d.remove(sockets + "/tcp")
	d.await(func(s unit.Status) bool { return !s.IsConnected })
}

func TestUnitReportsOnlyListeningSockets(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Port: 3000, Command: shell("echo started; await never")})
	d.boot()
	d.awaitLine(unit.AppLog, "started")
	d.awaitState(unit.Running)

	sockets := filepath.Join(strings.TrimSpace(d.read("run/app")), "net")
	d.check(os.MkdirAll(filepath.Join(d.root, sockets), 0o700))
	d.write(sockets+"/tcp", "   0: 0100007F:1F90 00000000:0000 0A 00000000:00000000\n   1: 020000C0:A1B2 0500740A:18EB 01 00000000:00000000\n")
	d.await(func(s unit.Status) bool {
		return len(s.Listeners) == 1 && s.Listeners[0].Address().String() == "127.0.0.1:8080"
	})
}
