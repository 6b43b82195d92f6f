package scaffold_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/config"
)

// convertChecks converts a file. It returns the health commands that apply reads from the result, by pool, and the notes.
func convertChecks(t *testing.T, app scaffold.App, name, text string) (commands map[string][]string, notes string) {
	t.Helper()
	folder := folderOf(map[string]string{name: text, "Dockerfile": "FROM a\nENTRYPOINT [\"/start\"]\nHEALTHCHECK CMD image-check"})
	source, err := manifest.Read(folder, name)
	if err != nil {
		t.Fatal(err)
	}
	app.Name = "web"
	app.Image = "shop"
	app.Source = source
	app.Detect(folder)
	if warnings := app.Check("pools.yml"); len(warnings) > 0 {
		t.Errorf("got the warnings %q, want none", warnings)
	}

	data, err := app.File()
	if err != nil {
		t.Fatal(err)
	}
	document, err := config.ParseDocument("pools.yml", data)
	if err != nil {
		t.Fatal(err)
	}
	commands = map[string][]string{}
	for _, pool := range document.Pools {
		if command := pool.Template.Container.HealthCommand; command != nil {
			commands[pool.Name] = command
		}
	}
	for _, note := range app.Source.Notes {
		notes += note.String() + "\n"
	}
	return commands, notes
}

// checkCase has settings of the worker jobs, the health command that they become, and a part of the notes.
type checkCase struct {
	keys string
	want []string
	note string // empty if no note may be about the worker
}

func (c checkCase) run(t *testing.T, name, text string) {
	t.Run(c.keys, func(t *testing.T) {
		commands, notes := convertChecks(t, scaffold.App{}, name, strings.Replace(text, "KEYS", c.keys, 1))
		want := map[string][]string{}
		if c.want != nil {
			want["jobs"] = c.want
		}
		if diff := cmp.Diff(want, commands); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if !strings.Contains(notes, c.note) {
			t.Errorf("got the notes:\n%swant %q in them", notes, c.note)
		}
		for note := range strings.Lines(notes) {
			isOfWorker := strings.Contains(note, "jobs")
			if isOfWorker && (c.note == "" || strings.Contains(note, "health_path")) {
				t.Errorf("got the unwanted note %q", note)
			}
		}
	})
}

func inShell(script string) []string { return []string{"sh", "-c", script} }

const (
	setHealthCommand = ": set health_command in the worker's container"
	sameAsWeb        = ": the web process has the same check"
)

func TestHealthCommandFromCompose(t *testing.T) {
	const file = `services:
  web: &web
    image: a
    healthcheck: &check {test: &test [CMD-SHELL, "curl -f localhost/up"]}
  redis: {image: redis, healthcheck: {test: [CMD, redis-cli, ping]}}
  jobs: {image: a, command: work, restart: always, KEYS}
`
	for _, c := range []checkCase{
		{`healthcheck: {test: [CMD, bin/check, "a b", 5, "true", ""]}`, []string{"bin/check", "a b", "5", "true", ""}, ""},
		{`healthcheck: {test: [CMD, redis-cli, ping]}`, []string{"redis-cli", "ping"}, ""},
		{`healthcheck: {test: bin/check, disable: false}`, inShell("bin/check"), ""},
		{`healthcheck: {test: "cd /app &&  check 'a: b' # c\n"}`, inShell("cd /app &&  check 'a: b' # c\n"), ""},
		{`healthcheck: {test: [CMD-SHELL, "ping -d celery@$$HOSTNAME || exit 1"]}`, inShell("ping -d celery@$HOSTNAME || exit 1"), ""},
		{`healthcheck: {test: [CMD-SHELL, "curl -f localhost:9000/healthz"]}`, inShell("curl -f localhost:9000/healthz"), ""},
		{`healthcheck: {test: [CMD, grep, "ok$$", /tmp/state]}`, []string{"grep", "ok$", "/tmp/state"}, ""},
		{`healthcheck: {test: "check ${QUEUE:-mail}"}`, inShell("check mail"), "${QUEUE}: its default was used"},
		{`healthcheck: {test: "check $QUEUE"}`, inShell("check ${QUEUE}"), "services.jobs.healthcheck.test: Compose filled in"},
		{`healthcheck: {test: [CMD, check, "${QUEUE}"]}`, inShell(`check "${QUEUE}"`), "services.jobs.healthcheck.test[2]: Compose filled in"},
		{`healthcheck: {test: check, interval: 5s, retries: 9}`, inShell("check"), "healthcheck.{interval, retries}: health_command runs every"},
		{`healthcheck: {test: "redis-cli -h redis ping"}`, inShell("redis-cli -h redis ping"), "the health check of jobs: names a host"},
		{`healthcheck: {<<: *check, test: check}`, inShell("check"), ""},

		{`healthcheck: {}`, nil, ""},
		{`healthcheck: {test: [NONE], interval: 5s}`, nil, ""},
		{`healthcheck: {test: check, disable: true}`, nil, ""},
		{`healthcheck: {test: check, disable: "${OFF}"}`, nil, "services.jobs.healthcheck" + setHealthCommand},
		{`healthcheck: {interval: 5s}`, nil, "services.jobs.healthcheck" + setHealthCommand},
		{`healthcheck: {test: [CMD]}`, nil, setHealthCommand},
		{`healthcheck: {test: [CMD, "", a]}`, nil, setHealthCommand},
		{`healthcheck: {test: [CMD-SHELL, " "]}`, nil, setHealthCommand},
		{`healthcheck: {test: [CMD-SHELL, check, --quick]}`, nil, setHealthCommand},
		{`healthcheck: {test: [check, --quick]}`, nil, setHealthCommand},
		{`healthcheck: {test: "check --password hunter22"}`, nil, "the health check of jobs: the command seems to have a secret"},

		{`<<: *web`, nil, "services.jobs.healthcheck" + sameAsWeb},
		{`healthcheck: {test: *test, interval: 5s}`, nil, "services.jobs.healthcheck" + sameAsWeb},
		{`healthcheck: {test: "curl -f localhost/up"}`, nil, "services.jobs.healthcheck" + sameAsWeb},
		{`extends: web`, nil, "services.jobs.extends: merge the files"},
	} {
		c.run(t, "compose.yaml", file)
	}
}

func TestHealthCommandFromKamal(t *testing.T) {
	const file = `service: a
healthcheck: &top {cmd: top-check}
servers:
  web: {hosts: [a], options: &options {health-cmd: web-check}}
  jobs: {hosts: [b], cmd: work, KEYS}
`
	for _, c := range []checkCase{
		{`options: {}`, nil, ""},
		{`options: {health-cmd: "pgrep -f 'a b' || exit $CODE"}`, inShell("pgrep -f 'a b' || exit $CODE"), ""},
		{`options: {health-cmd: check, health-retries: 5}`, inShell("check"), "servers.jobs.options.health-retries: health_command runs every"},
		{`options: {health-cmd: "check <%= name %>"}`, nil, "the health check of jobs: computed at deploy time"},
		{`options: *options`, nil, "servers.jobs.options.health-cmd" + sameAsWeb},
		{`healthcheck: {cmd: check}`, inShell("check"), ""},
		{`healthcheck: {cmd: check, interval: 60s}`, inShell("check"), "servers.jobs.healthcheck.interval: health_command runs every"},
		{`healthcheck: {cmd: old}, options: {health-cmd: check}`, inShell("check"), "servers.jobs.healthcheck" + setHealthCommand},
		{`healthcheck: {path: /up, port: 9000}`, nil, "servers.jobs.healthcheck" + setHealthCommand},
		{`healthcheck: *top`, nil, "servers.jobs.healthcheck.cmd" + sameAsWeb},
	} {
		c.run(t, "config/deploy.yml", file)
	}
}

func TestHealthCommandOfKamalWithoutProxy(t *testing.T) {
	const file = `service: a
servers:
  web: {hosts: [a], proxy: false, options: &options {health-cmd: check}}
  jobs: {hosts: [b], cmd: work, options: *options}
`
	commands, _ := convertChecks(t, scaffold.App{}, "config/deploy.yml", file)
	if diff := cmp.Diff(map[string][]string{"web": inShell("check"), "jobs": inShell("check")}, commands); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	commands, notes := convertChecks(t, scaffold.App{Port: 8080}, "config/deploy.yml", file)
	if len(commands) > 0 {
		t.Errorf("with a port: got the health commands %q, want none", commands)
	}
	for _, want := range []string{"the health check of web", "the health check of jobs" + sameAsWeb} {
		if !strings.Contains(notes, want) {
			t.Errorf("with a port: got the notes:\n%swant %q in them", notes, want)
		}
	}
}

func TestNoteForAWorkerNamesHealthCommand(t *testing.T) {
	const flyWorker = "[processes]\napp = 'serve'\njobs = 'work'\n[checks.alive]\nport = 9000\nprocesses = ['jobs']\n"
	for _, c := range []struct{ name, text string }{
		{".do/app.yaml", "name: a\nservices: [{name: a}]\nworkers: [{name: jobs, liveness_health_check: {port: 9000}}]"},
		{".do/app.yaml", "name: a\nworkers: [{name: jobs, liveness_health_check: {port: 9000}}]"},
		{"fly.toml", flyWorker},
		{"fly.toml", flyWorker + "[http_service]\nprocesses = ['app']\n"},
		{"config/deploy.yml", "service: a\nhealthcheck: {cmd: check}\nservers: {web: {hosts: [a], proxy: false}}"},
	} {
		commands, notes := convertChecks(t, scaffold.App{}, c.name, c.text)
		if len(commands) > 0 {
			t.Errorf("%s: got the health commands %q, want none", c.text, commands)
		}
		if !strings.Contains(notes, setHealthCommand) {
			t.Errorf("%s: got the notes:\n%swant %q in them", c.text, notes, setHealthCommand)
		}
	}
}
