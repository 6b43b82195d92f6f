package release

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/inventory"
)

func TestRetriedInstallationIsNoError(t *testing.T) {
	const cause = "cannot install podman: E: Could not get lock"
	for name, c := range map[string]struct {
		state unit.State
		after time.Duration
		want  string
	}{
		"retrying":         {unit.Installing, 0, "installing the container runtime"},
		"at the deadline":  {unit.Installing, time.Hour, cause},
		"after many tries": {unit.Failed, 0, cause},
	} {
		in := waitingPool()
		in.now = in.now.Add(c.after)
		o := observation{heard: in.now, response: response{status: unit.Status{State: c.state, Message: cause}}}
		if got := in.reportedBoot(in.droplets()[0], o).Message; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMissingProgramIsNamed(t *testing.T) {
	const missing = "ERROR (catatonit:2): failed to exec pid1: No such file or directory"
	for name, c := range map[string]struct {
		entrypoint, command []string
		log, want           string
	}{
		"command":          {nil, []string{"bin/migrat", "up"}, missing, `code 1 on web-0 (the image lacks "bin/migrat", its interpreter, or`},
		"entrypoint":       {[]string{"bundel"}, []string{"up"}, missing, `(the image lacks "bundel" or its interpreter)`},
		"no entrypoint":    {[]string{""}, []string{"up"}, missing, `(the image lacks "up" or its interpreter)`},
		"variable":         {nil, []string{"KEY=hidden", "up"}, missing, `"KEY=..."`},
		"below a file":     {nil, []string{"/app/up"}, "ERROR (catatonit:2): failed to exec pid1: Not a directory", `"/app/up"`},
		"not executable":   {nil, []string{"up"}, "ERROR (catatonit:2): failed to exec pid1: Permission denied", "on web-0\n"},
		"a program's text": {nil, []string{"up"}, "schema.sql: No such file or directory", "on web-0\n"},
	} {
		in := waitingPool()
		in.pool.Template.Container.Entrypoint = c.entrypoint
		in.pool.Template.Container.ReleaseCommand = c.command
		o := in.seen["web-0"]
		o.status.Release = unit.ReleaseStatus{State: unit.ReleaseFailed, ExitCode: 1}
		o.log = []string{c.log}
		in.seen["web-0"] = o

		change, _ := in.fromReport(in.droplets()[0])
		if got := change.Message + "\n"; !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q in it", name, got, c.want)
		}
	}
}

func TestMissingProgramOfTheApplicationIsNamed(t *testing.T) {
	for program, want := range map[string]string{"serv": `lacks "serv"`, "": "lacks the program in its ENTRYPOINT or CMD"} {
		in := waitingPool()
		in.pool.Template.Container.Command = strings.Fields(program)
		o := observation{heard: in.now, response: response{status: unit.Status{State: unit.Crashed, Restarts: 1, ExitCode: 1}}}
		o.log = []string{"ERROR (catatonit:2): failed to exec pid1: No such file or directory"}
		if got := in.reportedBoot(in.droplets()[0], o).Message; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestStableReleaseWhoseCommandNeverRanIsSuperseded(t *testing.T) {
	in := waitingPool()
	in.state.Generations.Set(inventory.GenerationName("web", 1), &inventory.Generation{Pool: "web", Number: 1, Template: in.pool.Template})
	in.state.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Stable: 1, Phase: inventory.RolloutProgressing})
	in.pool.Template.Container = &inventory.Container{Image: "shop", Digest: "sha256:2", ReleaseCommand: []string{"migrate"}}

	if got := in.bootOf(in.droplets()[0]); got != &bootSuperseded {
		t.Errorf("got %+v, want %+v", got, bootSuperseded)
	}
}
