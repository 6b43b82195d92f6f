package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
)

// checkCommands runs the application's console in both ways. program is empty if the pool's entrypoint supplies it.
func (s *containerSite) checkCommands(pool, version string, program ...string) {
	s.t.Helper()
	for verb, program := range map[string][]string{"exec": {"/app"}, "run": program} {
		words := append(append([]string{"--"}, program...), "console", appText, "", "-o")
		cmd := s.command(s.t.Context(), append([]string{verb, pool}, words...)...)
		const input = "\x10\x11 podman's detach keys\n"
		cmd.Stdin, cmd.Stderr = strings.NewReader(input), s.t.Output()
		out, err := cmd.Output()
		if want := fmt.Sprintf("%s %q\n%s", version, []string{appText, "", "-o"}, input); string(out) != want || cmd.ProcessState.ExitCode() != 7 {
			s.t.Errorf("%s %s: %v with %q, want exit code 7 with %q", verb, pool, err, out, want)
		}
		if out := s.must(append([]string{verb, pool, "--tty"}, words...)...); !strings.Contains(out, "a terminal") {
			s.t.Errorf("%s %s has no terminal: %q", verb, pool, out)
		}
	}
}

// checkReachesDroplet connects from the application's container to a service on its droplet, as docs/containers.md describes.
func (s *containerSite) checkReachesDroplet(pool string) {
	s.t.Helper()
	const want = "192.0.0.1:22"
	if got := s.must("exec", pool, "--", "/app", "dial", "host.containers.internal:22"); !strings.Contains(got, want) {
		s.t.Errorf("a container of pool %s connected to %q, want %q", pool, got, want)
	}
}

// checkScaleInWaits removes the worker while one console is open, and after another lost its connection.
func (s *containerSite) checkScaleInWaits() {
	s.t.Helper()
	cmd := s.command(s.t.Context(), "run", "jobs", "--", "console")
	stdin, _ := cmd.StdinPipe()
	stdout, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	_, _ = bufio.NewReader(stdout).ReadString('\n')
	if _, isSent, err := s.until("idle", syscall.SIGINT, "run", "jobs", "--", "idle"); !isSent {
		s.t.Fatal(err)
	}
	s.awaitReports("v1 idle", "v1 idle stopped")
	if _, isSent, err := s.until("podman stop", syscall.SIGINT, "scale", "jobs=0"); !isSent {
		s.t.Errorf("the scale-in did not wait: %v", err)
	}
	_ = stdin.Close()
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 7 {
		s.t.Errorf("the console was cut off: %v", err)
	}
	s.must("scale", "jobs=0")
}

// leftoverJobs are for a pool whose entrypoint is the application.
const leftoverJobs = "jobs: [{name: detach, command: [detach]}, {name: tidy, command: [dial, 'host.containers.internal:22']}]"

// checkLeftovers runs a job that exits before its child, and one that has none.
func (s *containerSite) checkLeftovers(pool string) {
	s.t.Helper()
	for job, want := range map[string]bool{"detach": true, "tidy": false} {
		out := s.must("job", "run", pool, job)
		if got := strings.Contains(out, "left processes behind"); got != want {
			s.t.Errorf("job %s left processes: %t, want %t\n%s", job, got, want, out)
		}
	}
}

// checkOneOffs runs one-off commands in the pool web, as a caller who may deploy there and has no SSH access.
func (s *containerSite) checkOneOffs(ci *laptop) {
	s.t.Helper()
	out := ci.must("job", "run", "web", "--", "/app", "release", "$HOME; *")
	if want := regexp.MustCompile(`web \d+ sha256:\w{64} \["\$HOME; \*"\] \*\*\*`); !want.MatchString(out) {
		s.t.Errorf("the command printed %q, want %s", out, want)
	}

	name := regexp.MustCompile(`run-\w+`).FindString(ci.must("job", "run", "web", "--no-wait", "--", "/app", "sleep"))
	eventually(s.t, "the command runs", func() error {
		if out := ci.must("job", "list", "web", name); !strings.Contains(out, "running on") {
			return errors.New(out)
		}
		return nil
	})
	ci.must("job", "stop", "web", name)
}
