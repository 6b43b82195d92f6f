package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/internal/config"
)

const (
	listedPool = "pools:\n- name: web\n  template: {container: {image: nginx}}\n"
	singlePool = "name: web\ntemplate: {container: {image: nginx}}\n"
)

// errorLines returns the errors of a file, without its name.
func errorLines(err error, file string) []string {
	if err == nil {
		return nil
	}
	return strings.Split(strings.ReplaceAll(err.Error(), file+":", ""), "\n")
}

func TestOneErrorForEachMistake(t *testing.T) {
	for _, c := range []struct {
		text string
		want []string
	}{
		{listedPool + "  hosts: [a.example.com]", []string{"4: pools[0].hosts: belongs under backend"}},
		{listedPool + "  health_path: /up", []string{"4: pools[0].health_path: belongs under backend"}},
		{listedPool + "  region: nyc3", []string{"4: pools[0].region: belongs under template"}},
		{listedPool + "  env: {A: b}", []string{"4: pools[0].env: belongs under template.container"}},
		{listedPool + "  max_surge: 1", []string{"4: pools[0].max_surge: belongs under rollout"}},
		{listedPool + "  domain: a.example.com", []string{"4: pools[0].domain: unknown key: did you mean hosts, under backend?"}},
		{listedPool + "  replicas: 2", []string{"4: pools[0].replicas: unknown key: did you mean min?"}},
		{listedPool + "  firewalls: {}", []string{"4: pools[0].firewalls: unknown key: did you mean firewall?"}},
		{listedPool + "  https: {}", []string{"4: pools[0].https: belongs under ingress, at the top of the file"}},
		{listedPool + "  limits: {}", []string{"4: pools[0].limits: belongs at the top of the file"}},
		{listedPool + "https: {}", []string{"4: https: belongs under ingress"}},
		{listedPool + "hosts: [a.example.com]", []string{"4: hosts: belongs under backend in a pool"}},
		{listedPool + "bind: '*:80'", []string{"4: bind: belongs under haproxy"}},
		{singlePool + "https: {}", []string{"3: https: belongs under ingress, at the top of the file, with the pool in a list under pools"}},
		{"https: {}", []string{"1: https: belongs under ingress"}},
		{"pool: [{name: web}]", []string{"1: pool: unknown key: did you mean pools?"}},
		{"pools: [{name: web, container: {image: nginx}}]", []string{"1: pools[0].container: belongs under template"}},
		{"pools: [{name: web}]\ntemplate: {container: {image: nginx}}", []string{"2: template: belongs in an entry of pools"}},
		{"name: web\ntemplate: {min: 2, container: {image: nginx}}", []string{"2: template.min: belongs directly in the pool"}},
		{"name: web\ntemplate: {container: {image: nginx, hosts: a}}", []string{"2: template.container.hosts: belongs under backend"}},
		{"name: web\ntmplate: {container: {image: nginx}}", []string{"2: tmplate: unknown key: did you mean template?"}},
		{"name: web\ntemplate: {contaner: {image: nginx}}", []string{"2: template.contaner: unknown key: did you mean container?"}},
		{"naem: web\ntemplate: {container: {image: nginx}}", []string{"1: naem: unknown key: did you mean name?"}},
		{"name: web\naddresses: [10.0.0.5]", []string{"2: addresses: belongs under members"}},
		{"name: web", []string{"1: template: is missing: say what the droplets run, such as `template: {container: {image: nginx}}`"}},
		{"name: web\ntemplate: {image: nginx}", []string{
			`2: template.image: "nginx" belongs under template.container: here, image is the droplets' operating system, such as debian-13-x64`,
		}},
		{singlePool + "min: 2\nregion: nyc3\ningress: {https: {}}", []string{
			`1: name: starts a pool, which belongs in a list: put it under pools, and begin it with "- "`,
			"4: region: belongs under template in a pool",
		}},
		{"name: web\nregion: nyc3\nsize: s-1vcpu-1gb\nimage: debian-13-x64", []string{
			"2: region: belongs under template", "3: size: belongs under template", "4: image: belongs under template",
		}},
		{"name: web\nimage: nginx\nport: 80\nmin: 2\nhosts: [a.example.com]\nhealth_path: /up\nenv: {A: b}", []string{
			"2: image: belongs under template.container", "3: port: belongs under backend", "5: hosts: belongs under backend",
			"6: health_path: belongs under backend", "7: env: belongs under template.container",
		}},
		// A misplaced key hides no other mistake, in its own pool or in the next.
		{"pools:\n- {name: a, image: nginx, max: 5000}\n- {name: b, template: {region: nyc3, image: debian-13-x64}}", []string{
			"2: pools[0].image: belongs under template.container", "2: pools[0].max: 5000 must be 1 to 1000",
			"3: pools[1].template.size: must be one of DigitalOcean's slugs, such as s-1vcpu-1gb",
		}},
	} {
		_, err := config.ParseDocument("web.yml", []byte(c.text))
		if diff := cmp.Diff(c.want, errorLines(err, "web.yml")); diff != "" {
			t.Errorf("%s\n(-want +got):\n%s", c.text, diff)
		}
	}
}

func TestHealthCheckOfAWorker(t *testing.T) {
	const (
		template    = "template: {container: {image: a}}"
		inContainer = "unknown key: did you mean health_command, under template.container?"
	)
	for text, want := range map[string][]string{
		"{name: a, worker: true, healthcheck: a, " + template + "}":                {"1: healthcheck: " + inContainer},
		"{name: a, health_check: a, " + template + ", worker: yes}":                {"1: health_check: " + inContainer},
		"{name: a, health_path: /up, " + template + ", worker: true}":              {"1: health_path: " + inContainer},
		"{name: a, backend: {healthcheck: a}, " + template + ", worker: true}":     {"1: backend.healthcheck: " + inContainer},
		"pools: [{name: a, healthcheck: a, " + template + ", <<: {worker: true}}]": {"1: pools[0].healthcheck: " + inContainer},
		"pools: [{name: a, <<: {healthcheck: a}, " + template + ", worker: true}]": {"1: pools[0].healthcheck: " + inContainer},
		"{name: a, template: {container: {image: a, healthcheck: a}}, worker: true}": {
			"1: template.container.healthcheck: unknown key: did you mean health_command?",
		},
		"pools:\n- &a {name: a, worker: &w true, " + template + "}\n- {<<: *a, name: b, worker: false, healthcheck: a}\n" +
			"- {name: c, healthcheck: a, worker: *w, " + template + "}\n- {name: d, healthcheck: a, " + template + "}": {
			"3: pools[1].healthcheck: unknown key: did you mean health_path, under backend?",
			"4: pools[2].healthcheck: " + inContainer,
			"5: pools[3].healthcheck: unknown key: did you mean health_path, under backend?",
		},
	} {
		_, err := config.ParseDocument("web.yml", []byte(text))
		if diff := cmp.Diff(want, errorLines(err, "web.yml")); diff != "" {
			t.Errorf("%s\n(-want +got):\n%s", text, diff)
		}
	}
}

func TestHealthCommandAsAString(t *testing.T) {
	errorOf := func(key, value string) string {
		_, err := config.ParseDocument("web.yml", []byte("{name: a, worker: true, template: {container: {image: a, "+key+": "+value+"}}}"))
		return strings.ReplaceAll(fmt.Sprint(err), key, "KEY")
	}
	for _, value := range []string{"bin/check", `"bin/check --quick"`} {
		if got, want := errorOf("health_command", value), errorOf("command", value); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}

func TestFilesOfOtherTools(t *testing.T) {
	for text, tool := range map[string]string{
		"name: shop\nservices:\n# web\n- name: web\n":                           "an App Platform spec",
		"name: shop\ningress: {rules: []}\nworkers:\n  - name: a\n":             "an App Platform spec",
		"app = 'shop'\n[http_service]\n":                                        "a Fly.io file",
		"web: bin/rails server\nworker: bin/jobs\n":                             "a Procfile",
		"services:\n  web:\n    image: nginx\n":                                 "a Docker Compose file",
		"\ufeffname: shop\r\nservices:\r\n  web: {build: .}\r\nvolumes: {}\r\n": "a Docker Compose file",
		"service: shop\nimage: acme/shop\nservers:\n  web: [10.0.0.1]\n":        "a Kamal file",
		"<% require \"dotenv\" %>\nservice: shop\nservers: [10.0.0.1]\n":        "a Kamal file",
	} {
		path := filepath.Join(t.TempDir(), "deploy.yml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		want := path + ": is " + tool + ", not a pool file: convert it with `doproxy init --from FILE`"
		if _, err := config.ParseDocument(path, []byte(text)); fmt.Sprint(err) != want {
			t.Errorf("apply: got %v, want %s", err, want)
		}
		if _, err := config.LoadShared(path); fmt.Sprint(err) != want {
			t.Errorf("launch: got %v, want %s", err, want)
		}
	}

	_, err := config.ParseDocument("web.yml", []byte(listedPool+"services: {}"))
	if got, want := fmt.Sprint(err), "web.yml:4: services: unknown key"; !strings.HasPrefix(got, want) {
		t.Errorf("a pool file: got %s, want %s", got, want)
	}
}

func TestUnexpandedVariables(t *testing.T) {
	const warning = "web.yml:2: template.container.%s: has $ or backticks, which are not expanded: write the final value of %s, in single quotes"
	for keys, want := range map[string]string{
		`env: {DATABASE_URL: "${DATABASE_URL}"}`:         fmt.Sprintf(warning, "env.DATABASE_URL", "DATABASE_URL"),
		`env: {A: $HOME/bin}`:                            fmt.Sprintf(warning, "env.A", "A"),
		`secrets: {KEY: "hunter2${KEY}"}`:                fmt.Sprintf(warning, "secrets.KEY", "KEY"),
		`registry: {username: ci, password: "${TOKEN}"}`: fmt.Sprintf(warning, "registry.password", "password"),
		`command: [app, "--port=${PORT}"]`:               fmt.Sprintf(warning, "command[1]", "command[1]"),
		`env: {A: '${A}', HASH: $2b$10$abc}`:             "",
		`command: [sh, -c, "exec app ${PORT}"]`:          "",
		`host_scripts: {setup: "echo ${HOME}"}`:          "",
	} {
		d, err := config.ParseDocument("web.yml", []byte("name: web\ntemplate: {container: {image: nginx, "+keys+"}}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(d.Warnings, "\n"); got != want {
			t.Errorf("%s:\n got %s\nwant %s", keys, got, want)
		}
	}
}
