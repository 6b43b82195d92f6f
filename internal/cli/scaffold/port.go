package scaffold

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

var (
	portOption = lazyregexp.New(`(?: --port[ =]| -p ?|(?:0\.0\.0\.0|\[::\]|[ =]):)(\d{2,5})\b`)
	// sitePortOption matches only what cannot be the address of another listener, such as --metrics-addr :9090.
	sitePortOption = lazyregexp.New(
		` (?:--port[ =]|-p ?|(?:-b|--bind|--listen|runserver)[ =](?:tcp://)?(?:0\.0\.0\.0|\[::\])?:)(\d{2,5})\b`)
	portVariable = lazyregexp.New(`\$\{?PORT\b`)

	// debuggerPorts are the usual ports of the debuggers of Go, Java, Python and Node.js.
	debuggerPorts = []uint16{2345, 5005, 5678, 9229}
)

// portOfCommand returns the port in an option of a command's last program, or zero. Earlier ones may wait for a database.
func portOfCommand(option *lazyregexp.Regexp, line string) uint16 {
	m := option.FindStringSubmatch(lastProgram(line))
	if m == nil {
		return 0
	}
	return manifest.ParsePort(m[1])
}

// choosePort takes the first port that is known, and warns if the application may listen on another. Of several ports, it takes one only
// on evidence. A health check's port is no source, because it may be a management port, which must not become public.
func (a *App) choosePort(image *image) {
	file := cmp.Or(a.Source.Files...)
	command := a.Source.Main.Command.Line()
	inCommand := portOfCommand(sitePortOption, command)
	if len(a.Source.Mappings) == 0 && len(image.exposed) < 2 {
		inCommand = cmp.Or(inCommand, portOfCommand(portOption, command))
	}
	inVariable := manifest.ParsePort(a.Env["PORT"])

	if len(a.Source.Mappings) > 0 {
		mapped := a.mappedPorts(func(manifest.PortMapping) bool { return true })
		a.offerPorts(image, mapped, file, "from "+file)
		a.Source.TakeMapping(a.Port)
	}
	a.offerPort(cmp.Or(a.Source.Port, inCommand, inVariable), "from "+file)
	a.offerPorts(image, a.portsOfImage(image), image.file, "from the "+image.file)
	a.isPortDeclared = a.Port != 0
	a.offerPort(a.Framework.Port, "the default of "+a.Framework.Name)
	a.offerPort(a.Source.DefaultPort, "which the application gets in PORT")

	compare := func(port uint16, source string) {
		if port != 0 && a.Port != 0 && port != a.Port {
			a.warnf("the port is %d, but %s has %d: set port to the one on which the application listens", a.Port, source, port)
		}
	}
	compare(a.Source.Port, file)
	if len(a.mappedPorts(func(m manifest.PortMapping) bool { return m.Port == a.Port })) == 0 {
		compare(cmp.Or(a.Source.Mappings...).Port, file)
	}
	compare(inCommand, "the command")
	overridesImage := cmp.Or(inCommand, inVariable) != 0 || portVariable.MatchString(command)
	if !overridesImage && !slices.Contains(image.exposed, a.Port) {
		compare(cmp.Or(image.exposed...), "the "+image.file)
	}
}

// needsPort reports whether a further source may set the port. None may after one whose ports only the user can tell apart.
func (a *App) needsPort() bool { return a.Port == 0 && len(a.PortChoices) == 0 }

func (a *App) offerPort(port uint16, source string) {
	if a.needsPort() && port != 0 {
		a.Port = port
		a.PortSource = source
	}
}

// offerPorts takes the one of a file's ports that serves the site, or leaves the choice to the user.
func (a *App) offerPorts(image *image, ports []uint16, file, source string) {
	if !a.needsPort() {
		return
	}
	if likely := a.narrowPorts(image, ports); len(likely) < 2 {
		a.offerPort(cmp.Or(likely...), source)
		return
	}

	a.PortChoices = ports
	a.warnf("%s has the ports %v, and no file says which one serves the site: set port in the pool file, but not to a management port",
		file, ports)
	// Without a port, apply rejects an image that exposes several. It would take the only port of another image.
	if len(image.exposed) < 2 && !a.Source.IsPrivate {
		a.Source.IsPrivate = true
		a.warnf("the site is closed to the internet, because its port is unknown: after you set port, remove backend.access")
	}
}

// narrowPorts returns the ports that may serve the site. Each sign keeps the ports that it names, unless it names none of them.
func (a *App) narrowPorts(image *image, ports []uint16) []uint16 {
	// That a port is published or exposed does not count for a check's port, because monitoring may be the reason.
	checked := []uint16{a.Source.Health.Port, image.healthCheck(0).Port}
	signs := [][]uint16{
		a.namedPorts(image),
		{80},
		a.mappedPorts(func(m manifest.PortMapping) bool { return m.HostPort == 80 }),
		a.mappedPorts(func(m manifest.PortMapping) bool { return m.HostPort == 443 }),
		a.mappedPorts(func(m manifest.PortMapping) bool { return !slices.Contains(debuggerPorts, m.Port) }),
	}
	published := a.mappedPorts(func(m manifest.PortMapping) bool { return m.IsPublished })
	for _, sign := range [][]uint16{without(published, debuggerPorts), image.exposed, {a.Framework.Port}} {
		if len(sign) == 1 {
			signs = append(signs, without(sign, checked))
		}
	}

	for _, sign := range signs {
		if named := without(ports, without(ports, sign)); len(named) > 0 {
			ports = named
		}
	}
	return ports
}

// namedPorts returns the port that the application is told to listen on, by its command or by PORT. It returns none if neither does.
func (a *App) namedPorts(image *image) []uint16 {
	inCommand := portOfCommand(sitePortOption, image.commandLine(a.Source.Main.Command))
	inVariable := manifest.ParsePort(cmp.Or(a.Env["PORT"], image.env["PORT"]))
	return without([]uint16{cmp.Or(inCommand, inVariable)}, []uint16{0})
}

// portsOfImage returns the ports that the Dockerfile declares.
func (a *App) portsOfImage(image *image) []uint16 {
	if len(image.exposed) == 0 {
		return []uint16{manifest.ParsePort(image.env["PORT"])}
	}
	if slices.Contains(image.exposed, 80) { // a web server may be in front of a port that is not exposed
		return image.exposed
	}
	return slices.Concat(image.exposed, without(a.namedPorts(image), image.exposed))
}

// mappedPorts returns the distinct ports of the Compose mappings that match.
func (a *App) mappedPorts(matches func(manifest.PortMapping) bool) (ports []uint16) {
	for _, m := range a.Source.Mappings {
		if matches(m) && !slices.Contains(ports, m.Port) {
			ports = append(ports, m.Port)
		}
	}
	return ports
}

func without(ports, others []uint16) []uint16 {
	return slices.DeleteFunc(slices.Clone(ports), func(port uint16) bool { return slices.Contains(others, port) })
}
