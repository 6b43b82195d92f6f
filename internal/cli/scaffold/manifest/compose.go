package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory/secret"
)

var (
	webName = regexp.MustCompile(`(^|[-_])(web|app|api|server|backend)$`)
	// supportImage matches proxies and development tools.
	supportImage = regexp.MustCompile(`nginx|traefik|caddy|haproxy|` +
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
	r.IsPrivate = !isPublished(main, r.Port) || main.at("profiles") != nil
	if r.IsPrivate {
		r.warn(main, "is closed to the internet, because Compose does not publish it by default: "+
			"to make it public, remove backend.access from the pool file")
	}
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
	for _, word := range slices.Concat(service.at("entrypoint").list(), service.at("command").list()) {
		if word.isComputed {
			r.Notes.Add("Compose filled in its variables: set them in env or secrets_file", word.path)
		}
	}
	return Process{
		Name: service.key, Command: takeWithEntrypoint(service.at("entrypoint"), service.at("command")),
		Count: replicasOf(service).takeCount(), StopSignal: service.at("stop_signal").takeValid("signal"),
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
		r.Workers = append(r.Workers, r.takeService(service))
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

// debuggerPorts are the usual ports of the debuggers of Go, Java, Python and Node.js.
var debuggerPorts = []uint16{2345, 5005, 5678, 9229}

// readComposePorts takes the container's port for HTTP.
func (r *reader) readComposePorts(service *node) {
	entries := slices.Concat(service.at("ports").list(), service.at("expose").list())
	var ports []uint16
	for _, entry := range entries {
		if port := containerPort(entry); port != 0 && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	if len(ports) == 0 {
		return
	}

	r.Port = r.chooseComposePort(service, ports)
	entries[slices.IndexFunc(entries, func(entry *node) bool { return containerPort(entry) == r.Port })].ignore()
}

// chooseComposePort returns the one of a service's ports that is in PORT, or 80, or the first that is not a debugger's.
func (r *reader) chooseComposePort(service *node, ports []uint16) uint16 {
	for _, port := range []uint16{ParsePort(r.variables["PORT"].value), 80} {
		if slices.Contains(ports, port) {
			return port
		}
	}

	likely := slices.DeleteFunc(slices.Clone(ports), func(port uint16) bool { return slices.Contains(debuggerPorts, port) })
	if len(likely) == 0 { // an application may have such a number too
		likely = ports
	}
	if len(likely) > 1 {
		r.warn(service, fmt.Sprintf("has the ports %v: using %d; change port in the file if another one serves HTTP", ports, likely[0]))
	}
	return likely[0]
}

// isPublished reports whether a service publishes a container's port on all of the host's addresses.
func isPublished(service *node, port uint16) bool {
	return slices.ContainsFunc(service.at("ports").list(), func(entry *node) bool {
		return containerPort(entry) == port && isOnAllAddresses(entry)
	})
}

func isOnAllAddresses(entry *node) bool {
	return isAnyAddress(hostAddress(entry))
}

// hostAddress returns the address to which an entry of ports is bound, or "" if it names none.
func hostAddress(entry *node) string {
	parts := strings.Split(entry.peek(), ":")
	address := strings.Join(parts[:max(0, len(parts)-2)], ":")
	return strings.Trim(cmp.Or(entry.at("host_ip").peek(), address), "[]")
}

func containerPort(entry *node) uint16 {
	if entry.at("protocol").peek() == "udp" {
		return 0
	}
	text := cmp.Or(entry.at("target"), entry).peek()
	return ParsePort(strings.TrimSuffix(text[strings.LastIndex(text, ":")+1:], "/tcp"))
}
