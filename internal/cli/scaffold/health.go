package scaffold

import (
	"cmp"
	"os"
	"strconv"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
)

// healthURL returns the port and the path that HEALTHCHECK requests, or zeros. appPort is the value of PORT, or zero if it is unknown.
func (s *stage) healthURL(appPort uint16) (port uint16, path string) {
	return manifest.ParseHealthCommand(os.Expand(s.healthcheck, func(name string) string {
		reference := "${" + name + "}"
		if appPort != 0 && portVariable.MatchString(reference) {
			return strconv.Itoa(int(appPort))
		}
		return cmp.Or(s.expand(reference), reference)
	}))
}

// chooseHealthPath prefers the other tool's path to the Dockerfile's, and that to the framework's. It needs the port.
func (a *App) chooseHealthPath(image *image) {
	a.HealthPath = cmp.Or(a.Source.HealthPath, a.Framework.HealthPath)
	if a.Source.HealthPath != "" || image.healthcheck == "" {
		return
	}
	port, path := image.healthURL(a.Port)
	if path == "" || port != a.Port { // a droplet publishes only one port
		a.Source.Notes.AddHealthCheck("HEALTHCHECK")
		return
	}
	a.HealthPath = path
}
