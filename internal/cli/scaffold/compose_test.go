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
		`ports: ["127.0.0.1:90:90", "91:91"]`:       true,
		`expose: [90]`:                              true,
		`restart: always`:                           true,
		`ports: [90]`:                               false,
		`ports: ["80:90"], expose: [90]`:            false,
		`ports: ["0.0.0.0:80:90"]`:                  false,
		`ports: ["[::]:80:90"]`:                     false,
		`ports: ["${A}:${B}"]`:                      false,
		`ports: [{target: 90}]`:                     false,
	} {
		_, warnings := convertServices("admin: {image: a, " + keys + "}")
		if got := strings.Contains(warnings, "services.admin becomes public"); got != want {
			t.Errorf("%s: got the warnings %q, want one that it becomes public: %t", keys, warnings, want)
		}
	}
}

func TestReleaseCommandFromCompose(t *testing.T) {
	for command, want := range map[string]bool{
		"console doctrine:fixtures:load -n":   false,
		"rails db:create db:schema:load":      false,
		"rails db:structure:load":             false,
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
