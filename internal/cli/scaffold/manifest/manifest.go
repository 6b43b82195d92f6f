// Package manifest reads the files with which other tools deploy an application. It runs nothing, and reads neither the environment nor
// env files. Its results and errors leave out the values of secrets, and its notes name each setting that was not converted.
package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/doproxy/doproxy/internal/config"
)

// Manifest is what another tool's file says about an application.
type Manifest struct {
	Files []string // those that were read
	Build Build

	Main Process
	// IsWorker means that the application gets no requests.
	IsWorker bool
	Port     uint16
	// Mappings replace Port if a Compose service has several ports. The caller chooses one, and calls TakeMapping.
	Mappings []PortMapping
	// DefaultPort applies if no other file has a port.
	DefaultPort uint16
	Health      HealthCheck
	Domains     []string
	UsesHTTP2   bool
	// TimeoutSeconds is how long a response may take, or zero.
	TimeoutSeconds int

	Env     map[string]string
	Secrets []string // names only
	Release Command
	// ReleaseTimeout is a duration, or empty.
	ReleaseTimeout string
	Workers        []Process
	Jobs           []Job

	Volumes []string // paths in the container
	Notes   Notes
	// IsPrivate says that the other tool does not publish the main process, or may restrict access to it.
	IsPrivate bool
	// Warnings are about what was converted, but may do harm in production.
	Warnings []string

	// hosts are the names by which the other tool's containers reach each other.
	hosts []string
	// service is the path of the main service in a Compose file.
	service string
}

// Build says how the image is built. Paths are relative to the application's folder, and empty for Docker's defaults.
type Build struct{ Context, Dockerfile, Target string }

// Process is a program that keeps running.
type Process struct {
	Name       string
	Command    Command
	Count      int // zero if the file does not say
	StopSignal string
	// HealthCommand is a worker's own check. It is never passed to an entrypoint.
	HealthCommand Command
}

// Job is a command with a schedule.
type Job struct {
	Name, Cron, TimeZone, Timeout string
	Command                       Command
}

type usualFile struct {
	name   string
	format config.ForeignFormat // empty if the name does not tell
}

// usualFiles are in order of preference. A Compose file is last, because it often describes only development.
var usualFiles = []usualFile{
	{"fly.toml", config.Fly},
	{".do/app.yaml", config.AppPlatform},
	{".do/app.yml", config.AppPlatform},
	{"app.yaml", ""},
	{"config/deploy.yml", config.Kamal},
	{"deploy.yml", ""},
	{"Procfile", config.Procfile},
	{"compose.yaml", config.Compose},
	{"compose.yml", config.Compose},
	{"docker-compose.yaml", config.Compose},
	{"docker-compose.yml", config.Compose},
}

// variants match the files that may replace or extend a usual one.
var variants = []string{"fly.*.toml", "config/deploy.*.yml", "compose?*.y*ml", "docker-compose?*.y*ml"}

// unsupportedFiles are the other formats of the supported platforms.
var unsupportedFiles = []string{"heroku.yml", "fly.yaml", "fly.yml", "fly.json"}

const fixUnsupported = "not read: init does not support this format, so copy its settings to the pool file"

var readers = map[config.ForeignFormat]func(*reader, string) error{
	config.AppPlatform: (*reader).readAppPlatform,
	config.Compose:     (*reader).readCompose,
	config.Fly:         (*reader).readFly,
	config.Kamal:       (*reader).readKamal,
	config.Procfile:    (*reader).readProcfile,
}

// Find reads the first usable file of a folder, and notes the others. Without one, the manifest has only notes.
func Find(folder fs.FS) (m Manifest, warnings []string) {
	const fix = "not read, because init takes one file: choose it with --from"
	for _, file := range usualFiles {
		data, err := fs.ReadFile(folder, file.name)
		isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
		if isMissing || formatOf(file.name, data) == "" {
			continue
		}
		if len(m.Files) > 0 {
			m.Notes.Add(fix, file.name)
		} else if m, err = Read(folder, file.name); err != nil {
			warnings = append(warnings, err.Error()+"; nothing was taken from it")
		}
	}
	for _, pattern := range variants {
		names, _ := fs.Glob(folder, pattern) // the patterns are valid
		m.Notes.Add(fix, names...)
	}
	for _, name := range unsupportedFiles {
		if _, err := fs.Stat(folder, name); err == nil {
			m.Notes.Add(fixUnsupported, name)
		}
	}
	return m, warnings
}

// Read reads one file of the application's folder.
func Read(folder fs.FS, name string) (Manifest, error) {
	data, err := fs.ReadFile(folder, name)
	if err != nil {
		return Manifest{}, fmt.Errorf("%s cannot be read: %w", name, err)
	}
	if slices.Contains(unsupportedFiles, path.Base(name)) {
		return Manifest{}, fmt.Errorf("%s is %s", name, fixUnsupported)
	}
	read := readers[formatOf(name, data)]
	if read == nil {
		return Manifest{}, fmt.Errorf("%s is not a Procfile, or a file of Fly.io, App Platform, Docker Compose or Kamal", name)
	}

	r := reader{Manifest: Manifest{Files: []string{name}}, folder: folder, variables: variables{}}
	if err := read(&r, textOf(data)); err != nil {
		return Manifest{}, fmt.Errorf("%s %w", name, err)
	}
	r.sortVariables()
	r.dropUnusableCommands()
	return r.Manifest, nil
}

func textOf(data []byte) string {
	return strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n").Replace(string(data))
}

func formatOf(name string, data []byte) config.ForeignFormat {
	if strings.HasPrefix(path.Base(name), "Procfile") {
		return config.Procfile
	}
	byContent := config.DetectForeignFormat(data)
	if i := slices.IndexFunc(usualFiles, func(f usualFile) bool { return f.name == name }); i >= 0 {
		return cmp.Or(usualFiles[i].format, byContent)
	}
	if isKamalDestination(name) {
		return cmp.Or(byContent, config.Kamal)
	}
	return byContent
}

// reader builds a manifest.
type reader struct {
	Manifest
	folder    fs.FS
	variables variables // of the main process
	// secretValues are those that the file has in plain text. It may repeat them anywhere.
	secretValues []string
}

// addDomain takes a name from a key, if it can get a certificate.
func (r *reader) addDomain(key, domain string) {
	if CheckDomain(domain) != "" {
		r.Notes.Add("not one public domain name: set backend.hosts, and see `doproxy help docs/https.md` for wildcards", key)
	} else if !slices.Contains(r.Domains, domain) {
		r.Domains = append(r.Domains, domain)
	}
}

// promoteWorker makes the first worker the main process of an application that gets no requests.
func (r *reader) promoteWorker() {
	r.IsWorker = true
	if len(r.Workers) > 0 {
		r.Main = r.Workers[0]
		r.Workers = r.Workers[1:]
	}
}

// ServeRequests gives an application without a web process one that runs the image's command. Its workers stay workers.
func (m *Manifest) ServeRequests() {
	hasOwnCommand := !m.Main.Command.IsEmpty() && !webName.MatchString(m.Main.Name)
	if m.IsWorker && hasOwnCommand {
		m.Workers = slices.Insert(m.Workers, 0, m.Main)
		m.Main = Process{}
	}
	m.IsWorker = false
	m.dropWebCheck()
}
