package container_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/container/unit"
)

func TestUnitAppliesRuntimeSettings(t *testing.T) {
	t.Parallel()
	hostname, _ := os.Hostname()
	settings := regexp.MustCompile(`(?m)^--(init|entrypoint=.*|memory=.*)$`)
	for name, test := range map[string]struct {
		config                 unit.Config
		image, options, signal string
	}{
		"defaults":             {unit.Config{}, `"StopSignal": "SIGUSR1"`, "--init --memory=749m", "USR1"},
		"s6-overlay":           {unit.Config{MemoryMiB: -1}, `"Entrypoint": ["/init"], "StopSignal": "rtmin+3"`, "", "37"},
		"apache":               {unit.Config{MemoryMiB: -1}, `"StopSignal": "SIGWINCH"`, "--init", "WINCH"},
		"worker on apache":     {unit.Config{MemoryMiB: -1, IsWorker: true}, `"StopSignal": "SIGWINCH"`, "--init", "TERM"},
		"worker with a signal": {unit.Config{MemoryMiB: -1, IsWorker: true}, `"StopSignal": "SIGUSR2"`, "--init", "USR2"},
		"stop_signal": {
			unit.Config{MemoryMiB: -1, IsWorker: true, StopSignal: "SIGWINCH"}, `"StopSignal": "SIGUSR2"`, "--init", "WINCH",
		},
		"settings": {
			unit.Config{Init: new(false), MemoryMiB: 300, Entrypoint: []string{"a b", "c"}}, `"StopSignal": "12"`,
			`--entrypoint=["a b", "c"] --memory=300m`, "USR2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.config.Command = shell(`trap 'echo yes >trapped; exit' $0; echo up; await never`, test.signal)
			d := newDroplet(t, test.config)
			d.write("image", test.image)
			d.boot()
			d.awaitLine(unit.AppLog, "up")
			options := d.read("app.options")
			if strings.Join(settings.FindAllString(options, -1), " ") != test.options ||
				strings.Contains(options, "--hostname="+hostname+"\n") {
				t.Errorf("podman got\n%s", options)
			}
			d.do(unit.StopApp)
			if d.awaitState(unit.Stopped); d.read("trapped") == "" {
				t.Errorf("the signal was not %s", test.signal)
			}
		})
	}
}

func TestUnitFindsTheImagesInitInItsCommand(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		entrypoint []string
		wantsInit  bool
	}{
		"behind the image's entrypoint": {nil, false},
		"discarded by an entrypoint":    {[]string{"env"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDroplet(t, unit.Config{Entrypoint: test.entrypoint})
			d.write("image", `"Entrypoint": ["prepare"], "Cmd": ["/init"]`)
			d.boot()
			d.await(func(s unit.Status) bool { return s.Restarts > 0 })
			d.do(unit.StopApp)
			d.awaitState(unit.Stopped)

			if got := strings.Contains(d.read("app.options"), "--init\n"); got != test.wantsInit {
				t.Errorf("podman got --init: %t, want %t", got, test.wantsInit)
			}
		})
	}
}

// podman deletes a container's anonymous volumes with it, and keeps those that have names.
func TestUnitKeepsVolumesAcrossRestarts(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("cat app.options >>runs; exit 1")})
	d.write("image", `"Volumes": {"/data": {}, "/odd:name": {}, "/var/lib/a b": {}}`)
	d.boot()
	d.await(func(s unit.Status) bool { return s.Restarts >= 2 })
	d.do(unit.StopApp)
	d.awaitState(unit.Stopped)

	const each = "--volume=app-0:/data\n--volume=app-2:/var/lib/a b\n"
	if got := strings.Count(d.read("runs"), each); got < 2 {
		t.Errorf("%d runs got\n%s\nwant at least 2, of:\n%s", got, each, d.read("runs"))
	}
}

func TestUnitReportsOOMKills(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("kill -9 $$")})
	d.boot()
	if s := d.await(func(s unit.Status) bool { return s.ExitCode == 137 }); s.OOMKills != 0 {
		t.Errorf("another SIGKILL, or an earlier OOM kill, counts: %+v", s)
	}
	d.write("vmstat", "oom_kill 6\n")
	d.awaitLine(unit.AppLog, "doproxy: out of memory: the kernel killed a process")
	d.await(func(s unit.Status) bool { return s.OOMKills == 1 })
}

// run starts a one-off command below a shell that stands for sshd, and waits for its first line.
func (d *droplet) run(command []string) (session *exec.Cmd, stdin io.Writer, line string) {
	d.t.Helper()
	session = exec.CommandContext(d.t.Context(), "sh", append([]string{"-c", `sh "$0" "$@" 2>&1; exit $?`, d.root + "/run/run.sh"}, command...)...)
	stdin, err := session.StdinPipe()
	d.check(err)
	stdout, err := session.StdoutPipe()
	d.check(err)
	d.check(session.Start())
	d.t.Cleanup(func() { _ = session.Wait() })
	line, _ = bufio.NewReader(stdout).ReadString('\n')
	return session, stdin, line
}

//test:tier full (slow)
func TestOneOffCommands(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("exec sleep 600"), Secrets: map[string]string{"A": "hunter22"}})
	d.boot()
	d.awaitState(unit.Running)
	command := shell(`printf %s "$0" >seen; echo $A; read code; exit $code`, awkwardText)

	session, _, line := d.run(command)
	if line != "hunter22\n" || d.read("seen") != awkwardText {
		t.Fatalf("the command printed %q, and got %q", line, d.read("seen"))
	}
	d.check(session.Process.Kill())
	if d.await(func(s unit.Status) bool { return !s.Busy }); !strings.HasSuffix(d.read("calls"), "rm\n") {
		t.Error("the container outlived its session")
	}

	session, stdin, _ := d.run(command)
	d.do(unit.StopApp)
	if !d.awaitState(unit.Stopped).Busy {
		t.Error("nothing waits for the command")
	}
	if _, _, line := d.run(command); !strings.Contains(line, "being removed") {
		t.Errorf("a command after the stop printed %q", line)
	}
	_, _ = io.WriteString(stdin, "7\n")
	if err := session.Wait(); session.ProcessState.ExitCode() != 7 || d.do(unit.StopApp).Busy {
		t.Errorf("the exit code is wrong, or the unit is still busy: %v", err)
	}
}
