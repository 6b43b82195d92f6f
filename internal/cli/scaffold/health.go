package scaffold

import (
	"cmp"
	"os"
	"strconv"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
)

// healthCheck returns what HEALTHCHECK requests. appPort is the value of PORT, or zero if it is unknown.
func (s *stage) healthCheck(appPort uint16) manifest.HealthCheck {
	port, path := manifest.ParseHealthCommand(os.Expand(s.healthcheck, func(name string) string {
		reference := "${" + name + "}"
		if appPort != 0 && portVariable.MatchString(reference) {
			return strconv.Itoa(int(appPort))
		}
		return cmp.Or(s.expand(reference), reference)
	}))
	return manifest.HealthCheck{Setting: "HEALTHCHECK", Port: port, Path: path}
}

// chooseHealthPath prefers the other tool's path to the Dockerfile's, and that to the framework's. It needs the port.
func (a *App) chooseHealthPath(image *image) {
	if a.Source.Health.Path != "" {
		a.HealthPath = a.usablePath(a.Source.Health)
	}
	if a.HealthPath == "" && image.healthcheck != "" {
		a.HealthPath = a.usablePath(image.healthCheck(a.Port))
	}
	a.HealthPath = cmp.Or(a.HealthPath, a.Framework.HealthPath)
}

// usablePath returns the path of a check that requests the pool's port, which is the only one that a droplet publishes. It notes any
// other check, and returns "".
func (a *App) usablePath(check manifest.HealthCheck) string {
	hasOtherPort := check.Port != 0 && check.Port != a.Port
	if check.Path != "" && !hasOtherPort {
		return check.Path
	}

	a.Source.Notes.AddHealthCheck(check.Setting)
	if hasOtherPort && !a.isPortDeclared {
		a.warnf("%s requests port %d, which may be a management port: set port to it only if it serves the site", check.Setting, check.Port)
	}
	return ""
}
