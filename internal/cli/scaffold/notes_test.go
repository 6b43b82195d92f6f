package scaffold_test

import (
	"strings"
	"testing"
)

const oldHost = ": names a host of the old deployment"

func TestCommandThatNamesAnotherServiceIsNoted(t *testing.T) {
	for keys, want := range map[string]bool{
		`entrypoint: [/wait.sh, "db:5432", --, /start.sh]`:                     true,
		`command: bash -c 'until </dev/tcp/db/5432; do sleep 1; done; serve'`:  true,
		`command: sh -c 'until nc -z db 5432; do sleep 1; done; serve'`:        true,
		`command: sh -c 'until pg_isready -h db; do sleep 1; done; serve'`:     true,
		`command: [dockerize, -wait, "tcp://db:5432", serve]`:                  true,
		`command: [serve, --database-host=db]`:                                 true,
		`command: [serve, "postgres://db/shop"]`:                               true,
		`command: env PGHOST=db serve`:                                         true,
		`command: sh -c 'rails db:migrate && flask db upgrade && serve db/a'`:  false,
		`command: [serve, "mydb:5432", "tcp://db.example.com:5432", -h, db-2]`: false,
	} {
		_, remarks := convert("compose.yaml", "services:\n  db: {image: postgres}\n  web:\n    build: .\n    "+keys, "")
		if got := strings.Contains(remarks, "the command of web"+oldHost); got != want {
			t.Errorf("%s: got the remarks %s, want one about the host: %t", keys, remarks, want)
		}
	}
}

func TestEveryKindOfCommandIsSearchedForHosts(t *testing.T) {
	beside := func(service string) string {
		return "services: {web: {build: ., ports: [80]}, " + service + ", db: {image: postgres}}"
	}
	const kamal = "service: shop\nservers: {web: {hosts: [a], cmd: 'serve shop-db:3306'}}\naccessories: {db: {image: mysql}}"
	for _, c := range []struct{ file, text, dockerfile, want string }{
		{"compose.yaml", beside("worker: {build: ., command: 'work db:5432'}"), "", "process worker"},
		{"compose.yaml", beside("worker: {build: ., command: 'work http://web'}"), "", "process worker"},
		{"compose.yaml", beside("migrate: {build: ., command: 'up db:5432'}"), "", "the release command"},
		{"compose.yaml", beside("cache: {image: redis}"), "CMD wait-for cache:6379 -- serve", "the command of web"},
		{"config/deploy.yml", kamal, "", "the command of web"},
	} {
		if _, got := convert(c.file, c.text, c.dockerfile); !strings.Contains(got, c.want+oldHost) {
			t.Errorf("%s: got the remarks %s, want %q in them", c.text, got, c.want+oldHost)
		}
	}
}

func TestLineThatMayNeedBashIsNoted(t *testing.T) {
	for line, want := range map[string]bool{
		"a & b & wait -n":               true,
		"set -eo pipefail; a | b":       true,
		"a & b & wait":                  false,
		"a --wait -n 2 | b":             false,
		"bash -c 'a & b & wait -n'":     false,
		"a && bash -c 'b & c; wait -n'": false,
	} {
		app, remarks := convert("Procfile", "web: a\nworker: "+line, "")
		if got := strings.Contains(remarks, "process worker: may need Bash"); got != want {
			t.Errorf("%s: got the remarks %s, want one about Bash: %t", line, remarks, want)
		}
		if got := len(app.Workers); got != 1 {
			t.Errorf("%s: got %d workers, want 1", line, got)
		}
	}
}

func TestSQLServerIsADatabase(t *testing.T) {
	for _, image := range []string{"mcr.microsoft.com/mssql/server:2022-latest", "mcr.microsoft.com/azure-sql-edge"} {
		_, got := convert("compose.yaml", "services: {sql: {image: '"+image+"', ports: [1433]}, shop: {image: a}}", "")
		if want := "services.sql: use a managed database"; !strings.Contains(got, want) {
			t.Errorf("%s: got the remarks %s, want %q in them", image, got, want)
		}
	}
}

func TestHealthURLWithoutPath(t *testing.T) {
	for command, want := range map[string]string{
		`["CMD", "curl", "-f", "http://localhost"]`: "/",
		"curl -f http://127.0.0.1:80 || exit 1":     "/",
		"curl -f http://localhost:81":               "",
		"curl -f http://localhost:$ADMIN_PORT":      "",
		"curl -f http://localhost.example.com":      "",
		"pg_isready -h localhost":                   "",
	} {
		app, _ := convert("compose.yaml", "services:\n  web:\n    image: a\n    ports: [80]\n    healthcheck:\n      test: "+command, "")
		if app.HealthPath != want {
			t.Errorf("%s: got the health path %q, want %q", command, app.HealthPath, want)
		}
	}
}
