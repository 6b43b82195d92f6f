package container_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
)

func TestUnitRunsSetupScriptOnceWithItsSecrets(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{
		Command: shell("echo up; sleep 600"), Secrets: map[string]string{"TOKEN": "hunter22", "OTHER": "not for it"},
		Scripts: &unit.Scripts{
			Setup:   `[ -e "$ROOT/fixed" ] || { echo "$TOKEN is wrong" >&2; exit 3; }; echo "$TOKEN,$OTHER" >>"$ROOT/seen"`,
			Secrets: []string{"TOKEN"},
		},
	})
	d.boot()
	if got, want := d.awaitState(unit.Failed).Message, "cannot run the setup script: it exited with code 3: *** is wrong"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if strings.Contains(d.read("calls"), "start") {
		t.Error("a container started although the script failed")
	}

	d.write("fixed", "")
	d.awaitLine(unit.AppLog, "up")
	d.boot()
	d.awaitLine(unit.AppLog, "up")
	if got, want := d.read("seen"), "hunter22,\n"; got != want {
		t.Errorf("after a reboot, the script has written %q, want %q", got, want)
	}
}

//test:tier full (slow)
func TestUnitWaitsForCloudInitOnlyWithSetupScript(t *testing.T) {
	t.Parallel()
	early := newDroplet(t, unit.Config{Command: shell("echo up; sleep 600"), Scripts: &unit.Scripts{Shutdown: "true"}})
	early.write("vendor-script", "")
	early.boot()
	early.awaitLine(unit.AppLog, "up")

	d := newDroplet(t, unit.Config{Command: shell("sleep 600"), Scripts: &unit.Scripts{Setup: `[ ! -e "$ROOT/vendor-script" ]`}})
	d.write("vendor-script", "")
	d.boot()
	d.await(func(s unit.Status) bool {
		return s.State == unit.Failed || strings.Contains(d.read("calls"), "cloud-init")
	})
	d.remove("vendor-script")
	if s := d.awaitBoot(); s.State != unit.Running {
		t.Errorf("got %+v, want the script to run after the vendor's", s)
	}
}

func TestUnitRetriesSetupScriptWhileAptIsBusy(t *testing.T) {
	t.Parallel()
	for name, failure := range map[string]string{
		"apt's exit code": `exit 100`,
		"an installer":    `echo "E: Could not get lock /var/lib/apt/lists/lock"; echo "the installation failed" >&2; exit 1`,
		"dpkg":            `echo "dpkg: error: dpkg frontend lock was locked by another process with pid 7" >&2; exit 2`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDroplet(t, unit.Config{
				Command: shell("sleep 600"),
				Scripts: &unit.Scripts{Setup: `[ -e "$ROOT/free" ] || { echo failed >>"$ROOT/attempts"; ` + failure + `; }`},
			})
			d.boot()
			s := d.await(func(unit.Status) bool { return strings.Count(d.read("attempts"), "failed") >= 5 })
			if s.State == unit.Failed {
				t.Errorf("got %+v, want the boot to continue", s)
			}

			d.write("free", "")
			d.awaitState(unit.Running)
		})
	}
}

func TestUnitFailsWhenAptKeepsFailing(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Scripts: &unit.Scripts{Setup: `echo "E: Unable to locate package typo" >&2; exit 100`}})
	d.aptPatience = time.Second
	d.boot()

	const want = "cannot run the setup script: it exited with code 100: E: Unable to locate package typo"
	if got := d.awaitState(unit.Failed).Message; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// agent is a background process that logs once the file `later` exists, and ends with the test's folder.
const agent = `(cd "$ROOT"; while [ -e config ]; do [ ! -e later ] || { echo out; echo "error $TOKEN" >&2; echo alive; exit; }; sleep 0.05; done) &`

//test:tier full (slow)
func TestUnitLeavesBackgroundProcessOfSetupScriptRunning(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{
		Command: shell("echo up; sleep 600"), Secrets: map[string]string{"TOKEN": "hunter22"},
		Scripts: &unit.Scripts{Setup: agent, Secrets: []string{"TOKEN"}},
	})
	d.boot()
	d.awaitLine(unit.AppLog, "up")

	d.write("later", "")
	d.awaitLine(unit.BootLog, "error ***")
	d.awaitLine(unit.BootLog, "alive")
}

// The process keeps the pipes open while it lives, so the message has the script's last line only if the process was killed.
func TestUnitKillsBackgroundProcessOfFailedSetupScript(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{Scripts: &unit.Scripts{Setup: agent + ` echo "no such user" >&2; exit 3`}})
	d.boot()

	if got, want := d.awaitState(unit.Failed).Message, "cannot run the setup script: it exited with code 3: no such user"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// awaitBoot waits until the container runs or the boot has failed.
func (d *droplet) awaitBoot() unit.Status {
	d.t.Helper()
	return d.await(func(s unit.Status) bool { return s.State == unit.Running || s.State == unit.Failed })
}

func TestUnitIsBusyUntilShutdownScriptEnds(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{
		"after a stop":  `trap 'echo finishing' TERM; echo up; await finished`,
		"after a crash": `echo up; exit 1`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDroplet(t, unit.Config{
				Command: shell(command), Scripts: &unit.Scripts{Shutdown: `echo flushing; until [ -e "$ROOT/sent" ]; do sleep 0.01; done`},
			})
			d.boot()
			d.awaitLine(unit.AppLog, "up")

			if s := d.do(unit.StopApp); !s.Busy {
				t.Errorf("got %+v, want it busy from the stop on", s)
			}
			d.write("finished", "")
			d.awaitLine(unit.BootLog, "flushing")
			if s := d.awaitState(unit.Stopped); !s.IsShuttingDown {
				t.Errorf("got %+v, want it shutting down", s)
			}
			d.write("sent", "")
			d.await(func(s unit.Status) bool { return !s.Busy })
		})
	}
}

func TestUnitKeepsBothEndsOfTheLastCrash(t *testing.T) {
	t.Parallel()
	d := newDroplet(t, unit.Config{
		Secrets: map[string]string{"KEY": "hunter22"},
		Command: shell(`if [ -e crashed ]; then echo booting again; sleep 600; fi; : >crashed; echo "error: $KEY"; seq 3000; exit 1`),
	})
	d.boot()
	d.awaitLine(unit.AppLog, "booting again")

	page, err := d.client.Tail(t.Context(), d.target, unit.CrashLog, unit.MaxLines)
	d.check(err)
	lines := page.Texts()
	if got, want := []string{lines[0], lines[len(lines)-1]}, []string{"error: ***", "3000"}; !slices.Equal(got, want) {
		t.Errorf("got the ends %q, want %q", got, want)
	}
}
