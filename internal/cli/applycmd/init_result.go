package applycmd

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/scaffold"
	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
)

// initResult is what init prints as JSON.
type initResult struct {
	File         string         `json:"file"`
	Schema       string         `json:"schema"`
	Framework    string         `json:"framework"`
	Port         uint16         `json:"port"`
	Read         []string       `json:"read,omitempty"`
	Secrets      []string       `json:"secrets,omitempty"`
	NotConverted manifest.Notes `json:"not_converted,omitempty"`
	// Ignored has the names that were added to each ignore file.
	Ignored map[string][]string `json:"ignored,omitempty"`
}

func newInitResult(app *scaffold.App, file, schema string, ignored map[string][]string) initResult {
	return initResult{file, schema, app.Framework.Name, app.Port, app.Source.Files, app.Source.Secrets, app.Source.Notes, ignored}
}

// initText says what was written, and what to do next.
func initText(app *scaffold.App, file string, ignored map[string][]string) string {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(output.Sanitize(fmt.Sprintf(format, args...)) + "\n") }

	region := ""
	if app.Region != "" {
		region = " in " + app.Region
	}
	line("Wrote %s: pool %s runs %s%s.", file, app.Name, app.Image, region)
	for _, fact := range initFacts(app) {
		line("  %s.", fact)
	}
	for ignoreFile, names := range lists.ByKey(ignored) {
		line("Added %s to %s.", strings.Join(names, " and "), ignoreFile)
	}
	if len(app.Source.Notes) > 0 {
		b.WriteString("\nNot converted:\n")
	}
	for _, note := range app.Source.Notes {
		line("  %s", note.Names())
		line("    %s", note.Fix)
	}

	b.WriteString("\n")
	if secrets := app.Source.Secrets; len(secrets) > 0 {
		line("Write these secrets to %s as NAME=value lines, and do not commit it:", filepath.Join(filepath.Dir(file), scaffold.SecretsFile))
		line("  %s", strings.Join(secrets, ", "))
	}
	line("Create a cluster for it:")
	line("  doproxy launch %s", manifest.Quote(file))
	line("Or apply it to a cluster that you have:")
	line("  doproxy apply -f %s", manifest.Quote(file))
	if len(app.Hosts) > 0 {
		line("Then point %s at the cluster's IP address.", strings.Join(app.Hosts, ", "))
	}
	return b.String()
}

// initFacts says where the file's settings are from.
func initFacts(app *scaffold.App) (facts []string) {
	source, framework := &app.Source, &app.Framework
	if len(source.Files) > 0 {
		facts = append(facts, "It is converted from "+strings.Join(source.Files, " and "))
	} else if framework.Name != "" {
		facts = append(facts, "It has the usual settings of "+framework.Name)
	}
	if source.IsWorker {
		facts = append(facts, "It is a worker and gets no requests, because no web process was found")
	}
	if app.PortSource != "" {
		facts = append(facts, fmt.Sprintf("The port is %d, %s", app.Port, app.PortSource))
	}
	if app.UsesSocketIO {
		facts = append(facts, "It has sticky sessions for socket.io, which also needs an adapter to broadcast across droplets")
	}
	if !source.Release.IsEmpty() {
		facts = append(facts, "Each release first runs `"+source.Release.Line()+"`")
	}
	for _, worker := range app.Workers {
		facts = append(facts, fmt.Sprintf("Pool %s is a worker, with %s", worker.Name, prose.Count(worker.Min, "droplet")))
	}
	if framework.Secret != "" && len(source.Secrets) == 0 {
		facts = append(facts, fmt.Sprintf("%s needs secrets such as %s: set secrets_file in the file", framework.Name, framework.Secret))
	}
	return append(facts, initGaps(app)...)
}

// initGaps names the usual settings that no file had.
func initGaps(app *scaffold.App) (gaps []string) {
	lacksPort := app.Port == 0 && len(app.PortChoices) == 0 // a warning names the choices
	if !app.Source.IsWorker && lacksPort {
		gaps = append(gaps, "No port was found: set port in the file, unless the image exposes it")
	}
	if !app.Source.IsWorker && app.HealthPath == "" {
		gaps = append(gaps, "No health path was found: set health_path, unless / responds with 200 to 399")
	}
	// A framework's migration is in the file or in a note.
	if len(app.Main.ReleaseCommand) == 0 && app.Framework.ReleaseCommand == nil {
		gaps = append(gaps, "No migration was found: set release_command if the application needs one")
	}
	return gaps
}
