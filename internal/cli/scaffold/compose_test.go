package scaffold_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
)

func convertServices(services string) (app scaffold.App, warnings string) {
	folder := folderOf(map[string]string{"compose.yaml": "services: {" + services + "}"})
	source, all := manifest.Find(folder)
	app = scaffold.App{Name: "web", Image: "shop", Source: source}
	all = append(all, app.Detect(folder)...)
	return app, strings.Join(all, "\n")
}

func TestPrivateServiceIsNotPublishedSilently(t *testing.T) {
	for keys, want := range map[string]bool{
		`ports: ["127.0.0.1:90:90"]`:                true,
		`ports: ["127.0.0.1::90"]`:                  true,
		`ports: ["[::1]:90:90"]`:                    true,
		`ports: ["100.64.0.1:90:90"]`:               true,
		`ports: ["${BIND:-127.0.0.1}:90:90"]`:       true,
		`ports: [{target: 90, host_ip: 127.0.0.1}]`: true,
		`ports: ["127.0.0.1:80:90", "91:91"]`:       true,
		`ports: [90], profiles: [debug]`:            true,
		`expose: [90]`:                              true,
		`restart: always`:                           true,
		`ports: [90]`:                               false,
		`ports: ["80:90"], expose: [90]`:            false,
		`ports: ["0.0.0.0:80:90"]`:                  false,
		`ports: ["[::]:80:90"]`:                     false,
		`ports: ["${A}:${B}"]`:                      false,
		`ports: [{target: 90}]`:                     false,
	} {
		app, warnings := convertServices("admin: {image: a, " + keys + "}")
		file, err := app.File()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(string(file), "access: [{allow:"); got != want {
			t.Errorf("%s: got:\n%s\nwant an access rule: %t", keys, file, want)
		}
		if got := strings.Join(app.Check("pools.yml"), "\n"); strings.Contains(got, "access") {
			t.Errorf("%s: got %q, want a valid access rule", keys, got)
		}
		if got := strings.Contains(warnings, "services.admin is closed"); got != want {
			t.Errorf("%s: got the warnings %q, want one that it is closed: %t", keys, warnings, want)
		}
	}
}

func TestReleaseCommandFromCompose(t *testing.T) {
	for command, want := range map[string]bool{
		"console doctrine:fixtures:load -n":   false,
		"rails db:create db:schema:load":      false,
		"prisma migrate dev":                  false,
		"rails db:structure:load":             false,
		"rails db:migrate VERSION=0":          false,
		"manage.py migrate shop zero":         false,
		"rails db:setup":                      false,
		"rails db:seed:replant":               false,
		"prisma db push --accept-data-loss":   false,
		"artisan db:wipe":                     false,
		"flyway clean migrate":                false,
		"liquibase dropAll":                   false,
		"manage.py loaddata demo":             false,
		"console doctrine:migrations:migrate": true,
		"rails db:prepare":                    true,
		"prisma migrate deploy":               true,
		"./unknown.sh":                        true,
	} {
		app, warnings := convertServices("web: {image: a, ports: [80]}, migrate: {image: a, command: '" + command + "'}")
		if got := len(app.Main.ReleaseCommand) > 0; got != want {
			t.Errorf("%s: got the release command %q, want one: %t", command, app.Main.ReleaseCommand, want)
		}
		if got := strings.Contains(warnings, "production database"); got != want {
			t.Errorf("%s: got the warnings %q, want one about the database: %t", command, warnings, want)
		}
	}
}

func TestOptionalOrPrivateServiceIsNotTheSite(t *testing.T) {
	const shop = `shop: {build: ., command: serve, ports: ["80:8000"]}`
	for _, other := range []string{
		`debug: {build: ., command: debug, ports: [5000], profiles: [debug]}`,
		`debug-web: {build: ., ports: [5000], profiles: [debug]}`,
		`admin: {build: ., command: admin, ports: ["127.0.0.1:90:90"]}`,
	} {
		for _, services := range []string{shop + ", " + other, other + ", " + shop} {
			app, _ := convertServices(services)
			if got := app.Source.Main.Name; got != "shop" {
				t.Errorf("%s: got the service %s, want shop", services, got)
			}
		}
	}
}

func TestSiteThatLabelsProtectStaysClosed(t *testing.T) {
	places := map[string]string{
		"{service: a, servers: {web: {hosts: [a], labels: LABELS}}}":       "config/deploy.yml",
		"{service: a, servers: [a], labels: LABELS}":                       "config/deploy.yml",
		"services: {a: {image: a, ports: [80], labels: LABELS}}":           "compose.yaml",
		"services: {a: {image: a, ports: [80], deploy: {labels: LABELS}}}": "compose.yaml",
	}
	for labels, want := range map[string]bool{
		"{traefik.http.middlewares.a.basicauth.users: u}": true,
		"[traefik.http.routers.a.middlewares=sso@file]":   true,
		"{caddy.basic_auth.bob: hash}":                    true,
		"[traefik.http.routers.a.rule=www.auth.test]":     false,
		"{org.opencontainers.image.authors: a}":           false,
	} {
		for text, name := range places {
			text = strings.Replace(text, "LABELS", labels, 1)
			source, warnings := manifest.Find(folderOf(map[string]string{name: text}))
			if source.IsPrivate != want {
				t.Errorf("%s: got closed: %t and the warnings %q, want closed: %t", text, source.IsPrivate, warnings, want)
			}
		}
	}
}

func TestPrivateSiteOfAnotherPlatformStaysClosed(t *testing.T) {
	const kamal, appSpec = "config/deploy.yml", ".do/app.yaml"
	starts := map[string]string{kamal: "service: a\nservers: [a]\n", appSpec: "name: a\n"}
	for _, c := range []struct {
		name, text string
		want       bool
	}{
		{appSpec, "services: [{name: a, internal_ports: [90]}]", true},
		{appSpec, "services: [{name: a, internal_ports: [90], http_port: 80}]", false},
		{appSpec, "services: [{name: a, internal_ports: [90]}, {name: b}]", false},
		{appSpec, "services: [{name: a, internal_ports: [90]}]\nworkers: [{name: b}]", false},
		{kamal, "traefik: {args: {entryPoints.web.http.middlewares: auth@docker}}", true},
		{kamal, "traefik: {args: {entryPoints.web.address: ':80'}}", false},
		{kamal, "traefik: {labels: {traefik.http.routers.dashboard.middlewares: auth}}", false},
		{kamal, "traefik: {host_port: '127.0.0.1:80'}", true},
		{kamal, "traefik: {host_port: 8080}", false},
		{kamal, "traefik: {publish: false}", true},
		{kamal, "proxy: {run: {publish: false}}", true},
		{kamal, "proxy: {run: {bind_ips: [127.0.0.1]}}", true},
		{kamal, "proxy: {run: {bind_ips: ['::1', 0.0.0.0]}}", false},
	} {
		folder := folderOf(map[string]string{c.name: starts[c.name] + c.text})
		source, _ := manifest.Find(folder)
		app := scaffold.App{Name: "web", Image: "shop", Source: source}
		app.Detect(folder)
		file, err := app.File()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(string(file), "access: [{allow:"); got != c.want {
			t.Errorf("%s: got an access rule: %t, want %t", c.text, got, c.want)
		}
	}
}
