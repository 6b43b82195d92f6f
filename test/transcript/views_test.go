package transcript

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
)

// want types a command, and compares its exit code and what the terminal shows.
func (s *shell) want(command string, exit int, want string) {
	s.T().Helper()
	screen, gotExit := s.run(command)
	if got := terminaltest.WithoutTimes(screen); got != want {
		s.T().Errorf("%s shows:\n%s\nwant:\n%s", command, got, want)
	}
	if gotExit != exit {
		s.T().Errorf("%s: exit code %d, want %d", command, gotExit, exit)
	}
}

// poolFile saves a file with a new pool shop, and returns its path.
func (s *shell) poolFile(shop string) string {
	file := filepath.Join(s.T().TempDir(), "shop.yml")
	s.write(file, fmt.Sprintf("pools:\n- {name: shop, %s}\n", shop))
	return file
}

// withoutWeb removes the demo's pool, so that another one takes no requests from it.
func (s *shell) withoutWeb() {
	s.Doproxy("scale", "web=0")
	s.Doproxy("pool", "delete", "web", "--yes")
}

const shop = "min: 2, template: {container: {image: ghcr.io/acme/shop:v1}}, backend: {hosts: [shop.example.com]}"

func TestNewPoolIsOneSummary(t *testing.T) {
	onDemo(t, 80, func(s *shell) {
		s.withoutWeb()
		file := s.poolFile(shop)
		s.want("doproxy apply --dry-run -f "+file, 0, `shop: would be created
  Image  ghcr.io/acme/shop:v1
  Size   2 × s-1vcpu-1gb in nyc3
  URL    http://shop.example.com:8080/ (point its DNS at 127.64.252.1)
Would create shop-0 and shop-1.
Cost: $0.00 → $0.0179 an hour (+$0.0179, about +$12 a month).
`)

		const field = "  hostname_prefix: the name (default) → shop\n"
		if got, _ := s.run("doproxy apply --dry-run --verbose -f " + file); !strings.Contains(got, field) {
			s.T().Errorf("--verbose shows:\n%s\nwant the line %q", got, field)
		}
		if got := s.Doproxy("apply", "--dry-run", "-f", file); !strings.Contains(got, field) {
			s.T().Errorf("a pipe gets:\n%s\nwant the line %q", got, field)
		}

		s.want("doproxy apply -f "+file, 0, `shop: created
Success: shop has 2 droplets, all serving.
Verified by probes: 0 of 4 requests failed.
  Image  ghcr.io/acme/shop:v1
  Size   2 × s-1vcpu-1gb in nyc3
  Cost   $0.0179 an hour, about $12 a month
  URL    http://shop.example.com:8080/ (point its DNS at 127.64.252.1)
`)
	})
}

func TestNewPoolThatCrashesShowsItsLogOnce(t *testing.T) {
	onDemo(t, 80, func(s *shell) {
		s.withoutWeb()
		s.SetContainer("shop:v1", dosim.ContainerBehaviour{ExitCode: 1, Log: "KeyError: 'DATABASE_URL'"})
		got, _ := s.run("doproxy apply -f " + s.poolFile(shop))
		if want := "  | KeyError: 'DATABASE_URL'\n"; strings.Count(got, want) != 1 {
			s.T().Errorf("the terminal shows:\n%s\nwant this once:\n%s", got, want)
		}
	})
}

func TestWarningsGoToStandardErrorExceptInAPipe(t *testing.T) {
	onDemo(t, 80, func(s *shell) {
		const warning = "takes requests from pool web"
		args := []string{"apply", "--dry-run", "-f", s.poolFile(shop)}

		terminal, errs := terminaltest.New(200), &bytes.Buffer{}
		s.Type(terminal, errs, args...)
		if got := terminal.String(); strings.Contains(got, warning) {
			s.T().Errorf("standard output in a terminal has:\n%s\nwant no warning", got)
		}
		if got, want := errs.String(), "doproxy: warning: shop: backend: "+warning; !strings.Contains(got, want) {
			s.T().Errorf("standard error has:\n%s\nwant %q", got, want)
		}

		if got, want := s.Doproxy(args...), "\n▲ WARNING: shop: backend: "+warning; !strings.Contains(got, want) {
			s.T().Errorf("a pipe gets:\n%s\nwant %q", got, want)
		}
	})
}

func TestDeployViews(t *testing.T) {
	onDemo(t, 80, func(s *shell) {
		const left = "  … Check the new release            Ns\n  · Drain the old droplets\n\n" +
			"  waiting up to Ns for the new droplets to stay healthy\n    (rollout.min_healthy_time is Ns)\n\ndoproxy: deploy web: stopped waiting"
		if got, _ := s.run("doproxy deploy web app:v1 --timeout 15s"); !strings.Contains(terminaltest.WithoutTimes(got), left) {
			s.T().Errorf("after --timeout, the terminal shows:\n%s\nwant:\n%s", got, left)
		}
		s.Doproxy("rollout", "status", "web", "--follow")
		const complete = "web: generation 2 is rolled out, 3 droplets\nVerified by probes: 0 of NN requests failed.\n"
		got, exit := s.run("doproxy rollout status web --follow")
		if got = verifiedCount.ReplaceAllString(got, "${1}NN"); got != complete || exit != 0 {
			s.T().Errorf("rollout status exits with %d and shows:\n%s\nwant 0 and:\n%s", exit, got, complete)
		}

		s.want("doproxy deploy web app:v2 --skip-guard --no-progress", 0, `web: changed
  image: app:v1 → app:v2
doproxy: warning: web: the release is unverified: the guard was skipped
Success: web runs app:v2 on 3 droplets.
  URL  http://127.64.252.1:8080/
`)

		verbose, _ := s.run("doproxy deploy web app:v3 --verbose")
		for _, want := range []string{"template.container.digest:", "✓ Check the new release", "  updated    ━"} {
			if !strings.Contains(verbose, want) {
				s.T().Errorf("--verbose shows:\n%s\nwant %q", verbose, want)
			}
		}

		const piped = "Success: web is rolled out: generation 5, 3 droplets.\nSuccess: web has 3 droplets, all serving.\n"
		if got := s.Doproxy("deploy", "web", "app:v4"); !strings.HasSuffix(got, piped) {
			s.T().Errorf("a pipe gets:\n%s\nwant it to end with:\n%s", got, piped)
		}
	})
}

func TestStatusShowsDetailsOfAProblem(t *testing.T) {
	onDemo(t, 120, func(s *shell) {
		const table = "LOAD BALANCER  STATE"
		for _, flag := range []string{"--verbose", "--all"} {
			if got, _ := s.run("doproxy status " + flag); !strings.Contains(got, table) {
				s.T().Errorf("%s shows:\n%s\nwant %q", flag, got, table)
			}
		}
		s.Doproxy("node", "drain", "lb-3")
		if got, _ := s.run("doproxy status"); !strings.Contains(got, table) {
			s.T().Errorf("with a drained node, status shows:\n%s\nwant %q", got, table)
		}
	})
}
