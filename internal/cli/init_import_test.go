package cli

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/doproxy/doproxy/internal/config"
)

// appFiles are the texts of an application's files, by path.
type appFiles map[string]string

// enter changes to a new folder with the files.
func (f appFiles) enter(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	folder := fstest.MapFS{}
	for name, text := range f {
		folder[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(".", folder); err != nil {
		t.Fatal(err)
	}
}

// runInit returns what init prints, followed by its pool file, which must be valid.
func (f appFiles) runInit(t *testing.T, args ...string) string {
	t.Helper()
	f["secrets.env"] = "KEY=canary-0-of-the-user\n"
	f.enter(t)
	got := newBench(t).run(append([]string{"init", "--image", "nginx"}, args...)...)
	if got.exit != ExitOK {
		t.Fatalf("got %+v, want exit code 0", got)
	}
	file := folderContents(t)["pools.yml"]
	if _, err := config.ParseDocument("pools.yml", []byte(file)); err != nil {
		t.Errorf("got %v, want a valid file:\n%s", err, file)
	}
	return got.err + got.out + file
}

// initCase has a text that init must print or write, or must not if it starts with "!".
type initCase struct {
	files appFiles
	want  string
}

func checkInit(t *testing.T, cases map[string]initCase, args ...string) {
	t.Helper()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			got := c.files.runInit(t, args...)
			if text, isUnwanted := strings.CutPrefix(c.want, "!"); strings.Contains(got, text) == isUnwanted {
				t.Errorf("got:\n%s\nwant %q", got, c.want)
			}
		})
	}
}

func railsWith(name, text string) appFiles {
	return appFiles{"config/application.rb": "Rails::Application", name: text}
}

func laravelWith(name, text string) appFiles { return appFiles{"artisan": "<?php", name: text} }

func djangoWith(name, text string) appFiles {
	return appFiles{"manage.py": "import django", name: text}
}

func composeWith(keys string) appFiles {
	return appFiles{"compose.yaml": "services:\n  web:\n    build: .\n    " + keys + "\n"}
}

func kamalWith(keys string) appFiles {
	return appFiles{"config/deploy.yml": "service: shop\nservers: [192.0.2.1]\n" + keys}
}

func TestInitWarnsOfLocalData(t *testing.T) {
	const volume, sqlite, uploads = "warning: the data in /data is not kept", "SQLite database is not kept", "uploads is not kept"
	const shared = "default: &d\n  adapter: sqlite3\n  pool: <%= ENV.fetch('N') { 5 } %>\nproduction:\n  <<: *d\n"
	checkInit(t, map[string]initCase{
		"VOLUME":          {appFiles{"Dockerfile": "FROM a AS b\nVOLUME [\"/data\", \"/tmp\"]\nFROM b"}, volume},
		"build stage":     {appFiles{"Dockerfile": "FROM a\nVOLUME /data\nFROM b"}, "!not kept"},
		"Fly":             {appFiles{"fly.toml": "[mounts]\ndestination = '/data'"}, volume},
		"Kamal":           {kamalWith("volumes: ['shop:/data']"), volume},
		"Compose":         {composeWith("volumes: [{source: d, target: /data}]"), volume},
		"source code":     {composeWith("volumes: ['.:/app', './a.conf:/etc/a.conf:ro']"), "!not kept"},
		"variable":        {composeWith("environment: {DATABASE_URL: 'sqlite:///a'}"), sqlite},
		"Rails":           {railsWith("config/database.yml", shared), sqlite},
		"development":     {railsWith("config/database.yml", shared+"  adapter: postgresql\n"), "!not kept"},
		"build context":   {appFiles{"compose.yml": "services:\n  a: {build: a, volumes: ['./a:/app']}"}, "!not kept"},
		"Active Storage":  {railsWith("config/environments/production.rb", "config.active_storage.service = :local"), uploads},
		"Django":          {djangoWith("shop/settings.py", "'django.db.backends.sqlite3'"), sqlite},
		"Prisma":          {appFiles{"prisma/schema.prisma": `provider = "sqlite"`}, sqlite},
		"Laravel":         {laravelWith("config/database.php", "env('DB_CONNECTION', 'sqlite')"), sqlite},
		"Laravel uploads": {laravelWith("config/filesystems.php", "env('FILESYSTEM_DISK', 'local')"), uploads},
	}, "--port", "80")
}

func TestInitRegionAndWorker(t *testing.T) {
	checkInit(t, map[string]initCase{"no region": {appFiles{}, "!nyc3"}, "worker": {appFiles{}, "#   worker: true"}})
	checkInit(t, map[string]initCase{"region": {appFiles{}, "region: fra1"}}, "--region", "fra1")
}

func TestInitWarnsOfTwoPorts(t *testing.T) {
	checkInit(t, map[string]initCase{
		"variable":   {composeWith("environment: [PORT=3000]"), "warning: pool web: template.container."},
		"file":       {composeWith("ports: ['80:3000']"), "port is 8080, but compose.yaml has 3000"},
		"command":    {appFiles{"Procfile": "web: app --port=3000"}, "port is 8080, but the command has 3000"},
		"Dockerfile": {appFiles{"Dockerfile": "FROM a\nEXPOSE 3000"}, "port is 8080, but the Dockerfile has 3000"},
		"passed on":  {appFiles{"Dockerfile": "FROM a\nEXPOSE 3000", "Procfile": "web: app -p $PORT"}, "!warning"},
		"the same":   {composeWith("ports: ['80:8080']\n    environment: [PORT=8080]"), "!warning"},
	}, "--port", "8080")
}

func TestInitImports(t *testing.T) {
	checkInit(t, map[string]initCase{
		"Fly":          {appFiles{"fly.toml": "[deploy]\nrelease_command = 'bin/migrate up'"}, "release_command: [bin/migrate, up]"},
		"Procfile":     {appFiles{"Procfile": "web: a\r\nworker: b c\r\n"}, "from: web\n        command: [b, c]"},
		"App Platform": {appFiles{".do/app.yaml": "services:\n- {name: a, http_port: 81}"}, "port: 81 "},
		"Compose":      {composeWith("environment: {VERSION: 1.10}"), `VERSION: "1.10"`},
		"Kamal":        {kamalWith("proxy: {healthcheck: {path: /ok}}"), "health_path: /ok "},
		"two files":    {appFiles{"Procfile": "web: a", "fly.toml": "app = 'a'"}, "Procfile: not read"},
		"variant":      {appFiles{"compose.prod.yml": ""}, "compose.prod.yml: not read"},
		"broken file":  {appFiles{"fly.toml": "app = 'a'\nb"}, "fly.toml is not valid TOML (line 2)"},
		"alias cycle":  {appFiles{"compose.yml": "services: &a {web: *a}"}, "compose.yml is nested too deeply"},
		"unknown key":  {kamalWith("proxy: {app_port: 81, novelty: 1}"), "proxy.novelty"},
		"bad port":     {kamalWith("proxy: {app_port: 22}"), "proxy.app_port"},
		"only workers": {appFiles{"Procfile": "bot: a"}, "name: web\n    worker: true"},
		"no services":  {appFiles{"fly.toml": "app = 'a'"}, "name: web\n    worker: true"},
		"App Engine":   {appFiles{"app.yaml": "runtime: go"}, "!app.yaml"},
		"no migration": {djangoWith("Procfile", "web: a"), "set release_command"},
		"two services": {appFiles{"compose.yml": "services:\n  a: {image: shop, command: work}\n  b: {image: shop}"}, "name: a\n    worker"},
	})
	checkInit(t, map[string]initCase{
		"named": {appFiles{"ops/live.yml": "services:\n  a: {build: ..}", "Dockerfile": "FROM a\nEXPOSE 81", "Procfile": "a: b"}, "port: 81 "},
	}, "--from", "./ops/live.yml")
	checkInit(t, map[string]initCase{"none": {appFiles{"Procfile": "web: a"}, "!Procfile"}}, "--from", "none")
}

func TestInitSuitsTheEntrypoint(t *testing.T) {
	const whole, removed = "release_command: [python3, manage.py, migrate]", "entrypoint: [\"\"]\n        command: "
	with := func(entrypoint, name, text string) appFiles {
		return appFiles{"manage.py": "django", "Dockerfile": "FROM a\nENTRYPOINT " + entrypoint + "\nCMD [\"serve\"]", name: text}
	}
	checkInit(t, map[string]initCase{
		"interpreter":    {with(`["python3"]`, "a", ""), "release_command: [manage.py, migrate]"},
		"server":         {with(`["gunicorn"]`, "a", ""), removed + "[gunicorn, serve]"},
		"shell form":     {with(`gunicorn shop`, "a", ""), removed + "[/bin/sh, -c, gunicorn shop]"},
		"init":           {with(`["tini", "--"]`, "a", ""), whole},
		"wrapper":        {with(`["/app/bin/go"]`, "bin/go", "setup\nexec \"$@\""), "!entrypoint"},
		"start script":   {with(`["/app/bin/go"]`, "bin/go", `exec gunicorn "$@"`), removed + "[/app/bin/go, serve]"},
		"unknown script": {with(`["/entrypoint.sh"]`, "a", ""), "if it does not run its arguments"},
		"worker":         {with(`["gunicorn"]`, "Procfile", "web: gunicorn a\nmail: celery"), removed + "[celery]"},
		"arguments":      {with(`["shop"]`, "fly.toml", "[processes]\napp = 'work'"), "amd64\n        command: [work]"},
		"with a shell":   {with(`["shop"]`, "fly.toml", "[processes]\napp = 'work $N'"), removed + "[sh, -c, 'exec shop work $N']"},
	})
}

func TestInitAddsAShell(t *testing.T) {
	checkInit(t, map[string]initCase{
		"variable":   {appFiles{"Procfile": "web: app -p $PORT"}, "[sh, -c, 'exec app -p $PORT']"},
		"sequence":   {appFiles{"Procfile": "web: a && N=1 b"}, "[sh, -c, a && N=1 exec b]"},
		"pipe":       {appFiles{"Procfile": "web: a | b"}, "[sh, -c, a | b]"},
		"quotes":     {appFiles{"Procfile": `web: a "b c" d\ e`}, "[a, b c, d e]"},
		"own shell":  {composeWith(`command: bash -c "N=1; a $$N"`), "[bash, -c, 'N=1; a $N']"},
		"lines":      {composeWith("command: |\n      a\n      b"), "[a, b]"},
		"list":       {composeWith(`command: [a, "b ${N}"]`), `[sh, -c, 'exec a "b ${N}"']`},
		"open quote": {appFiles{"Procfile": `web: a "b`}, "cannot be parsed"},
	})
}

func TestInitKeepsSecretsOut(t *testing.T) {
	cases := map[string]initCase{}
	for name, files := range map[string]appFiles{
		"name":          composeWith("environment: {DB_PASS: canary, PGPASSWORD: canary1, apiKey: canary2, SENTRY_DSN: canary3}"),
		"URL":           composeWith("environment: {A: 'redis://:canary@db', B: 'u:canary1@tcp(db)/a', C: 'pg://u:a/canary2@db'}"),
		"parameter":     composeWith(`environment: {A: 'https://a/?token=canary', B: 'Host=a;Pwd=canary1', C: '{"secret": "canary2"}'}`),
		"random":        composeWith("environment: {A: https://a/canary8Fk2Lq9Zx7Wm3Tb5Y, B: sk_live_canary}"),
		"default":       composeWith("environment: {A: '${DB_PASSWORD:-canary}'}\n    command: a ${TOKEN:-canary1}"),
		"reused":        composeWith("environment: {A: canary12, Z_SECRET: canary12}\n    command: a canary12"),
		"other service": composeWith("environment: {A: canary12}\n  db: {image: mysql, environment: [MYSQL_PASSWORD=canary12]}"),
		"bad entry":     composeWith("environment: ['PASSWORD canary']"),
		"health":        composeWith("healthcheck: {test: 'curl localhost/up?key=canary'}"),
		"entrypoint":    composeWith("entrypoint: [a, --password, canary]"),
		"commands":      {"Procfile": "web: TOKEN=canary a\nb: a amqp://u:canary@q\nc: mysql -pcanary\nrelease: curl -u a:canary b\ncanary"},
		"marked":        {".do/app.yaml": "services:\n- name: a\n  envs: [{key: A, value: canary, type: SECRET}]"},
		"ERB":           kamalWith("env: {A: <%= ENV.fetch('A', 'canary') %>}\nregistry: {password: canary}"),
		"TOML error":    {"fly.toml": "a = canary"},
		"YAML error":    composeWith("environment: {A: *canary}"),
		"Dockerfile":    djangoWith("Dockerfile", "FROM a\nENTRYPOINT a --token=canary"),
	} {
		cases[name] = initCase{files, "!canary"}
	}
	checkInit(t, cases)
	checkInit(t, cases, "-o", "json")
}

func TestInitFrameworks(t *testing.T) {
	checkInit(t, map[string]initCase{
		"to":        {railsWith("config/routes.rb", `get "up", to: "rails/health#show"`), "health_path: /up "},
		"own":       {railsWith("config/routes.rb", `get "/up/", to: "up#index"`), "health_path: /up "},
		"renamed":   {railsWith("config/routes.rb", `get('/ok' => 'rails/health#show')`), "health_path: /ok "},
		"upload":    {railsWith("config/routes.rb", `get "upload"`), "!/up"},
		"health":    {laravelWith("bootstrap/app.php", `health: '/up',`), "health_path: /up "},
		"migration": {laravelWith("a", ""), "release_command: [php, artisan, migrate, --force]"},
		"queue":     {laravelWith("app/Jobs/Ship.php", ""), "\n  - name: queue"},
		"scheduler": {laravelWith("routes/console.php", "Schedule::command('a')"), "\n  - name: scheduler"},
		"no tasks":  {laravelWith("app/Console/Kernel.php", " // $schedule->command('a')"), "# - name: scheduler"},
	})
	checkInit(t, map[string]initCase{
		"international": {djangoWith("a", ""), "ALLOWED_HOSTS: xn--bcher-kva.example"},
	}, "--domain", "bücher.example")
}

func TestInitQuotesTheFileName(t *testing.T) {
	t.Chdir(t.TempDir())
	if got, want := newBench(t).run("init", "a b.yml", "--image", "nginx").out, "doproxy launch 'a b.yml'\n"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

func TestInitMergesAKamalDestination(t *testing.T) {
	files := appFiles{
		"config/deploy.yml":      "service: a\nimage: a\nservers: [a]\nvolumes: ['a:/storage']\nenv: {clear: {A: base, B: base}}",
		"config/deploy.prod.yml": "env: {clear: {B: prod}}",
	}
	checkInit(t, map[string]initCase{
		"volume":     {files, "/storage is not kept"},
		"inherited":  {files, "A: base"},
		"overridden": {files, "B: prod"},
	}, "--from", "config/deploy.prod.yml")
}

func TestInitNamesTheBaseOfAComposeFile(t *testing.T) {
	files := appFiles{
		"compose.yml":      "services: {web: {image: a, volumes: ['a:/storage']}}",
		"compose.prod.yml": "services: {web: {image: b, ports: [80]}}",
	}
	checkInit(t, map[string]initCase{
		"volume": {files, "/storage is not kept"},
		"fix":    {files, "docker compose -f compose.yml -f compose.prod.yml config"},
	}, "--from", "compose.prod.yml")
}

func TestInitSendsNoRequestsToAWorker(t *testing.T) {
	checkInit(t, map[string]initCase{
		"Procfile": {appFiles{"Procfile": "worker: celery worker"}, "from: web\n        command: [celery, worker]"},
	}, "--domain", "www.shop.test")
}

// A worker is restarted forever, and a release command runs at each deploy, both with the production secrets.
func TestInitRepeatsNoOneOffTask(t *testing.T) {
	beside := func(services string) appFiles {
		return appFiles{"compose.yml": "services: {web: {image: a, ports: [80]}, " + services + "}"}
	}
	checkInit(t, map[string]initCase{
		"down migration": {beside("migrate-1: {image: a, command: a downgrade}, migrate-2: {image: a, command: a up}"), "release_command: [a, up]"},
		"summary":        {beside("migrate: {image: a, command: a up}"), "Each release first runs `a up`"},
		"loader":         {beside("loader: {image: a, command: a loaddata, restart: on-failure}"), "!is a worker"},
		"restarted":      {beside("indexer: {image: a, command: a index, restart: always}"), "is a worker"},
		"unknown type":   {appFiles{"Procfile": "web: a\nbill: a charge"}, "!is a worker"},
		"queue's task":   {appFiles{"Procfile": "web: a\njobs: rake jobs:clear"}, "!is a worker"},
	})
}

func TestInitNamesWhatItCannotKnow(t *testing.T) {
	conditional := kamalWith("env:\n<% if ENV['STAGING'] %>\n  OPEN: always\n<% end %>\n  AFTER: kept")
	checkInit(t, map[string]initCase{
		"default":         {composeWith("environment: {A: '${REQUIRE_LOGIN:-false}'}"), "${REQUIRE_LOGIN}: its default"},
		"condition":       {conditional, "OPEN: the file has no final value"},
		"after condition": {conditional, "AFTER: kept"},
		"source":          {appFiles{"Procfile": "web: source env && a"}, "if it needs Bash"},
		"brackets":        {appFiles{"Procfile": "web: a && [[ -f b ]] && c"}, "if it needs Bash"},
	})
}
