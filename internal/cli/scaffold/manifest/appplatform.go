package manifest

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// bindable matches App Platform's reference to another component, such as ${db.DATABASE_URL}.
var bindable = lazyregexp.New(`\$\{[\w-]+\.[A-Z_]+\}`)

// readAppPlatform reads an app spec. See https://docs.digitalocean.com/products/app-platform/reference/app-spec/.
func (r *reader) readAppPlatform(text string) error {
	root, err := parseYAML(text)
	if err != nil {
		return err
	}
	services := slices.DeleteFunc(slices.Clone(root.at("services").list()), isInternalService)
	if len(services) == 0 && root.at("workers").isEmpty() {
		services = root.at("services").list()
	}
	main := cmp.Or(slices.Concat(services, root.at("workers").list())...)
	if i := slices.IndexFunc(services, func(service *node) bool { return servesRootPath(root, service) }); i >= 0 {
		main = services[i]
	}
	if main == nil {
		return errors.New("has no service and no worker")
	}
	root.ignoreKeys("name")

	r.Main = takeComponent(main)
	r.IsWorker = len(services) == 0
	r.Build = componentBuild(main)
	r.variables = r.takeEnvs(root)
	maps.Copy(r.variables, r.takeEnvs(main))
	if !r.IsWorker {
		r.readAppService(root, main)
	}

	for _, section := range []string{"services", "workers", "jobs"} {
		for _, component := range root.at(section).list() {
			if component != main {
				r.addComponent(section, component, main)
			}
		}
	}
	r.noteUnused(root, fixOther)
	return nil
}

// servesRootPath reports whether a service gets the path /, by an ingress rule or by its own, older routes.
func servesRootPath(root, service *node) bool {
	isRule := func(rule *node) bool {
		return rule.at("match", "path", "prefix").peek() == "/" && rule.at("component", "name").peek() == service.at("name").peek()
	}
	isRoute := func(route *node) bool { return route.at("path").peek() == "/" }
	return slices.ContainsFunc(root.at("ingress", "rules").list(), isRule) || slices.ContainsFunc(service.at("routes").list(), isRoute)
}

func isInternalService(service *node) bool {
	return service.at("http_port") == nil && !service.at("internal_ports").isEmpty()
}

func (r *reader) readAppService(root, service *node) {
	r.Port = service.at("http_port").takePort()
	if isInternalService(service) {
		ports := service.at("internal_ports")
		r.Port = cmp.Or(ports.list()...).takePort()
		r.closePool(ports)
	} else if service.at("http_port") == nil {
		r.Port = 8080
	}
	r.UsesHTTP2 = service.at("protocol").take() == "HTTP2"
	check := service.at("health_check")
	if port := check.at("port"); port == nil || ParsePort(port.peek()) == r.Port {
		r.Health.Path = cmp.Or(check.at("http_path"), check.at("path")).takeValid("url_path")
	}

	for _, domain := range root.at("domains").list() {
		if domain.at("type").take() != "DEFAULT" { // that is App Platform's own name
			r.addDomain(domain.path, domain.at("domain").take())
		}
	}
}

func (r *reader) addComponent(section string, component, main *node) {
	own := r.takeEnvs(component)
	if section == "services" || componentSource(component) != componentSource(main) {
		fix := fixService
		if section == "services" && !isInternalService(component) {
			fix = fixWeb
		}
		r.reject(component, fix)
		r.noteReferences(component.at("name").peek())
		return
	}

	p := takeComponent(component)
	component.ignoreKeys("git", "github", "gitlab", "bitbucket", "image", "environment_slug") // as those of main
	r.noteOwnVariables(p.Name, own)
	switch kind := component.at("kind").take(); {
	case section == "workers":
		r.Workers = append(r.Workers, p)
		r.rejectWorkerChecks(component)
	case kind == "PRE_DEPLOY":
		r.setRelease(component, p.Command)
	case kind == "SCHEDULED":
		r.addScheduledJob(component, p)
	default:
		r.reject(component, "nothing runs after a deploy: use release_command, or `doproxy run` in CI")
	}
}

func (r *reader) addScheduledJob(job *node, p Process) {
	cron := job.at("schedule", "cron").take()
	if !autoscale.IsCron(cron) || p.Command.IsEmpty() {
		r.reject(job, fixForKey("cron"))
		return
	}
	r.Jobs = append(r.Jobs, Job{
		Name: p.Name, Command: p.Command, Cron: cron,
		TimeZone: job.at("schedule", "time_zone").takeValid("time_zone"), Timeout: job.at("timeout").take(),
	})
}

func takeComponent(component *node) Process {
	component.ignoreKeys("source_dir", "dockerfile_path")
	c := parseWhole(component.at("run_command").take())
	hasOwnImage := component.at("dockerfile_path") != nil || component.at("image") != nil
	if hasOwnImage && !c.IsEmpty() {
		c.Entrypoint = []string{} // run_command overrides it
	}
	count := cmp.Or(component.at("autoscaling", "min_instance_count"), component.at("instance_count"))
	return Process{Name: component.at("name").take(), Command: c, Count: count.takeCount()}
}

func componentBuild(component *node) Build {
	build := Build{Context: path.Join(".", component.at("source_dir").peek())}
	if name := component.at("dockerfile_path").peek(); name != "" {
		build.Dockerfile = path.Join(".", name)
	}
	return build
}

// componentSource is equal for components that run the same image.
func componentSource(component *node) string {
	build := componentBuild(component)
	parts := []string{build.Context, build.Dockerfile}
	source := cmp.Or(component.at("image"), component.at("github"), component.at("gitlab"), component.at("bitbucket"), component.at("git"))
	for _, key := range []string{"repo", "repo_clone_url", "branch", "registry", "repository", "tag", "digest"} {
		parts = append(parts, source.at(key).peek())
	}
	return strings.Join(parts, "\n")
}

// takeEnvs takes the run-time variables of the app or of a component.
func (r *reader) takeEnvs(owner *node) variables {
	all, forBuild := variables{}, variables{}
	for _, entry := range owner.at("envs").list() {
		v := variableOf(entry.at("value"))
		v.isUnknown = v.isUnknown || strings.Contains(v.value, "${")
		v.isSecret = strings.EqualFold(entry.at("type").peek(), "SECRET")
		into := all
		if entry.at("scope").peek() == "BUILD_TIME" {
			into = forBuild
		}
		r.define(into, entry, entry.at("key").peek(), v)
	}
	r.Notes.Add("set it when you build the image", slices.Sorted(maps.Keys(forBuild))...)
	return all
}
