package manifest

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/secret"
)

var (
	webName = lazyregexp.New(`(^|[-_])(web|app|api|server|backend)$`)
	// supportImage matches proxies and development tools.
	supportImage = lazyregexp.New(`nginx|traefik|caddy|haproxy|` +
		`adminer|pgadmin|myadmin|mail(hog|pit|catcher|dev)|minio|memcached|rabbitmq`)
)

// readCompose reads a Compose file. See https://compose-spec.io.
func (r *reader) readCompose(text string) error {
	root, err := parseYAML(text)
	if err != nil {
		return err
	}
	root.walk(interpolate)
	services := root.at("services").members()
	candidates := slices.DeleteFunc(slices.Clone(services), isSupportService)
	if len(candidates) == 0 {
		return errors.New("has no service for the application, only databases, proxies or tools")
	}
	main := slices.MaxFunc(candidates, func(a, b *node) int { return webRank(a) - webRank(b) })

	r.Build = r.serviceBuild(main)
	r.Main = r.takeService(main)
	r.hosts = append(r.hosts, main.key)
	r.variables = r.takeVariables(main.at("environment"))
	r.readComposeHealth(main.at("healthcheck"))
	r.readComposePorts(main)
	r.keepProtected(main.at("labels"))
	r.keepProtected(main.at("deploy", "labels"))
	for _, service := range services {
		if service != main {
			r.addService(service, main)
		}
	}

	root.ignoreKeys("version", "name", "volumes") // volumes count where they are mounted
	ignoreExtensions(root)
	r.noteUnused(root, fixOther)
	r.noteComposeBase()
	return nil
}

// ignoreExtensions ignores the keys that only hold YAML anchors.
func ignoreExtensions(root *node) {
	for _, n := range root.children {
		if strings.HasPrefix(n.key, "x-") {
			n.ignore()
		}
	}
}

// programOf returns a name for what a service runs. It leaves out an image's tag, which may name the database that an application uses.
func programOf(service *node) string {
	if service.at("build") != nil {
		return service.key
	}
	image := service.at("image").peek()
	if strings.Contains(image, "/mssql/") { // SQL Server's image is only called "server"
		return "mssql"
	}
	name, _, _ := strings.Cut(path.Base(image), ":")
	return name
}

func isSupportService(service *node) bool {
	return datastore.MatchString(programOf(service)) || supportImage.MatchString(programOf(service))
}

func hasPorts(service *node) bool {
	return !service.at("ports").isEmpty() || !service.at("expose").isEmpty()
}

// webRank is highest for the service that most likely serves the application. Each sign outweighs all later ones.
func webRank(service *node) (rank int) {
	signs := []bool{
		service.at("build") != nil, hasPorts(service), service.at("profiles") == nil, webName.MatchString(service.key),
		service.at("command") == nil, slices.ContainsFunc(service.at("ports").list(), isOnAllAddresses),
	}
	for _, sign := range signs {
		rank *= 2
		if sign {
			rank++
		}
	}
	return rank
}

func (r *reader) serviceBuild(service *node) Build {
	build := service.at("build")
	if build == nil {
		return Build{}
	}
	context := path.Join(path.Dir(r.Files[0]), cmp.Or(build.at("context"), build).peek())
	return Build{context, path.Join(context, cmp.Or(build.at("dockerfile").peek(), "Dockerfile")), build.at("target").peek()}
}

func (r *reader) hasSameImage(a, b *node) bool {
	if a.at("build") != nil && b.at("build") != nil {
		return r.serviceBuild(a) == r.serviceBuild(b)
	}
	return a.at("image") != nil && a.at("image").peek() == b.at("image").peek()
}

func (r *reader) takeService(service *node) Process {
	service.ignoreKeys("container_name", "depends_on", "restart")
	r.addVolumes(service.at("volumes"))
	service.walk(func(n *node) { r.Notes.Add(fixDefault, n.defaulted...) })
	r.noteFilledIn(slices.Concat(service.at("entrypoint").list(), service.at("command").list()))
	return Process{
		Name: service.key, Command: takeWithEntrypoint(service.at("entrypoint"), service.at("command")),
		Count: replicasOf(service).takeCount(), StopSignal: service.at("stop_signal").takeValid("signal"),
	}
}

// noteFilledIn notes the words of a command that have a reference without a default.
func (r *reader) noteFilledIn(words []*node) {
	for _, word := range words {
		if word.isComputed {
			r.Notes.Add("Compose filled in its variables: set them in env or secrets_file", word.path)
		}
	}
}

func replicasOf(service *node) *node {
	return cmp.Or(service.at("deploy", "replicas"), service.at("scale"))
}

// addService takes a service other than the main one as a worker or as the release command, if it runs the same image.
func (r *reader) addService(service, main *node) {
	own := r.takeVariables(service.at("environment"))
	r.noteReferences(service.key)
	service.ignoreKeys("build", "image")

	runsFirst := main.at("depends_on", service.key, "condition").peek() == "service_completed_successfully"
	isOptional := service.at("profiles") != nil && main.at("profiles") == nil
	isRelease := runsFirst || migrationName.MatchString(service.key)
	isRestarted := slices.Contains([]string{"always", "unless-stopped"}, service.at("restart").peek())
	process := Process{Name: service.key, Command: takeWithEntrypoint(service.at("entrypoint"), service.at("command"))}
	switch {
	case !r.hasSameImage(service, main):
		r.reject(service, fixForService(programOf(service)))
	case hasPorts(service):
		r.reject(service, fixWeb)
	case isOptional, replicasOf(service).peek() == "0":
		r.reject(service, fixOneOff)
	case isRelease && seemsToLoseData(process):
		r.reject(service, "seems to delete data: set release_command only if it should run at every deploy")
	case isRelease:
		if r.Release.IsEmpty() && !process.Command.IsEmpty() {
			r.warn(service, "would run on the production database at every deploy: remove release_command if it resets or seeds data")
		}
		r.setRelease(service, r.takeService(service).Command)
		r.noteOwnVariables(service.key, own)
	case oneOffName.MatchString(service.key):
		r.reject(service, fixOneOff)
	case !isRestarted && !seemsWorker(process):
		r.reject(service, fixDoubtful)
	default:
		worker := r.takeService(service)
		worker.HealthCommand = r.takeComposeCheck(service, main)
		r.Workers = append(r.Workers, worker)
		r.noteOwnVariables(service.key, own)
	}
}

// readComposeHealth takes the path and the port of a check that requests a local URL.
func (r *reader) readComposeHealth(check *node) {
	if check.at("disable").peek() == "true" {
		return
	}
	for _, word := range check.at("test").list() {
		if port, healthPath := ParseHealthCommand(word.value); healthPath != "" && !word.isComputed {
			r.Health = HealthCheck{Path: healthPath, Port: port, Setting: secret.Hide(check.path)}
			check.ignoreKeys("test")
		}
	}
}
