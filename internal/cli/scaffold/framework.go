package scaffold

import (
	"encoding/json"
	"io/fs"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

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
	// Workers are those that the application's code needs, and OptionalWorkers the framework's others.
	Workers, OptionalWorkers []manifest.Process
}

var (
	commentLine   = lazyregexp.New(`(?m)^[ \t]*(#|//).*`)
	railsHealth   = lazyregexp.New(`\b(?:get|match)[ (]+:?/?([\w/.-]*\w)/?(?: *=>|,\s*to:|,\s*:to *=>) *rails/health#show`)
	railsUp       = lazyregexp.New(`(?m)^[ \t]{0,2}get[ (]+:?/?(up)/?(?:[ ,)]|$)`) // a deeper one has a prefix
	laravelHealth = lazyregexp.New(`\bhealth: */?([\w/.-]+)`)
	laravelTask   = lazyregexp.New(`Schedule::|\$schedule->`)
)

// detectFramework tries the server frameworks first, because their repositories often have a package.json too.
func detectFramework(folder fs.FS) Framework {
	switch {
	case contains(folder, "config/application.rb", "Rails::Application"):
		rails := Framework{Name: "Rails", Port: 3000, Secret: "SECRET_KEY_BASE"}
		rails.HealthPath = findPath(readCode(folder, "config/routes.rb"), railsHealth, railsUp)
		if exists(folder, "config/database.yml") {
			rails.ReleaseCommand = []string{"bin/rails", "db:migrate"}
		}
		return rails
	case contains(folder, "manage.py", "django"):
		return Framework{
			Name: "Django", Port: 8000, Secret: "SECRET_KEY", HostsVariable: "ALLOWED_HOSTS",
			ReleaseCommand: []string{"python3", "manage.py", "migrate"},
		}
	case contains(folder, "artisan", "<?php"):
		return detectLaravel(folder)
	case dependsOn(folder, "next"):
		return Framework{Name: "Next.js", Port: 3000}
	}
	return Framework{}
}

// detectLaravel sets no port, because that depends on the image's web server.
func detectLaravel(folder fs.FS) Framework {
	f := Framework{
		Name: "Laravel", Secret: "APP_KEY", ReleaseCommand: []string{"php", "artisan", "migrate", "--force"},
		HealthPath: findPath(readCode(folder, "bootstrap/app.php"), laravelHealth),
	}
	addWorker := func(name string, isNeeded bool, args ...string) {
		p := manifest.Process{Name: name, Command: manifest.Command{Args: args, IsWhole: true}}
		if isNeeded {
			f.Workers = append(f.Workers, p)
		} else {
			f.OptionalWorkers = append(f.OptionalWorkers, p)
		}
	}
	hasTasks := laravelTask.MatchString(readCode(folder, "routes/console.php", "bootstrap/app.php", "app/Console/Kernel.php"))
	addWorker("queue", exists(folder, "app/Jobs"), "php", "artisan", "queue:work", "--max-time=3600")
	addWorker("scheduler", hasTasks, "php", "artisan", "schedule:work")
	return f
}

// findPath returns the URL path in the group of the first pattern that matches, or "".
func findPath(code string, patterns ...*lazyregexp.Regexp) string {
	for _, pattern := range patterns {
		if m := pattern.FindStringSubmatch(code); m != nil && m[1] != "null" {
			return "/" + m[1]
		}
	}
	return ""
}

// readCode returns the text of the files that match some patterns, without quotes and comment lines.
func readCode(folder fs.FS, patterns ...string) string {
	var b strings.Builder
	for _, pattern := range patterns {
		names, _ := fs.Glob(folder, pattern)
		for _, name := range names {
			data, _ := fs.ReadFile(folder, name) // a file that cannot be read identifies nothing
			b.WriteString(quotes.Replace(commentLine.ReplaceAllString(string(data), "")) + "\n")
		}
	}
	return b.String()
}

func contains(folder fs.FS, name, text string) bool {
	return strings.Contains(readCode(folder, name), text)
}

func exists(folder fs.FS, name string) bool {
	_, err := fs.Stat(folder, name)
	return err == nil
}

// dependsOn reports whether package.json lists a package.
func dependsOn(folder fs.FS, name string) bool {
	var manifest struct {
		Dependencies    map[string]string `json:"dependencies"`
		DevDependencies map[string]string `json:"devDependencies"`
	}
	data, _ := fs.ReadFile(folder, "package.json")
	_ = json.Unmarshal([]byte(strings.TrimPrefix(string(data), "\ufeff")), &manifest) // as in readCode
	return manifest.Dependencies[name] != "" || manifest.DevDependencies[name] != ""
}
