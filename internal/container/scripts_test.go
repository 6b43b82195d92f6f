package container_test

import (
	"slices"
	"strings"
	"testing"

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
