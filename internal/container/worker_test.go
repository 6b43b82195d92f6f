package container_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// recycles runs for longer than the driver's STEADY_RUN, unless the file hurry exists, and then exits with 0.
const recycles = "echo working; [ -e hurry ] || sleep 1.1; echo done"

//test:tier full (slow)
func TestWorkerStaysHealthyThroughCleanExits(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{IsWorker: true, Command: shell(recycles)})
	d.boot()
	d.await(func(s unit.Status) bool { return s.State == unit.Running && d.isHealthy() })

	d.await(func(s unit.Status) bool {
		if isHealthy := d.isHealthy(); !isHealthy || s.State != unit.Running || s.Restarts > 0 {
			t.Fatalf("got healthy: %t and %+v, want a healthy worker that runs and has not crashed", isHealthy, s)
		}
		return s.CleanExits >= 3
	})
	page, err := d.client.Tail(t.Context(), d.target, unit.ExitLog, unit.MaxLines)
	d.check(err)
	if got, want := page.Texts(), []string{"working", "done"}; !slices.Equal(got, want) {
		t.Errorf("the log of the last exit is %q, want %q", got, want)
	}

	d.write("hurry", "")
	d.await(func(s unit.Status) bool { return s.State == unit.Crashed && s.Restarts >= 3 })
	d.do(unit.StopApp)
	d.awaitState(unit.Stopped)
}

func TestOtherExitsAreCrashes(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]unit.Config{
		"a web server":           {Command: shell(recycles)},
		"a worker with an error": {IsWorker: true, Command: shell(recycles + "; exit 1")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDroplet(t, config)
			d.boot()
			if got := d.await(func(s unit.Status) bool { return s.Restarts+s.CleanExits > 0 }); got.CleanExits > 0 {
				t.Errorf("got %d clean exits, want none", got.CleanExits)
			}
		})
	}
}

// detached runs a worker as the second child of the init process, which is what an orphan becomes. The first child is the command.
const detached = `exec ./podman-init -c 'sh command & first=$!; sh worker & wait $first'`

// bootWorker runs a script that starts `sh worker`. That worker is busy until the file finished exists, and records its events in seen.
func bootWorker(t *testing.T, script, command string) *droplet {
	t.Helper()
	d := newDroplet(t, unit.Config{IsWorker: true, Command: shell(script)})
	d.write("worker", `trap 'echo signal >>seen; echo finishing' TERM; echo up
		until [ -e finished ]; do sleep 0.05; done; echo last line; echo done >>seen`)
	d.write("command", command)
	d.write("podman-init", d.read("bin/sh"))
	d.check(os.Chmod(filepath.Join(d.root, "podman-init"), 0o700))
	d.boot()
	d.awaitLine(unit.AppLog, "up")
	return d
}

func TestStopSignalReachesAWorkerBelowAShell(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"a loop":                 "while true; do sh worker; done",
		"two shells":             "bash -c 'sh worker; sh worker'; exit",
		"a shell that passes it": `trap 'kill $!' TERM; sh worker & wait; wait`,
		"first in a pipeline":    "sh worker 2>&1 | cat | cat",
		"last in a pipeline":     "sleep 1000 | sh worker",
		"process substitution":   "exec bash -c 'exec > >(cat); sh worker; exit'",
		"a named pipe":           "mkfifo pipe; cat <pipe & sh worker >pipe; exit",
		"a circle of pipes":      "mkfifo pipe; cat <pipe | cat >pipe & sh worker; exit",
		"before a busy sibling":  "sh worker & (trap '' TERM; until [ -e finished ]; do sleep 0.05; done); exit",
		"detached":               detached,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := bootWorker(t, script, "sleep 1000")

			d.do(unit.StopApp)
			d.awaitLine(unit.AppLog, "finishing")
			d.write("finished", "")
			d.awaitState(unit.Stopped)
			if got, want := d.read("seen"), "signal\ndone\n"; got != want {
				t.Errorf("the worker recorded %q, want %q", got, want)
			}
		})
	}
}

// The command may need a daemon, such as a database proxy, for its last job.
func TestDaemonIsStoppedAfterTheCommand(t *testing.T) {
	t.Parallel()
	d := bootWorker(t, detached, `trap 'sleep 1; echo command >>seen; exit' TERM; echo ready; while true; do sleep 0.05; done`)
	d.awaitLine(unit.AppLog, "ready")

	d.do(unit.StopApp)
	d.awaitLine(unit.AppLog, "finishing")
	if got, want := d.read("seen"), "command\nsignal\n"; got != want {
		t.Errorf("the processes recorded %q, want %q", got, want)
	}
}

//test:tier full (slow)
func TestServerIsStoppedAfterTheProcessesThatFollowIt(t *testing.T) {
	t.Parallel()
	const server = `import os, signal, socket, sys, time
listener = socket.create_server(%s)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(print("server", file=open("seen", "a"), flush=True)))
os.write(1, b"up\n")
time.sleep(1000)`
	const command = `trap 'sleep 1; echo command >>seen; exit' TERM; echo ready; while true; do sleep 0.05; done`

	for name, c := range map[string]struct{ address, rest string }{
		"TCP":           {`("127.0.0.1", 0)`, "& sh command; exit"},
		"a Unix socket": {`"socket", family=socket.AF_UNIX`, "& sh command & wait"},
		"pipelines":     {`("127.0.0.1", 0)`, "| cat & sh command | cat"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := bootWorker(t, fmt.Sprintf("python3 -c '"+server+"' %s", c.address, c.rest), command)
			d.awaitLine(unit.AppLog, "ready")

			d.do(unit.StopApp)
			d.awaitState(unit.Stopped)
			if got, want := d.read("seen"), "command\nserver\n"; got != want {
				t.Errorf("the processes recorded %q, want %q", got, want)
			}
		})
	}
}

func TestKillEndsTheWaitForADaemon(t *testing.T) {
	t.Parallel()
	// Without a PID namespace the daemon survives, so it must not hold the container's output open.
	d := bootWorker(t, "echo up; "+detached+" >output 2>&1", "sleep 1000")
	d.await(func(unit.Status) bool { return d.read("output") != "" })

	d.do(unit.StopApp)
	d.await(func(unit.Status) bool { return d.read("seen") != "" })
	d.do(unit.KillApp)
	d.awaitState(unit.Stopped)
}

//test:tier full (slow)
func TestWorkerReportsItsConnection(t *testing.T) {
	t.Parallel()
	const (
		established = "   0: 020000C0:A1B2 0500740A:18EB 01 00000000:00000000 00:00000000 00000000 0 0 71 1 0000000008c75594 20 4 30 11 -1\n"
		unanswered  = "   1: 020000C0:A1B3 0500740A:18EB 02 00000001:00000000 01:00000064 00000000 0 0 72 1 0000000008c75594 20 0 30 11 -1\n"
		toItself    = "   2: 0100007F:A1B4 0100007F:1F90 01 00000000:00000000 00:00000000 00000000 0 0 73 1 0000000008c75594 20 4 30 11 -1\n"
	)
	d := newDroplet(t, unit.Config{IsWorker: true, Command: shell("echo started; await never")})
	d.boot()
	d.awaitLine(unit.AppLog, "started")
	if got := d.awaitState(unit.Running); got.IsConnected || got.ConnectSeconds != 0 {
		t.Errorf("got %+v, want a worker that has not connected", got)
	}

	sockets := filepath.Join(strings.TrimSpace(d.read("run/app")), "net")
	d.check(os.MkdirAll(filepath.Join(d.root, sockets), 0o700))
	d.write(sockets+"/tcp6", unanswered+toItself)
	d.write(sockets+"/tcp", established)
	d.await(func(s unit.Status) bool { return s.IsConnected && s.ConnectSeconds > 0 })

	d.remove(sockets + "/tcp")
	if got := d.await(func(s unit.Status) bool { return !s.IsConnected }); got.ConnectSeconds == 0 {
		t.Errorf("got %+v, want the time of the first connection", got)
	}
}
