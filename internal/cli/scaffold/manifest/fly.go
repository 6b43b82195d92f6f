package manifest

import (
	"cmp"
	"path"
	"slices"
)

// readFly reads fly.toml. See https://fly.io/docs/reference/configuration/.
func (r *reader) readFly(text string) error {
	root, err := parseTOML(text)
	if err != nil {
		return err
	}
	root.ignoreKeys("app")
	r.Build = Build{Context: path.Dir(r.Files[0]), Target: root.at("build", "build-target").peek()}
	if name := root.at("build", "dockerfile").peek(); name != "" {
		r.Build.Dockerfile = path.Join(r.Build.Context, name)
	}

	r.variables = r.takeVariables(root.at("env"))
	if release := root.at("deploy", "release_command"); !release.isEmpty() {
		r.Release = takeWithEntrypoint(root.at("experimental", "entrypoint"), release)
		r.ReleaseTimeout = root.at("deploy", "release_command_timeout").take()
	}
	for _, mount := range root.at("mounts").list() {
		r.Volumes = append(r.Volumes, mount.at("destination").take())
		mount.ignore()
	}

	web := r.chooseFlyService(root)
	r.readFlyProcesses(root, web)
	if web == nil {
		r.promoteWorker()
	} else {
		r.readFlyService(root, web)
		r.readFlyListeners(web)
		r.rejectFlyWorkerChecks(root)
	}
	if hasWorker := r.IsWorker || len(r.Workers) > 0; hasWorker && root.at("kill_signal") == nil {
		r.Notes.Add("Fly.io's default is SIGINT, and doproxy's is usually SIGTERM: set stop_signal if a worker handles only SIGINT",
			"kill_signal")
	}
	r.noteUnused(root, fixOther)
	r.Notes.Add("Fly.io keeps them outside this file: see `fly secrets list` and `fly certs list`", "secrets", "domains")
	return nil
}

// chooseFlyService returns the first service for HTTP, or nil, and notes the others.
func (r *reader) chooseFlyService(root *node) *node {
	isHTTP := func(port *node) bool { return port.at("handlers").contains("http") || port.at("port").peek() == "443" }
	web := root.at("http_service")
	for _, service := range root.at("services").list() {
		if web == nil && slices.ContainsFunc(service.at("ports").list(), isHTTP) {
			web = service
		} else {
			r.reject(service, fixWeb)
		}
	}

	for _, port := range web.at("ports").list() {
		if number := port.at("port").peek(); number == "80" || number == "443" {
			port.ignoreKeys("port", "handlers")
		}
	}
	return web
}

func (r *reader) readFlyProcesses(root, web *node) {
	experimental := root.at("experimental")
	newProcess := func(name string, command *node) Process {
		c := takeWithEntrypoint(experimental.at("entrypoint"), command)
		if exec := experimental.at("exec"); !exec.isEmpty() {
			c = exec.takeCommand()
			c.Entrypoint = []string{}
		}
		return Process{Name: name, Command: c, StopSignal: root.at("kill_signal").takeValid("signal")}
	}
	groups := root.at("processes")
	if !groups.isMapping() || groups.isEmpty() {
		r.Main = newProcess("app", experimental.at("cmd"))
		return
	}

	main := cmp.Or(groups.at("app"), groups.at("web"), groups.children[0])
	if served := web.at("processes").list(); len(served) > 0 {
		main = groups.at(served[0].peek())
	}
	for _, group := range groups.children {
		isServed := func(service *node) bool { return service.at("processes").contains(group.key) }
		switch {
		case web != nil && group == main:
			r.Main = newProcess(group.key, group)
		case isServed(web), slices.ContainsFunc(root.at("services").list(), isServed):
			r.reject(group, fixWeb)
		default:
			r.Workers = append(r.Workers, newProcess(group.key, group))
		}
	}
}

func (r *reader) readFlyService(root, web *node) {
	web.ignoreKeys("processes", "protocol")
	r.Main.Count = web.at("min_machines_running").takeCount()
	r.Port = web.at("internal_port").takePort()
	if web.at("internal_port") == nil {
		r.Port = 8080
	}

	checks := slices.Concat(web.at("checks").list(), web.at("http_checks").list())
	for _, check := range root.at("checks").members() {
		isForMain := check.at("processes").isEmpty() || check.at("processes").contains(r.Main.Name)
		if isForMain && ParsePort(check.at("port").peek()) == r.Port {
			checks = append(checks, check)
		}
	}
	for _, check := range checks {
		r.Health.Path = check.at("path").takeValid("url_path")
		if r.Health.Path != "" {
			check.ignoreKeys("type", "port", "processes")
			return
		}
	}
}

// rejectFlyWorkerChecks notes the checks that name processes, but not the main one.
func (r *reader) rejectFlyWorkerChecks(root *node) {
	for _, check := range root.at("checks").members() {
		if processes := check.at("processes"); !processes.isEmpty() && !processes.contains(r.Main.Name) {
			r.reject(check, fixWorkerHealth)
		}
	}
}

// readFlyListeners takes the protocol, and warns of a service that may be private. On Fly.io that depends on the application's
// addresses, which the file does not show. Only force_https rules it out, because Flycast has no HTTPS.
func (r *reader) readFlyListeners(web *node) {
	isPublic := false
	for _, listener := range append([]*node{web}, web.at("ports").list()...) {
		if listener.at("force_https").peek() == "true" {
			isPublic = true
		}
		if listener.at("http_options", "h2_backend").take() == "true" {
			r.UsesHTTP2 = true
		}
	}
	if !isPublic {
		r.warn(web, "may be private on Fly.io, but the pool is open to the internet: "+
			"if `fly ips list` shows no public address, set backend.access in the pool file")
	}
}
