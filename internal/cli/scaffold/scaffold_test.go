package scaffold_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/config"
)

func folderOf(files map[string]string) fstest.MapFS {
	folder := fstest.MapFS{}
	for name, text := range files {
		folder[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return folder
}

func TestPortOfDockerfile(t *testing.T) {
	for text, want := range map[string]uint16{
		"":                                    0,
		"FROM a\n# EXPOSE 80\nCMD app":        0,
		"FROM a\nEXPOSE 8080":                 8080,
		"\ufefffrom a\n\texpose\t80/TCP \n":   80,
		"FROM a\nEXPOSE 53/udp 22 \"3000\"\n": 3000,
		"FROM a\nEXPOSE 443 80\n":             80,
		"FROM a\nEXPOSE 7000-7010 99999\n":    0,
		"FROM a\nEXPOSE 80:8000\n":            8000,

		"FROM a AS dev\nEXPOSE 5173\nFROM b\nEXPOSE 8080\n":                               8080,
		"FROM a AS dev\nEXPOSE 5173\nFROM b\n":                                            0,
		"FROM --platform=$P a as Base\nEXPOSE 81\nFROM base AS x\nEXPOSE 80\nFROM base\n": 81,
		"ARG T=prod\nFROM a AS prod\nEXPOSE 81\nFROM a AS dev\nEXPOSE 82\nFROM ${T}\n":    81,

		"FROM a\nARG PORT=4000\nEXPOSE $PORT\n":                          4000,
		"ARG P=4000\nFROM a\nARG P\nENV PORT=${P}\nEXPOSE ${PORT}/tcp\n": 4000,
		"ARG P=4000\nFROM a\nEXPOSE $P\n":                                0,
		"FROM a\nARG P\nEXPOSE ${P:-5000}\n":                             5000,
		"FROM a\nENV P=81\nARG P=82\nEXPOSE $P\n":                        81,
		"FROM a\nENV PORT 3000\n":                                        3000,
		"FROM a\nENV PORT=3000\nEXPOSE 9229 3000\n":                      3000,
		"FROM a\nENV PORT=3000\nEXPOSE 80\n":                             80,
		"FROM a\nENV A=\"b PORT=1\" \\\n# c\n\n  P='81'\nEXPOSE $P\n":    81,

		"FROM a\nRUN echo \\\n  EXPOSE 80\n":                                0,
		"FROM a\nEXPOSE 81\nRUN python <<'EOF'\nfrom os import path\nEOF\n": 81,
		"# escape=`\nFROM a\nWORKDIR C:\\\nEXPOSE `\n 81\n":                 81,
	} {
		for _, text := range []string{text, strings.ReplaceAll(text, "\n", "\r\n")} {
			var app scaffold.App
			if warnings := app.Detect(folderOf(map[string]string{"Dockerfile": text})); warnings != nil {
				t.Errorf("%q: got the warnings %q, want none", text, warnings)
			}
			if app.Port != want {
				t.Errorf("%q: got port %d, want %d", text, app.Port, want)
			}
		}
	}
}

func TestSeveralPorts(t *testing.T) {
	var app scaffold.App
	got := app.Detect(folderOf(map[string]string{"Containerfile": "FROM a\nEXPOSE 8080\nEXPOSE 9090\n"}))
	want := []string{
		"Containerfile has the ports [8080 9090], and no file says which one serves the site: " +
			"set port in the pool file, but not to a management port",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRailsWithoutHealthCheckOrDatabase(t *testing.T) {
	var app scaffold.App
	app.Detect(folderOf(map[string]string{
		"config/application.rb": "class Application < Rails::Application", "config/routes.rb": `  # get "up" => "rails/health#show"`,
		"package.json": `{"dependencies": {"next": "16"}}`,
	}))
	want := scaffold.Framework{Name: "Rails", Port: 3000, Secret: "SECRET_KEY_BASE"}
	if diff := cmp.Diff(want, app.Framework); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// detected completes an application that has no files.
func detected(app scaffold.App) *scaffold.App {
	app.Detect(fstest.MapFS{})
	return &app
}

func parsedPool(t *testing.T, app *scaffold.App) config.Pool {
	t.Helper()
	data, err := app.File()
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, data)
}

func parse(t *testing.T, data []byte) config.Pool {
	t.Helper()
	d, err := config.ParseDocument("pools.yml", data)
	if err != nil {
		t.Fatalf("%v\n%s", err, data)
	}
	if len(d.Warnings) > 0 {
		t.Errorf("got the warnings %q, want none", d.Warnings)
	}
	return d.Pools[0]
}

func TestExamples(t *testing.T) {
	type settings struct {
		Framework, HealthPath, ReleaseCommand, AllowedHosts string
		Port                                                uint16
	}
	for example, want := range map[string]settings{
		"rails":   {"Rails", "/up", "bin/rails db:migrate", "", 3000},
		"django":  {"Django", "", "python3 manage.py migrate", "www.example.com", 8000},
		"nextjs":  {"Next.js", "", "", "", 3000},
		"laravel": {"Laravel", "", "php artisan migrate --force", "", 80},
		"gitea":   {},
	} {
		app := scaffold.App{Name: "web", Region: "nyc3", Image: "nginx", Domain: "www.example.com"}
		app.Detect(os.DirFS("../../../examples/" + example))
		p := parsedPool(t, &app)
		c := p.Template.Container
		got := settings{app.Framework.Name, p.Backend.HealthPath, strings.Join(c.ReleaseCommand, " "), c.Env["ALLOWED_HOSTS"], c.Port}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", example, diff)
		}
	}
}

func TestValuesStayText(t *testing.T) {
	for _, text := range []string{"null", "true", "123", "1e3", "0x10", "2026-01-02"} {
		p := parsedPool(t, detected(scaffold.App{Name: text, Image: text}))
		if diff := cmp.Diff([]string{text, text}, []string{p.Name, p.Template.Container.Image}); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

// TestCommentedKeys removes the # before each key that the file suggests.
func TestCommentedKeys(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"secrets.env": "KEY=a-long-secret\n", "registry.token": "a-token\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, framework := range []scaffold.Framework{{}, {HostsVariable: "ALLOWED_HOSTS"}} {
		app := detected(scaffold.App{Name: "web", Image: "nginx"})
		app.Framework = framework
		data, err := app.File()
		if err != nil {
			t.Fatal(err)
		}
		_, keys, _ := strings.Cut(string(data), "\n")
		p := parse(t, regexp.MustCompile(`(?m)^( *)# ([^A-Z])`).ReplaceAll([]byte(keys), []byte("$1$2")))
		if got := len(p.Template.Container.Env); got != 1 {
			t.Errorf("got %d variables, want 1", got)
		}
	}
}
