package container_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
)

// awaitCommand keeps sending a request, as successive leaders would, until the one-off command is in a state.
func (d *droplet) awaitCommand(run string, request unit.CommandRequest, state unit.ReleaseState) (job unit.JobStatus) {
	d.t.Helper()
	d.await(func(unit.Status) bool {
		var err error
		job, err = d.client.Command(d.t.Context(), d.target, run, request)
		return err == nil && job.Run.State == state
	})
	return job
}

func starting(command []string) unit.CommandRequest {
	return unit.CommandRequest{Start: &unit.Job{Command: command, Seconds: 600}}
}

func TestUnitRunsOneOffCommandOnce(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("await never"), Secrets: map[string]string{"KEY": "hunter22"}})
	d.boot()
	request := starting(shell(`echo run >>runs; printf '[%s]' "$@" >arguments; echo "key $KEY"; exit 3`, "sh", awkwardText, "", "--rm"))
	job := d.awaitCommand("run-a", request, unit.ReleaseFailed)

	if job.Run.ExitCode != 3 {
		t.Errorf("got the exit code %d, want 3", job.Run.ExitCode)
	}
	if diff := cmp.Diff([]string{"key ***"}, job.Output); diff != "" {
		t.Errorf("output (-want +got):\n%s", diff)
	}
	if got, want := d.read("arguments"), "["+awkwardText+"][][--rm]"; got != want {
		t.Errorf("got the arguments %q, want %q", got, want)
	}
	page, err := d.client.Tail(t.Context(), d.target, unit.AppLog, unit.MaxLines)
	d.check(err)
	if len(page.Lines) > 0 {
		t.Errorf("the application's log, which any operator reads, has %q", page.Texts())
	}

	d.boot()
	d.awaitState(unit.Running)
	d.awaitCommand("run-a", request, unit.ReleaseFailed)
	if got := d.read("runs"); got != "run\n" {
		t.Errorf("got the runs %q, want one", got)
	}
}

func TestTokenAloneRunsNoCommand(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("await never"), CommandKey: "0123456789ab"})
	d.boot()
	d.awaitState(unit.Running)

	for _, key := range []string{"", "ba9876543210", "é"} {
		d.target.CommandKey = key
		if _, err := d.client.Command(t.Context(), d.target, "run-a", starting(shell("true"))); !errors.Is(err, container.ErrNotFound) {
			t.Errorf("key %q: got the error %v, want %v", key, err, container.ErrNotFound)
		}
	}
	d.target.CommandKey = "0123456789ab"
	d.awaitCommand("run-a", starting(shell("true")), unit.ReleaseSucceeded)
}

func TestUnitStopsOneOffCommand(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Command: shell("await never")})
	d.boot()
	stop := unit.CommandRequest{Stop: true}
	waiting := starting(shell("await finish"))
	d.awaitCommand("run-a", waiting, unit.ReleaseRunning)
	d.awaitCommand("run-b", waiting, unit.ReleaseRunning)

	if got := d.awaitCommand("run-a", stop, unit.ReleaseFailed).Run; got.ExitCode != 137 || got.TimedOut {
		t.Errorf("got %+v, want the exit code 137 without a timeout", got)
	}
	d.write("finish", "")
	d.awaitCommand("run-b", unit.CommandRequest{}, unit.ReleaseSucceeded)

	// The stop overtakes the start.
	d.awaitCommand("run-c", stop, unit.ReleaseFailed)
	d.awaitCommand("run-c", waiting, unit.ReleaseFailed)
	if got := d.read("job-run-c.args"); got != "" {
		t.Errorf("the stopped command started: %q", got)
	}
}

func TestUserOverridesReleaseVariables(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{
		Command:    shell("await never"),
		ReleaseEnv: map[string]string{"UNSET": "ours", "IN_ENV": "ours", "IN_SECRETS": "ours", "IN_IMAGE": "ours"},
		Env:        map[string]string{"IN_ENV": "theirs"}, Secrets: map[string]string{"IN_SECRETS": "theirs"},
	})
	d.write("image", `"Env": ["IN_IMAGE=theirs"]`)
	d.boot()
	d.awaitCommand("run-a", starting(shell("true")), unit.ReleaseSucceeded)

	var got []string
	for line := range strings.Lines(d.read("job-run-a.options")) {
		if variable, ok := strings.CutPrefix(strings.TrimSpace(line), "--env="); ok {
			got = append(got, variable)
		}
	}
	if diff := cmp.Diff([]string{"IN_ENV=theirs", "IN_SECRETS=theirs", "UNSET=ours"}, got); diff != "" {
		t.Errorf("variables (-want +got):\n%s", diff)
	}
}
