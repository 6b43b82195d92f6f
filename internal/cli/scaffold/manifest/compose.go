package manifest

import (
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"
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
	name, _, _ := strings.Cut(path.Base(service.at("image").peek()), ":")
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
			r.Port = port
			r.HealthPath = healthPath
			check.ignoreKeys("test")
		}
	}
}

// readComposePorts takes the container's port for HTTP: that of the health check, that in PORT, 80, or the first.
func (r *reader) readComposePorts(service *node) {
	entries := slices.Concat(service.at("ports").list(), service.at("expose").list())
	var ports []uint16
	for _, entry := range entries {
		ports = append(ports, containerPort(entry))
	}

	for _, port := range append([]uint16{r.Port, ParsePort(r.variables["PORT"].value), 80}, ports...) {
		i := slices.Index(ports, port)
		if port == 0 || i < 0 {
			continue
		}
		if r.HealthPath != "" && port != r.Port { // a droplet publishes only one port
			r.HealthPath = ""
			r.reject(service.at("healthcheck"), fixHealth)
		}
		r.Port = port
		entries[i].ignore()
		return
	}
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
