package scaffold_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
)

func TestGunicornWithSyncWorkers(t *testing.T) {
	type files = map[string]string
	web := func(command string) files { return files{"Procfile": "web: " + command} }
	docker := func(lines string) files { return files{"Dockerfile": "FROM a\n" + lines} }
	compose := func(keys string) files {
		return files{"compose.yaml": "services: {web: {image: a, ports: [80], command: gunicorn shop, " + keys + "}}"}
	}
	with := func(f files, name, text string) files {
		f[name] = text
		return f
	}

	for name, test := range map[string]struct {
		files files
		want  bool
	}{
		"default":            {web("gunicorn -w 2 shop.wsgi"), true},
		"variables":          {web("gunicorn -b 0.0.0.0:$PORT --workers ${N:-2} --timeout=$T shop"), true},
		"after a migration":  {web("./manage.py migrate && python -m gunicorn shop"), true},
		"one thread":         {web("gunicorn --threads 1 --keep-alive 5 shop"), true},
		"sync class":         {web("gunicorn --worker-class=sync shop"), true},
		"CMD":                {docker(`CMD ["/venv/bin/gunicorn", "shop"]`), true},
		"shell form":         {docker(`CMD gunicorn shop`), true},
		"ENTRYPOINT":         {docker("ENTRYPOINT [\"gunicorn\"]\nCMD [\"shop\"]"), true},
		"Fly":                {files{"fly.toml": "[processes]\napp = 'gunicorn shop'\n[http_service]\ninternal_port = 80"}, true},
		"Compose":            {compose("environment: {GUNICORN_CMD_ARGS: -w 2}"), true},
		"start script":       {with(docker(`CMD ["/app/start"]`), "start", "migrate\nexec gunicorn \\\n  -w 2 shop\n"), true},
		"default file":       {with(web("gunicorn shop"), "gunicorn.conf.py", "# threads = 4\nthreads = 1\nworker_class = 'sync'"), true},
		"named file":         {with(web("gunicorn -c conf/web.py shop"), "conf/web.py", "workers = 2"), true},
		"replaced variable":  {with(compose("environment: [GUNICORN_CMD_ARGS=-w2]"), "Dockerfile", "FROM a\nENV GUNICORN_CMD_ARGS=-kgevent"), true},
		"threads":            {web("gunicorn --threads 4 shop"), false},
		"twelve threads":     {web("gunicorn -k sync --threads=12 shop"), false},
		"computed threads":   {web("gunicorn --threads ${N:-1} shop"), false},
		"short class":        {web("gunicorn -k uvicorn.workers.UvicornWorker shop"), false},
		"attached class":     {web("gunicorn -kgevent shop"), false},
		"long class":         {web("gunicorn --worker-class gthread shop"), false},
		"threads in CMD":     {docker("ENTRYPOINT [\"gunicorn\"]\nCMD [\"--threads\", \"4\", \"shop\"]"), false},
		"threads in script":  {with(web("sh start.sh"), "start.sh", "gunicorn shop \\\n  --threads 4\n"), false},
		"unknown options":    {web(`gunicorn -w 2 "$OPTIONS" shop`), false},
		"options after flag": {web("gunicorn --preload $OPTIONS shop"), false},
		"image's variable":   {docker("ENV GUNICORN_CMD_ARGS=\"-w 2 --threads 4\"\nCMD gunicorn shop"), false},
		"pool's variable":    {compose("environment: {GUNICORN_CMD_ARGS: --threads=4}"), false},
		"unknown variable":   {compose("environment: [GUNICORN_CMD_ARGS]"), false},
		"inline variable":    {web("GUNICORN_CMD_ARGS=--threads=4 gunicorn shop"), false},
		"exported variable":  {with(docker("ENTRYPOINT [\"/run.sh\"]\nCMD gunicorn shop"), "run.sh", "export GUNICORN_CMD_ARGS=$A\nexec $@"), false},
		"threads in file":    {with(web("gunicorn shop"), "gunicorn.conf.py", "threads = 1 + cpu_count()"), false},
		"class in file":      {with(web("gunicorn --config=/app/web.py shop"), "web.py", "worker_class: str = 'gevent'"), false},
		"imported settings":  {with(web("gunicorn shop"), "gunicorn.conf.py", "from base import *"), false},
		"missing file":       {web("gunicorn -c /etc/gunicorn.py shop"), false},
		"module":             {web("gunicorn -c python:shop.conf shop"), false},
		"behind nginx":       {web("bin/start-nginx gunicorn shop"), false},
		"behind a socket":    {web("caddy start && gunicorn -b unix:/tmp/web.sock shop"), false},
		"other server":       {web("pip install gunicorn && uvicorn shop"), false},
		"replaced command":   {with(web("uvicorn shop"), "Dockerfile", "FROM a\nCMD gunicorn shop"), false},
		"no requests":        {files{"Procfile": "worker: gunicorn shop"}, false},
	} {
		folder := folderOf(test.files)
		source, _ := manifest.Find(folder)
		app := scaffold.App{Name: "web", Image: "shop", Source: source}
		warnings := strings.Join(app.Detect(folder), "\n")
		if got := strings.Contains(warnings, "--threads"); got != test.want {
			t.Errorf("%s: got the warnings %q, want one that advises --threads: %t", name, warnings, test.want)
		}
	}
}
