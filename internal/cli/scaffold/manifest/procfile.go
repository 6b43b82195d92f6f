package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

var processLine = lazyregexp.New(`^([\w-]+)\s*:\s*(\S.*)$`)

// readProcfile reads Heroku's Procfile, and the app.json beside it. See https://devcenter.heroku.com/articles/procfile.
func (r *reader) readProcfile(text string) error {
	r.Build.Context = path.Dir(r.Files[0])
	app := r.readAppJSON()
	hasProcess := false
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if m := processLine.FindStringSubmatch(line); m != nil {
			hasProcess = true
			r.addProcessType(m[1], parseWhole(m[2]), app.at("formation", m[1], "quantity"))
		} else if line != "" && !strings.HasPrefix(line, "#") {
			r.Notes.Add("not of the form NAME: COMMAND", fmt.Sprintf("line %d", i+1))
		}
	}
	r.noteUnused(app, fixOther)
	r.Notes.Add("Heroku keeps them outside these files: see `heroku config` and `heroku domains`", "config vars", "domains")

	_, err := fs.Stat(r.folder, path.Join(r.Build.Context, "config.ru"))
	hasDefaultWeb := err == nil // from the Ruby buildpack
	switch {
	case r.Main.Name != "":
		if r.obstacle(r.Main.Command) == "" {
			r.DefaultPort = 8080 // any will do, because a web process listens on PORT
		}
	case !hasProcess:
		return errors.New("has no processes")
	case len(r.Workers) > 0 && !hasDefaultWeb:
		r.promoteWorker()
	}
	return nil
}

func (r *reader) addProcessType(name string, c Command, quantity *node) {
	p := Process{Name: name, Command: c, Count: quantity.takeCount()}
	switch {
	case name == "web":
		r.Main = p
	case name == "release":
		r.Release = c
	case oneOffName.MatchString(name), migrationName.MatchString(name), quantity.peek() == "0":
		r.Notes.Add(fixOneOff, "process "+name)
	case r.obstacle(c) != "":
		r.Notes.Add(r.obstacle(c), "process "+name)
	case p.Count == 0 && !seemsWorker(p):
		r.Notes.Add(fixDoubtful, "process "+name)
	default:
		r.Workers = append(r.Workers, p)
	}
}

// readAppJSON takes the variables and add-ons of app.json, and returns that file or nil.
func (r *reader) readAppJSON() *node {
	name := path.Join(r.Build.Context, "app.json")
	data, err := fs.ReadFile(r.folder, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	app, err := parseYAML(string(data))
	if err != nil {
		r.Notes.Add("cannot be read as JSON: copy its variables to env or secrets_file", name)
		return nil
	}
	r.Files = append(r.Files, name)
	app.ignoreKeys("name", "description", "keywords", "website", "repository", "logo", "success_url")

	for _, entry := range app.at("env").members() {
		v := variableOf(cmp.Or(entry.at("value"), entry))
		v.isSecret = entry.at("generator") != nil
		r.define(r.variables, entry, entry.key, v)
	}
	for _, addon := range app.at("addons").list() {
		service, _, _ := strings.Cut(cmp.Or(addon.at("plan"), addon).take(), ":")
		fix := fixForService(service)
		if service == "scheduler" {
			fix = fixForKey("cron")
		}
		r.Notes.Add(fix, "add-on "+service)
	}
	return app
}
