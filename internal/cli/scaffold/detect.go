// Package scaffold writes the first pool file of an application, for `doproxy init`.
package scaffold

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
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
	// PortChoices are the declared ports, if no file says which one serves the site. Port is then zero.
	PortChoices []uint16
	Framework   Framework
	Hosts       []string // empty for plain HTTP on any host
	HealthPath  string
	Env         map[string]string
	Main        Pool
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
	if a.Source.IsWorker {
		a.Source.Notes.RewordForWorker()
	} else {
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

var exampleDomain = lazyregexp.New(`(^|\.)example\.(com|net|org)$`)

// lastProgram returns the part of a command line that keeps running.
func lastProgram(line string) string { return line[strings.LastIndexAny(line, "&;\n")+1:] }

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
