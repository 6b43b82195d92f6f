package container_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/container/unit"
)

const (
	// busyWorker records its starts and signals, and after a signal exits once the file finished exists.
	busyWorker = `trap 'echo signal >>seen; await finished; exit' TERM; echo start >>seen; while true; do sleep 0.05; done`
	// checksFile passes while the file works is not empty.
	checksFile = `[ -s works ] || { echo "no consumer"; exit 3; }`
)

func newCheckedWorker(t *testing.T, command []string) *droplet {
	t.Helper()
	return newDroplet(t, unit.Config{
		IsWorker: true, Command: shell(busyWorker), HealthCommand: command, Secrets: map[string]string{"PASSWORD": "battery-staple"},
	})
}

func (d *droplet) awaitHealth(state unit.HealthState, isHealthy bool) {
	d.t.Helper()
	d.await(func(s unit.Status) bool { return s.Health.State == state && d.isHealthy() == isHealthy })
}

func (d *droplet) awaitSeen(want string) {
	d.t.Helper()
	d.await(func(unit.Status) bool { return d.read("seen") == want })
}

func TestHealthFollowsTheCommand(t *testing.T) {
	t.Parallel()
	d := newCheckedWorker(t, shell(checksFile))
	d.boot()
	got := d.await(func(s unit.Status) bool { return s.Health.Failures > unit.HealthRetries }).Health
	want := unit.Health{State: unit.Starting, Failures: got.Failures, ExitCode: 3, Output: []string{"no consumer"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("health before the first success (-want +got):\n%s", diff)
	}
	d.awaitHealth(unit.Starting, false)
	d.awaitLine(unit.AppLog, "[health_command] no consumer")

	d.write("works", "yes")
	d.awaitHealth(unit.Healthy, true)

	d.write("works", "")
	if got := d.await(func(s unit.Status) bool { return s.Health.State != unit.Healthy }).Health; got.Failures < unit.HealthRetries {
		t.Errorf("the worker is %s after %d failures, want %d", got.State, got.Failures, unit.HealthRetries)
	}
	d.awaitHealth(unit.Unhealthy, false)

	d.write("works", "yes")
	d.awaitHealth(unit.Healthy, true)
}

func TestWaiverEndsWithTheFirstSuccess(t *testing.T) {
	t.Parallel()
	d := newCheckedWorker(t, shell(checksFile))
	d.boot()
	d.awaitState(unit.Running)
	d.do(unit.WaiveHealth)
	d.awaitHealth(unit.Starting, true)

	d.write("works", "yes")
	d.awaitHealth(unit.Healthy, true)
	d.write("works", "")
	d.awaitHealth(unit.Unhealthy, false)
}

func TestHealthCommandKeepsArgumentsAndLimitsOutput(t *testing.T) {
	t.Parallel()
	const script = `printf %s "$1" >argument; seq 5000; printf '%09000d\n' 0; echo "password battery-staple"; exit 1`
	d := newCheckedWorker(t, shell(script, "sh", awkwardText))
	d.boot()
	output := d.await(func(s unit.Status) bool { return s.Health.Failures > 0 }).Health.Output

	want := append(strings.Fields("4993 4994 4995 4996 4997 4998 4999 5000"), strings.Repeat("0", 400), "password ***")
	if diff := cmp.Diff(want, output); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}
	if log := d.awaitLine(unit.AppLog, "[health_command] password ***").Texts(); slices.Contains(log, "[health_command] 4992") {
		t.Errorf("the application's log has more than the last lines: %q", log)
	}
	d.await(func(unit.Status) bool { return d.read("argument") == awkwardText })
}

//test:tier full (slow)
func TestHungHealthCommandLeavesNoProcess(t *testing.T) {
	t.Parallel()
	const script = `[ -e pids ] && exec sleep 1000; echo $$ >>pids; (setsid env -i "$ROOT/bin/sleep" 1000 & echo $! >>pids); sleep 1000`
	d := newCheckedWorker(t, shell(script))
	d.healthTimeout = 3 * time.Second
	d.boot()

	if got := d.await(func(s unit.Status) bool { return s.Health.Failures > 0 }); !got.Health.TimedOut || got.Restarts > 0 {
		t.Errorf("got %+v, want a timeout, and a worker that still runs", got)
	}
	d.do(unit.StopApp) // no further run begins
	pids := strings.Fields(d.read("pids"))
	if len(pids) != 2 {
		t.Fatalf("got the processes %q, want the command and its daemon", pids)
	}
	for _, pid := range pids {
		d.await(func(unit.Status) bool {
			_, err := os.Readlink(fmt.Sprintf("/proc/%s/exe", pid))
			return err != nil
		})
	}
}

//test:tier full (slow)
func TestUnhealthyWorkerRestartsOnce(t *testing.T) {
	t.Parallel()
	d := newCheckedWorker(t, shell(checksFile))
	d.write("works", "yes")
	d.boot()
	d.awaitHealth(unit.Healthy, true)
	d.awaitSeen("start\n")
	wantRunning := func(when string, after time.Duration) {
		t.Helper()
		if got := d.do(unit.RestartIfUnhealthy(after)).State; got != unit.Running {
			t.Fatalf("%s, the state is %s, want running", when, got)
		}
	}
	wantRunning("while it is healthy", 0)

	d.write("works", "")
	d.awaitHealth(unit.Unhealthy, false)
	wantRunning("before its time", time.Hour)

	// It ignores its signal, and is killed at the end of its grace period.
	d.await(func(unit.Status) bool { return d.do(unit.RestartIfUnhealthy(2*time.Second)).State == unit.Stopping })
	d.awaitSeen("start\nsignal\nstart\n")
	d.awaitHealth(unit.Starting, false)
	wantRunning("after the restart", 0)

	d.write("works", "yes")
	d.awaitHealth(unit.Healthy, true)
	if got := d.do(unit.StopApp); got.Restarts != 0 {
		t.Errorf("got %d crashes, want none", got.Restarts)
	}
	d.awaitSeen("start\nsignal\nstart\nsignal\n")
}
