package container_test

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/internal/container/unit"
)

// recycles runs for longer than the driver's STEADY_RUN, unless the file hurry exists, and then exits with 0.
const recycles = "echo working; [ -e hurry ] || sleep 1.1; echo done"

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

func TestStopSignalReachesAWorkerBelowAShell(t *testing.T) {
	t.Parallel()
	const worker = `trap 'echo signal >>seen; echo finishing' TERM; echo up; until [ -e finished ]; do sleep 0.05; done; echo done >>seen`
	for name, script := range map[string]string{
		"a loop":                 "while true; do sh worker; done",
		"two shells":             "bash -c 'sh worker; sh worker'; exit",
		"a shell that passes it": `trap 'kill $!' TERM; sh worker & wait; wait`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDroplet(t, unit.Config{IsWorker: true, Command: shell(script)})
			d.write("worker", worker)
			d.boot()
			d.awaitLine(unit.AppLog, "up")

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
