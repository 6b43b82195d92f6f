package scaffold

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// gunicornVariable has options that gunicorn adds to those of its command line.
const gunicornVariable = "GUNICORN_CMD_ARGS"

var (
	gunicornCall = lazyregexp.New(`(?:^|[\s/])gunicorn3?(\s.*|$)`)
	configOption = lazyregexp.New(`\s(?:-c[\s=]*|--config[\s=]+)(?:file:)?(\S+)`)

	// syncOption matches the options that keep sync workers, although they name the workers or have a variable as their value.
	syncOption = lazyregexp.New(`--threads[\s=]+1\b|(-k|--worker-class)[\s=]*sync\b|(-[btw]|--(bind|\S*timeout|workers|log-level))\s+\$`)
	// otherOption matches the remaining options that may select other workers. A Unix socket implies a proxy in the container.
	otherOption = lazyregexp.New("\\s(-k|--thr|--worker-cl|--paste|[$`])|unix:")
	// syncSetting and otherSetting do the same for a configuration file.
	syncSetting  = lazyregexp.New(`(?m)^(threads *= *1|worker_class *= *sync)\s*(#.*)?$`)
	otherSetting = lazyregexp.New(`\b(threads|worker_class)\b|import \*|unix:`)
)

// warnOfSyncWorkers warns if the main process is gunicorn with sync workers, unless the files leave that in doubt.
func (a *App) warnOfSyncWorkers(image *image) {
	inCommand, isGunicorn := image.gunicornOptions(a.Source.Main.Command)
	inVariable, isKnown := a.gunicornVariableOptions(image)
	if !isGunicorn || !isKnown {
		return
	}

	options := inCommand + " " + inVariable
	if otherOption.MatchString(syncOption.ReplaceAllString(options, "_")) {
		return
	}

	settings := readCode(image.code, "gunicorn.conf.py", "*/gunicorn.conf.py", "*/*/gunicorn.conf.py")
	if m := configOption.FindStringSubmatch(options); m != nil {
		settings = image.readScript(m[1])
		if settings == "" { // it is a module, or is not in the folder
			return
		}
	}
	if otherSetting.MatchString(syncSetting.ReplaceAllString(settings, "")) {
		return
	}

	a.warnf("gunicorn has sync workers, so a few slow uploads can block all requests and health checks: " +
		"add --threads 4 to its command, or see `doproxy help docs/http-options.md#body-limits`")
}

// gunicornOptions returns the options with which a command, or the end of its start script, runs gunicorn. ok is false if it runs
// another program, or may set gunicornVariable or start nginx first.
func (im *image) gunicornOptions(c manifest.Command) (options string, ok bool) {
	line := quotes.Replace(im.commandLine(c))
	var scripts string
	for name := range strings.FieldsSeq(line) {
		scripts += im.readScript(name)
	}
	if all := line + scripts; strings.Contains(all, gunicornVariable) || strings.Contains(all, "nginx") {
		return "", false
	}

	m := gunicornCall.FindStringSubmatch(lastProgram(line))
	if m == nil {
		scripts = strings.NewReplacer("\\\r\n", " ", "\\\n", " ").Replace(scripts)
		m = gunicornCall.FindStringSubmatch(lastProgram(strings.TrimSpace(scripts)))
	}
	if m == nil {
		return "", false
	}
	return m[1], true
}

// gunicornVariableOptions returns the value of gunicornVariable. It is unknown if it is a secret, or was not converted.
func (a *App) gunicornVariableOptions(image *image) (options string, isKnown bool) {
	if value, isSet := a.Env[gunicornVariable]; isSet {
		return quotes.Replace(value), true
	}
	isNoted := slices.ContainsFunc(a.Source.Notes, func(n manifest.Note) bool { return strings.Contains(n.Names(), gunicornVariable) })
	return image.env[gunicornVariable], !isNoted && !a.hasVariable(gunicornVariable)
}
