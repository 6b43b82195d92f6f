package container_test

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
)

// awaitJob keeps requesting a run, as successive leaders would, until it is in a state.
func (d *droplet) awaitJob(name, run string, state unit.ReleaseState) (job unit.JobStatus) {
	d.t.Helper()
	d.await(func(unit.Status) bool {
		var err error
		job, err = d.client.Job(d.t.Context(), d.target, name, run, true)
		return err == nil && job.Run.State == state
	})
	return job
}

func TestUnitRunsJobs(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("await never"), Secrets: map[string]string{"KEY": "hunter22"}, Jobs: map[string]unit.Job{
		"report": {Command: shell(`echo run >>runs; seq 500; echo "key $KEY"; await finish; exit 3`), Seconds: 600},
		"hang":   {Command: shell("await never"), Seconds: 1},
	}})
	d.boot()
	d.awaitJob("report", "a", unit.ReleaseRunning)
	d.awaitLine(unit.AppLog, "[report] key ***")
	if job, err := d.client.Job(t.Context(), d.target, "report", "b", true); err != nil || !job.IsBusy || job.Run.State != "" {
		t.Errorf("an overlapping run: %+v, %v", job, err)
	}
	if _, err := d.client.Job(t.Context(), d.target, "other", "a", true); !errors.Is(err, container.ErrNotFound) {
		t.Errorf("an undeclared job: %v", err)
	}
	if _, err := d.client.Job(t.Context(), container.Target{Address: d.target.Address}, "hang", "a", true); !errors.Is(err, container.ErrUnauthorized) {
		t.Errorf("without the token: %v", err)
	}
	if job := d.awaitJob("hang", "a", unit.ReleaseFailed); !job.Run.TimedOut {
		t.Errorf("after the timeout: %+v", job)
	}

	d.boot()
	d.awaitState(unit.Running)
	d.awaitJob("report", "a", unit.ReleaseUnknown)
	d.awaitJob("report", "b", unit.ReleaseRunning)
	d.do(unit.StopApp)
	if !d.awaitState(unit.Stopped).Busy {
		t.Error("the droplet could be deleted during the run")
	}
	d.write("finish", "")
	job := d.awaitJob("report", "b", unit.ReleaseFailed)
	if job.Run.ExitCode != 3 || job.IsBusy || job.IsReady || len(job.Output) != 100 || !slices.Equal(job.Output[98:], []string{"500", "key ***"}) {
		t.Errorf("after the run: %+v", job)
	}
	if d.awaitJob("report", "a", unit.ReleaseUnknown); d.read("runs") != strings.Repeat("run\n", 2) {
		t.Errorf("runs: %q", d.read("runs"))
	}
}

func TestJobSaysThatItLeftProcessesBehind(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the unit uses Linux's ptrace")
	}
	// A real container's process exists, and waits, before podman starts it. isTraced stands for that.
	const isTraced = `for i in $(seq 200); do case $(cat /proc/$$/status) in *TracerPid:?0*) sleep 0.05;; *) break;; esac; done; `
	for name, test := range map[string]struct {
		script string
		want   bool
	}{
		"a child in the background": {"sleep 600 >/dev/null 2>&1 &", true},
		"a child that it waits for": {"sleep 0.1 & wait", false},
		"a signal that it handles":  {"trap 'exit 0' USR1; kill -USR1 $$; exit 1", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			jobs := map[string]unit.Job{"tasks": {Command: shell(isTraced + test.script), Seconds: 600}}
			d := newDroplet(t, unit.Config{Command: shell("exec sleep 600"), Jobs: jobs})
			d.boot()
			if got := d.awaitJob("tasks", "a", unit.ReleaseSucceeded).Run.LeftProcesses; got != test.want {
				t.Errorf("it left processes: %t, want %t", got, test.want)
			}
		})
	}
}
