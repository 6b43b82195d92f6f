// Package scaffold writes the first pool file of an application, for `doproxy init`.
package scaffold

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// App is what a first pool file says.
type App struct {
	Name, Region, Image string
	Domain              string // empty for plain HTTP on any host
	Port                uint16 // zero for the port that the image exposes
	// PortSource says where Port is from. It is empty if the user gave it.
	PortSource string
	Framework  Framework
}

// Framework has the settings that suit a framework's application, as in the folder examples. The zero value is no framework.
type Framework struct {
	Name           string
	Port           uint16
	HealthPath     string
	ReleaseCommand []string
	// HostsVariable is the variable that lists the host names which the application accepts.
	HostsVariable string
	// Secret is an example of the secrets that the application needs to start.
	Secret string
}

// Detect sets the framework from the files in the application's folder, and the port unless it is set. It returns warnings about what it
// had to guess or could not read.
func (a *App) Detect(folder fs.FS) (warnings []string) {
	a.Framework = detectFramework(folder)
	if a.Port != 0 {
		return nil
	}
	if a.Framework.Port != 0 {
		a.Port = a.Framework.Port
		a.PortSource = "the default of " + a.Framework.Name
	}

	name, text, err := readDockerfile(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return []string{fmt.Sprintf("the port cannot be read from %s: %v", name, err)}
	}
	ports := finalStage(text).ports()
	if len(ports) > 0 {
		a.Port = ports[0]
		a.PortSource = "from the " + name
	}
	if len(ports) > 1 {
		return []string{fmt.Sprintf("%s exposes the ports %v: using %d; change port in the file if another one serves HTTP", name, ports, a.Port)}
	}
	return nil
}

func readDockerfile(folder fs.FS) (name, text string, err error) {
	var data []byte
	for _, name = range []string{"Dockerfile", "Containerfile", "dockerfile"} {
		if data, err = fs.ReadFile(folder, name); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return name, string(data), err
}

// detectFramework tries the server frameworks first, because their repositories often have a package.json too.
func detectFramework(folder fs.FS) Framework {
	switch {
	case contains(folder, "config/application.rb", "Rails::Application"):
		rails := Framework{Name: "Rails", Port: 3000, Secret: "SECRET_KEY_BASE"}
		if contains(folder, "config/routes.rb", `"up" => "rails/health#show"`) {
			rails.HealthPath = "/up"
		}
		if _, err := fs.Stat(folder, "config/database.yml"); err == nil {
			rails.ReleaseCommand = []string{"bin/rails", "db:migrate"}
		}
		return rails
	case contains(folder, "manage.py", "django"):
		return Framework{
			Name: "Django", Port: 8000, Secret: "SECRET_KEY", HostsVariable: "ALLOWED_HOSTS",
			ReleaseCommand: []string{"python3", "manage.py", "migrate"},
		}
	case dependsOn(folder, "next"):
		return Framework{Name: "Next.js", Port: 3000}
	}
	return Framework{}
}

// contains reports whether a file has a text outside of its # comments. Both kinds of quotes are the same.
func contains(folder fs.FS, name, text string) bool {
	data, _ := fs.ReadFile(folder, name) // a file that cannot be read identifies no framework
	code := commentOrBlank.ReplaceAllString(string(data)+"\n", "")
	return strings.Contains(quotes.Replace(code), quotes.Replace(text))
}

// dependsOn reports whether package.json lists a package.
func dependsOn(folder fs.FS, name string) bool {
	var manifest struct {
		Dependencies    map[string]string `json:"dependencies"`
		DevDependencies map[string]string `json:"devDependencies"`
	}
	data, _ := fs.ReadFile(folder, "package.json")
	_ = json.Unmarshal([]byte(strings.TrimPrefix(string(data), "\ufeff")), &manifest) // as in contains
	return manifest.Dependencies[name] != "" || manifest.DevDependencies[name] != ""
}
