package scaffold_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
)

// convert returns the application of one file and a Dockerfile, and its warnings and notes.
func convert(name, text, dockerfile string) (app scaffold.App, remarks string) {
	folder := folderOf(map[string]string{name: text, "Dockerfile": "FROM a\n" + dockerfile})
	source, warnings := manifest.Find(folder)
	app = scaffold.App{Name: "web", Image: "shop", Source: source}
	warnings = append(warnings, app.Detect(folder)...)
	return app, fmt.Sprint(warnings, app.Source.Notes)
}

func TestHealthCheckNeverChoosesThePort(t *testing.T) {
	const (
		compose, kamal, fly, appSpec = "compose.yaml", "config/deploy.yml", "fly.toml", ".do/app.yaml"

		check      = "HEALTHCHECK CMD curl -f http://localhost:8081/health\n"
		kamalCheck = "service: a\nservers: [a]\nhealthcheck: {port: 8081, path: /health}"
		unused     = "requests port 8081, which may be a management port"
	)
	service := func(keys string) string {
		return "services: {web: {build: ., healthcheck: {test: 'curl localhost:8081/health'}, " + keys + "}}"
	}
	for name, c := range map[string]struct {
		file, text, dockerfile string
		port                   uint16
		path, remark           string
	}{
		"Dockerfile":              {"a", "", check, 0, "", "HEALTHCHECK " + unused},
		"Dockerfile, other port":  {"a", "", check + "EXPOSE 8080", 8080, "", "HEALTHCHECK: set backend.health_path"},
		"Dockerfile, same port":   {"a", "", check + "EXPOSE 8081", 8081, "/health", ""},
		"Dockerfile, framework":   {"manage.py", "django", check, 8000, "", unused},
		"Dockerfile, SSH port":    {"a", "", "HEALTHCHECK CMD curl localhost:22/health", 0, "", "HEALTHCHECK: set"},
		"Dockerfile and Compose":  {compose, "services: {web: {build: .}}", check, 0, "", unused},
		"Dockerfile and Procfile": {"Procfile", "web: a", check, 8080, "", unused},

		"Compose":                {compose, service(""), "", 0, "", "services.web.healthcheck " + unused},
		"Compose, other EXPOSE":  {compose, service(""), "EXPOSE 8080", 8080, "", "services.web.healthcheck: set"},
		"Compose, same EXPOSE":   {compose, service(""), "EXPOSE 8081", 8081, "/health", ""},
		"Compose, PORT":          {compose, service("environment: [PORT=3000]"), "", 3000, "", ""},
		"Compose, same port":     {compose, service("ports: ['80:8081']"), "", 8081, "/health", ""},
		"Compose, beside 80":     {compose, service("ports: [8081, 80]"), "", 80, "", ""},
		"Compose, beside PORT":   {compose, service("ports: [8081, 3000], environment: [PORT=3000]"), "", 3000, "", ""},
		"Compose, second port":   {compose, service("ports: [8080, 8081]"), "", 0, "", "has the ports [8080 8081], and no file says"},
		"Compose, only internal": {compose, service("ports: [8080], expose: [8081]"), "", 8080, "", ""},
		"Compose, debugger":      {compose, service("ports: [5005, 8081]"), "", 8081, "/health", ""},

		"Kamal 1":               {kamal, kamalCheck, "", 0, "", "healthcheck.port " + unused},
		"Kamal 1, other EXPOSE": {kamal, kamalCheck, "EXPOSE 8080", 8080, "", "healthcheck.port: set backend.health_path"},
		"Kamal 1, same EXPOSE":  {kamal, kamalCheck, "EXPOSE 8081", 8081, "/health", ""},

		"Fly":          {fly, "[http_service]\ninternal_port = 3000\n[checks.a]\nport = 8081\npath = '/health'", check, 3000, "", ""},
		"App Platform": {appSpec, "services: [{name: a, health_check: {port: 8081, http_path: /health}}]", check, 8080, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			app, remarks := convert(c.file, c.text, c.dockerfile)
			if app.Port != c.port {
				t.Errorf("got port %d, want %d", app.Port, c.port)
			}
			if app.HealthPath != c.path {
				t.Errorf("got the health path %q, want %q", app.HealthPath, c.path)
			}
			if !strings.Contains(remarks, c.remark) {
				t.Errorf("got the remarks %s, want %q in them", remarks, c.remark)
			}
		})
	}
}

func TestSeveralPortsNeedEvidence(t *testing.T) {
	const unclear = "no file says which one serves the site"
	check := func(port string) string { return "\nHEALTHCHECK CMD curl -f http://localhost:" + port + "/health\n" }
	for name, c := range map[string]struct {
		service, dockerfile string
		port                uint16
		isClosed            bool
		remark              string
	}{
		"check of the first":  {"", "EXPOSE 8081 8080" + check("8081"), 0, false, unclear},
		"check of the site":   {"", "EXPOSE 3000 9090" + check("3000"), 0, false, unclear},
		"other variables":     {"", "ENV A=8081 B=8080\nEXPOSE $A $B" + check("$A"), 0, false, unclear},
		"PORT":                {"", "ENV PORT=3000\nEXPOSE 9090 3000" + check("3000"), 3000, false, ""},
		"PORT is not exposed": {"", "ENV PORT=3000\nEXPOSE 9000" + check("9000"), 3000, false, "the Dockerfile has 9000"},
		"like a debugger":     {"", "EXPOSE 5678 9090", 0, false, unclear},
		"command":             {"", "EXPOSE 9090 8000\nCMD app --metrics-addr :9090 --bind 0.0.0.0:8000", 8000, false, ""},
		"other option":        {"", "EXPOSE 9090 8000\nCMD app --metrics-addr 0.0.0.0:9090", 0, false, unclear},
		"command's is not exposed": {
			"", "EXPOSE 9000" + check("9000") + `CMD ["app","--port","3000","--admin-port","9000"]`, 3000, false, "the Dockerfile has 9000",
		},
		"web server in front": {"", "EXPOSE 80\nCMD app --port 3000", 80, false, ""},

		"two mappings":        {`ports: ["9000:9000", "8443:8080"]`, check("9000"), 0, true, unclear},
		"only check exposed":  {`ports: [9000, 8080]`, "EXPOSE 9000" + check("9000"), 0, true, unclear},
		"only site exposed":   {`ports: [9000, 8080]`, "EXPOSE 8080" + check("9000"), 8080, false, ""},
		"both exposed":        {`ports: [9000, 8080]`, "EXPOSE 9000 8080", 0, false, unclear},
		"host port 80":        {`ports: ["127.0.0.1:9090:9090", "80:8080"]`, "", 8080, false, "ports[0]: add a pool"},
		"host port 443":       {`ports: [9090, {target: 8080, published: 443}]`, check("8080"), 8080, false, ""},
		"one is published":    {`ports: ["127.0.0.1:9090:9090", "8080:8080"]`, "", 8080, false, ""},
		"check is published":  {`ports: [9000], expose: [8080]`, check("9000"), 0, true, unclear},
		"site is on loopback": {`ports: [9090, "127.0.0.1:3000:3000"]`, "ENV PORT=3000", 3000, true, "services.web is closed"},
		"service's command":   {`ports: [9090, 3000], command: app -p 3000`, "CMD app -p 9090", 3000, false, ""},
	} {
		t.Run(name, func(t *testing.T) {
			text := ""
			if c.service != "" {
				text = "services: {web: {build: ., " + c.service + "}}"
			}
			app, remarks := convert("compose.yaml", text, c.dockerfile)
			if app.Port != c.port {
				t.Errorf("got port %d, want %d", app.Port, c.port)
			}
			if app.Source.IsPrivate != c.isClosed {
				t.Errorf("got closed: %t, want %t", app.Source.IsPrivate, c.isClosed)
			}
			if !strings.Contains(remarks, c.remark) {
				t.Errorf("got the remarks %s, want %q in them", remarks, c.remark)
			}
		})
	}
}
