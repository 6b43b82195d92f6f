// Package scaffold writes the first pool file of an application, for `doproxy init`.
package scaffold

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// App is what a first pool file says. The caller sets the first group of fields, and Detect the second.
type App struct {
	Name, Image string
	Region      string // empty for that of the load balancers
	Domain      string // empty for those of Source
	Port        uint16 // zero to detect it, and then for the port that the image exposes
	// Source is what another tool's file says. It takes precedence over the Dockerfile and the framework.
	Source manifest.Manifest

	// PortSource says where Port is from. It is empty if the user gave it.
	PortSource string
	Framework  Framework
	Hosts      []string // empty for plain HTTP on any host
	HealthPath string
	Env        map[string]string
	Main       Pool
	// ExampleWorkers are written as comments.
	Workers, ExampleWorkers []Pool
	// LocalData is the warning about data on the container's disk, or empty.
	LocalData string
	// UsesSocketIO means that the main pool needs sticky sessions.
	UsesSocketIO bool

	// isPortDeclared means that Port is from the user or from a file, and is no default.
	isPortDeclared bool
	warnings       []string
}

// Detect completes the application from Source and the files in its folder. It returns warnings about what will not work, and what it
// had to guess or could not read.
func (a *App) Detect(folder fs.FS) (warnings []string) {
	code, err := fs.Sub(folder, path.Clean(a.Source.Build.Context))
	if err != nil { // the build context is outside the folder
		code = folder
	}
	a.Framework = detectFramework(code)
	image, err := readImage(folder, code, a.Source.Build)
	if err != nil {
		a.warnf("the port, entrypoint and volumes cannot be read: %v", err)
	}

	a.Env = map[string]string{}
	maps.Copy(a.Env, a.Source.Env)
	if a.Domain != "" || a.Port != 0 { // the user says that it gets requests
		a.Source.ServeRequests()
	}
	if !a.Source.IsWorker {
		a.UsesSocketIO = usesSocketIO(code)
		a.choosePort(image)
		a.chooseHealthPath(image)
		a.chooseHosts()
		a.warnOfSyncWorkers(image)
	}
	a.planPools(image)

	a.LocalData = a.describeLocalData(code, image)
	if a.LocalData != "" {
		a.warnf("%s", a.LocalData)
	}
	return slices.Concat(a.Source.Warnings, a.warnings)
}

func (a *App) warnf(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(a.warnings, warning) {
		a.warnings = append(a.warnings, warning)
	}
}

var (
	portOption    = regexp.MustCompile(`(?: --port[ =]| -p ?|(?:0\.0\.0\.0|\[::\]|[ =]):)(\d{2,5})\b`)
	portVariable  = regexp.MustCompile(`\$\{?PORT\b`)
	exampleDomain = regexp.MustCompile(`(^|\.)example\.(com|net|org)$`)
)

// lastProgram returns the part of a command line that keeps running.
func lastProgram(line string) string { return line[strings.LastIndexAny(line, "&;\n")+1:] }

// portOfCommand returns the port in the options of a command's last program, or zero. Earlier ones may wait for a database.
func portOfCommand(line string) uint16 {
	m := portOption.FindStringSubmatch(lastProgram(line))
	if m == nil {
		return 0
	}
	return manifest.ParsePort(m[1])
}

// choosePort takes the first port that is known, and warns if the application may listen on another. A health check's port is no
// source, because it may be a management port, which must not become public.
func (a *App) choosePort(image *image) {
	file := cmp.Or(a.Source.Files...)
	command := a.Source.Main.Command.Line()
	exposed := image.ports()
	inCommand := portOfCommand(command)
	inVariable := manifest.ParsePort(a.Env["PORT"])

	offer := func(port uint16, source string) {
		if a.Port == 0 && port != 0 {
			a.Port = port
			a.PortSource = source
		}
	}
	offer(cmp.Or(a.Source.Port, inCommand, inVariable), "from "+file)
	if a.Port == 0 && len(exposed) > 1 {
		a.warnf("%s exposes the ports %v: using %d; change port in the file if another one serves HTTP", image.file, exposed, exposed[0])
	}
	offer(cmp.Or(exposed...), "from the "+image.file)
	a.isPortDeclared = a.Port != 0
	offer(a.Framework.Port, "the default of "+a.Framework.Name)
	offer(a.Source.DefaultPort, "which the application gets in PORT")

	compare := func(port uint16, source string) {
		if port != 0 && port != a.Port {
			a.warnf("the port is %d, but %s has %d: set port to the one on which the application listens", a.Port, source, port)
		}
	}
	compare(a.Source.Port, file)
	compare(inCommand, "the command")
	overridesImage := cmp.Or(inCommand, inVariable) != 0 || portVariable.MatchString(command)
	if !overridesImage && !slices.Contains(image.exposed, a.Port) {
		compare(cmp.Or(image.exposed...), "the "+image.file)
	}
}

// chooseHosts sets the host names as the application sees them in requests.
func (a *App) chooseHosts() {
	a.Hosts = lists.Map(a.Source.Domains, inventory.CanonicalHost)
	if a.Domain != "" {
		host := inventory.CanonicalHost(a.Domain)
		others := slices.DeleteFunc(a.Hosts, func(other string) bool { return other == host })
		a.Source.Notes.Add("replaced by --domain: add it to backend.hosts to serve it too", others...)
		a.Hosts = []string{host}
	} else if i := slices.IndexFunc(a.Hosts, exampleDomain.MatchString); i >= 0 {
		a.warnf("%s is a placeholder, and cannot get a certificate: put your domain in backend.hosts", a.Hosts[i])
	}

	name := a.Framework.HostsVariable
	if name == "" || len(a.Hosts) == 0 {
		return
	}
	if !a.hasVariable(name) {
		a.Env[name] = strings.Join(a.Hosts, ",")
	} else if value := a.Env[name]; value != "*" && !strings.Contains(value, a.Hosts[0]) {
		a.warnf("check that %s allows %s, or the application will reject requests and health checks", name, a.Hosts[0])
	}
}

func (a *App) hasVariable(name string) bool {
	_, isSet := a.Env[name]
	return isSet || slices.Contains(a.Source.Secrets, name)
}
