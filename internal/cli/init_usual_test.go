package cli

import (
	"strings"
	"testing"
)

func TestInitTakesTheHealthcheck(t *testing.T) {
	const taken, noted = "health_path: /healthz ", "- HEALTHCHECK: set backend.health_path"
	with := func(check string) appFiles {
		return appFiles{"Dockerfile": "FROM a AS base\nEXPOSE 3000\nHEALTHCHECK " + check}
	}
	withKamal := with("CMD curl localhost:3000/healthz")
	withKamal["config/deploy.yml"] = "service: a\nservers: [a]\nproxy: {app_port: 3000}"
	checkInit(t, map[string]initCase{
		"shell form":   {with("--interval=5s \\\n CMD curl -f http://localhost:3000/healthz || exit 1"), taken},
		"JSON form":    {with(`CMD ["wget","-q","http://127.0.0.1:3000/healthz"]`), taken},
		"JavaScript":   {with(`CMD node -e "fetch(\"http://localhost:3000/healthz\")"`), taken},
		"PORT":         {with("CMD curl localhost:${PORT}/healthz"), taken},
		"variable":     {with("CMD curl localhost:3000/$CHECK\nENV CHECK=healthz"), taken},
		"inherited":    {with("CMD curl localhost:3000/healthz\nFROM base"), taken},
		"build stage":  {with("CMD curl localhost:3000/healthz\nFROM b"), "!healthz"},
		"none":         {with("CMD curl localhost:3000/healthz\nFROM base\nHEALTHCHECK NONE"), "!HEALTHCHECK"},
		"unknown":      {with("CMD curl localhost:3000/$CHECK"), noted},
		"script":       {with("CMD node check.js"), noted},
		"another port": {with("CMD curl localhost:9000/healthz"), noted},
		"secret":       {with("CMD curl localhost:3000/up?token=canary"), "!canary"},
		"only port":    {appFiles{"Dockerfile": "FROM a\nHEALTHCHECK CMD curl localhost:81/healthz"}, "!port: 81 "},
		"overridden":   {withKamal, "health_path: /up "},
	})
}

func TestInitMakesSocketIOSticky(t *testing.T) {
	server := appFiles{"package.json": `{"dependencies": {"socket.io": "^4"}}`}
	checkInit(t, map[string]initCase{
		"cookie":    {server, "sticky_cookie: SRV"},
		"deadline":  {server, "drain_deadline: 30s"},
		"workspace": {appFiles{"apps/server/package.json": server["package.json"]}, "sticky_cookie: SRV"},
		"installed": {appFiles{"node_modules/karma/package.json": server["package.json"]}, "!sticky"},
		"Flask":     {appFiles{"requirements.txt": "Flask-SocketIO==5.3.6"}, "sticky_cookie: SRV"},
		"client":    {appFiles{"package.json": `{"dependencies": {"socket.io-client": "^4"}}`}, "!sticky"},
		"worker":    {appFiles{"package.json": server["package.json"], "Procfile": "worker: a"}, "!drain_deadline"},
	})
}

func TestInitChoosesASignalThatArrives(t *testing.T) {
	const sigint, kept, left = "kill_signal = 'SIGINT'\n", "\n        stop_signal: SIGINT", "!\n        stop_signal: SIGINT"
	worker := func(command string) appFiles {
		return appFiles{"fly.toml": sigint + "[processes]\nworker = '" + command + "'"}
	}
	checkInit(t, map[string]initCase{
		"npm":            {worker("npm run worker"), left},
		"warning":        {worker("npm run worker"), "warning: npm may not pass SIGINT"},
		"pnpm":           {worker("cd app && /usr/bin/pnpm worker"), left},
		"image":          {appFiles{"fly.toml": sigint, "Dockerfile": "FROM a\nCMD [\"npm\", \"start\"]"}, left},
		"STOPSIGNAL":     {appFiles{"Dockerfile": "FROM a\nSTOPSIGNAL SIGINT\nCMD [\"npm\", \"start\"]"}, "\n        stop_signal: SIGTERM"},
		"Compose":        {composeWith("command: yarn start\n    stop_signal: SIGINT"), left},
		"node":           {worker("node worker.js"), kept},
		"npm, then node": {worker("npm run build && node worker.js"), kept},
		"Fly's default":  {appFiles{"fly.toml": "[processes]\nworker = 'a'"}, "kill_signal: Fly.io's default is SIGINT"},
	})
}

func TestInitWarnsThatAFlyApplicationMayBePrivate(t *testing.T) {
	const service = "[[services]]\n[[services.ports]]\nport = 80\nhandlers = ['http']\n"
	checkInit(t, map[string]initCase{
		"Flycast":        {appFiles{"fly.toml": "[http_service]\nforce_https = false"}, "fly ips list"},
		"unset":          {appFiles{"fly.toml": "[http_service]\ninternal_port = 80"}, "backend.access"},
		"service":        {appFiles{"fly.toml": service}, "fly ips list"},
		"public":         {appFiles{"fly.toml": "[http_service]\nforce_https = true"}, "!fly ips list"},
		"public service": {appFiles{"fly.toml": service + "force_https = true"}, "!fly ips list"},
	})
}

func TestInitTakesTheServiceOfTheRootPath(t *testing.T) {
	rules := appFiles{".do/app.yaml": `services: [{name: api, run_command: api}, {name: web, run_command: site}]
ingress:
  rules:
  - {match: {path: {prefix: /api}}, component: {name: api}}
  - {match: {path: {prefix: /}}, component: {name: web}}`}
	routes := appFiles{".do/app.yaml": "services: [{name: a, routes: [{path: /a}]}, {name: b, run_command: site, routes: [{path: /}]}]"}
	checkInit(t, map[string]initCase{
		"rules":  {rules, "command: [site]"},
		"other":  {rules, "!if you still need it"},
		"prefix": {rules, "strip_prefix"},
		"routes": {routes, "command: [site]"},
		"Kamal":  {kamalWith("proxy: {path_prefix: /api}"), "strip_prefix"},
	})
}

func TestInitLosesNoSetting(t *testing.T) {
	checkInit(t, map[string]initCase{
		"pre_start":    {composeWith("pre_start: [{command: [./manage.py, migrate]}]"), "pre_start: not run: set release_command"},
		"h2_backend":   {appFiles{"fly.toml": "[http_service.http_options]\nh2_backend = true"}, "protocol: h2"},
		"HTTP2":        {appFiles{".do/app.yaml": "services: [{name: a, protocol: HTTP2}]"}, "protocol: h2"},
		"HTTP":         {appFiles{".do/app.yaml": "services: [{name: a, protocol: HTTP}]"}, "!protocol"},
		"timeout":      {kamalWith("proxy: {response_timeout: 300}"), "timeout: 300s"},
		"minimum":      {appFiles{".do/app.yaml": "services: [{name: a, autoscaling: {min_instance_count: 6}}]"}, "min: 6 "},
		"env_file":     {composeWith("env_file: .env"), "env_file: put the production values"},
		"x-ports":      {composeWith("x-ports: [a.test:80/https]"), "x-ports: set port"},
		"x-pre_deploy": {composeWith("x-pre_deploy: {command: a}"), "x-pre_deploy: not run: set release_command"},
		"localhost":    {composeWith("environment: {APP_URL: 'http://localhost:3000'}"), "APP_URL: names localhost"},
		"no web":       {appFiles{"Procfile": "rails: a\nvite: b"}, "process rails, process vite"},
		"fly.yaml":     {appFiles{"fly.yaml": "app: a"}, "fly.yaml: not read"},
		"CR":           {appFiles{"Procfile": "web: a\rrelease: b\r"}, "release_command: [b]"},
	})
}

func TestInitReadsNoHugeFile(t *testing.T) {
	huge := strings.Repeat("#", 1<<20+1)
	checkInit(t, map[string]initCase{
		"Dockerfile": {appFiles{"Dockerfile": huge}, "Dockerfile: it is larger than 1 MiB"},
		"Procfile":   {appFiles{"Procfile": huge}, "Procfile: it is larger than 1 MiB"},
	})
}

func TestInitSaysWhatItDidNotFind(t *testing.T) {
	const port, health, migration = "No port was found", "No health path was found", "No migration was found"
	unknown := appFiles{"pom.xml": "<project/>"}
	worker := appFiles{"Procfile": "worker: a"}
	checkInit(t, map[string]initCase{
		"no port":              {unknown, port},
		"no health path":       {unknown, health},
		"no migration":         {unknown, migration},
		"port":                 {appFiles{"Dockerfile": "FROM a\nEXPOSE 80"}, "!" + port},
		"health path":          {kamalWith(""), "!" + health},
		"migration":            {appFiles{"Procfile": "web: a\nrelease: b"}, "!" + migration},
		"migration in a note":  {djangoWith("Procfile", "web: a"), "!" + migration},
		"worker's port":        {worker, "!" + port},
		"worker's health path": {worker, "!" + health},
	})
}
