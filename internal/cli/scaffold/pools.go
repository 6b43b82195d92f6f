package scaffold

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/cli/scaffold/manifest"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// Pool is what one pool of the file runs.
type Pool struct {
	Name, From, Region, StopSignal      string
	Min                                 int
	Entrypoint, Command, ReleaseCommand []string
	HealthCommand                       []string
	Jobs                                []Job
}

// Job is a scheduled job, with the arguments for its pool's entrypoint.
type Job struct {
	manifest.Job
	Args []string
}

var exampleWorker = manifest.Process{Name: "worker", Command: manifest.Command{Args: []string{"bin/jobs"}, IsWhole: true}}

// planPools sets the pools. A framework adds no commands to an application whose own file says what runs.
func (a *App) planPools(image *image) {
	release := a.Source.Release
	workers := a.Source.Workers
	var examples []manifest.Process
	if len(a.Source.Files) == 0 {
		release = manifest.Command{Args: a.Framework.ReleaseCommand, IsWhole: true}
		workers = a.Framework.Workers
		examples = a.Framework.OptionalWorkers
	} else if len(workers) == 0 {
		examples = slices.Concat(a.Framework.Workers, a.Framework.OptionalWorkers)
	}
	if len(workers)+len(examples) == 0 {
		examples = []manifest.Process{exampleWorker}
	}
	a.noteAssumptions(image, release, workers)
	a.noteCommands(image)

	a.Main = a.planPool(image, a.Source.Main, release, a.Source.Jobs)
	if !a.Source.IsWorker {
		a.Main.Min = max(a.Main.Min, 2)
	}
	taken := names{a.Name: true}
	planWorker := func(p manifest.Process) Pool {
		pool := a.planPool(image, p, manifest.Command{}, nil)
		pool.From = a.Name
		if a.Name != "web" { // the cluster may have several applications
			p.Name = a.Name + "-" + p.Name
		}
		pool.Name = taken.claim(p.Name)
		return pool
	}
	a.Workers = lists.Map(workers, planWorker)
	a.ExampleWorkers = lists.Map(examples, planWorker)
}

// noteAssumptions says what the commands rely on that no file confirms.
func (a *App) noteAssumptions(image *image, release manifest.Command, workers []manifest.Process) {
	if release.IsEmpty() && a.Framework.ReleaseCommand != nil {
		a.Source.Notes.Add("unless the application migrates when it starts, set release_command to run `"+
			strings.Join(a.Framework.ReleaseCommand, " ")+"`", "migrations")
	}

	isWhole := func(p manifest.Process) bool {
		return p.Command.IsWhole && p.Command.Entrypoint == nil && !p.Command.IsEmpty()
	}
	if !slices.ContainsFunc(append([]manifest.Process{a.Source.Main, {Command: release}}, workers...), isWhole) {
		return
	}
	if image.kindOf(image.entrypoint) == likelyWrapper {
		a.warnf(`commands are passed to the ENTRYPOINT of the %s: if it does not run its arguments, set entrypoint: [""] and command`, image.file)
	}
	if image.file == "" && len(a.Source.Files) > 0 {
		a.Source.Notes.Add("unknown without a Dockerfile: for an image from buildpacks, set entrypoint: [launcher] beside each command",
			"the image's entrypoint")
	}
}

// noteCommands notes the converted commands that may not work on a droplet.
func (a *App) noteCommands(image *image) {
	source := &a.Source
	noteLine := func(what string, c manifest.Command, line string) {
		source.NoteHostsIn(what, line)
		if c.MayNeedBash() {
			source.Notes.Add("may need Bash, because not every sh has `wait -n` and pipefail: change sh to bash if the image has it", what)
		}
	}
	note := func(what string, c manifest.Command) { noteLine(what, c, image.commandLine(c)) }
	noteCheck := func(p manifest.Process) { noteLine(p.HealthCheckName(), p.HealthCommand, p.HealthCommand.Line()) }

	note("the command of "+cmp.Or(source.Main.Name, a.Name), source.Main.Command)
	noteCheck(source.Main)
	if !source.Release.IsEmpty() {
		note("the release command", source.Release)
	}
	for _, worker := range source.Workers {
		note("process "+worker.Name, worker.Command)
		noteCheck(worker)
	}
	for _, job := range source.Jobs {
		note("job "+job.Name, job.Command)
	}
}

// planPool fits a pool's commands to the one entrypoint that they share. It removes an entrypoint that cannot run them all.
func (a *App) planPool(image *image, p manifest.Process, release manifest.Command, jobs []manifest.Job) Pool {
	pool := Pool{Region: a.Region, Min: max(p.Count, 1), StopSignal: a.chooseStopSignal(image, p), Entrypoint: p.Command.Entrypoint}
	entrypoint := image.entrypoint
	if pool.Entrypoint != nil {
		entrypoint = pool.Entrypoint
	}

	commands := append(lists.Map(jobs, func(j manifest.Job) manifest.Command { return j.Command }), p.Command, release)
	hasMisfit := slices.ContainsFunc(commands, func(c manifest.Command) bool {
		_, fits := image.argumentsFor(entrypoint, c)
		return !fits
	})
	if hasMisfit {
		entrypoint = []string{}
		pool.Entrypoint = entrypoint
		if p.Command.IsEmpty() { // setting an entrypoint discards the image's command
			p.Command = image.defaultCommand()
		}
	}
	if pool.Entrypoint != nil && len(pool.Entrypoint) == 0 {
		pool.Entrypoint = []string{""}
	}

	pool.Command = a.fitCommand(image, entrypoint, p.Command)
	pool.HealthCommand = p.HealthCommand.Exec()
	pool.ReleaseCommand = a.fitCommand(image, entrypoint, release)
	taken := names{}
	for _, job := range jobs {
		job.Name = taken.claim(job.Name)
		pool.Jobs = append(pool.Jobs, Job{job, a.fitCommand(image, entrypoint, job.Command)})
	}
	return pool
}

// fitCommand returns the arguments for an entrypoint, unless they would copy a secret from the Dockerfile.
func (a *App) fitCommand(image *image, entrypoint []string, c manifest.Command) []string {
	args, _ := image.argumentsFor(entrypoint, c)
	if (manifest.Command{Args: args}).HasSecret() {
		a.warnf("a command is missing, because ENTRYPOINT or CMD seems to have a secret in it: move that to a variable, and run init again")
		return nil
	}
	return args
}

// names are the names of pools or jobs that are taken.
type names map[string]bool

var notInName = lazyregexp.New(`[^a-z0-9]+`)

// claim takes a valid, unused name that resembles another tool's.
func (taken names) claim(original string) string {
	const maxLength = 36 // leaves room for a number
	base := notInName.ReplaceAllString(strings.ToLower(original), "-")
	base = cmp.Or(strings.Trim(base[:min(len(base), maxLength)], "-"), "worker")

	name := base
	for n := 2; taken[name]; n++ {
		name = fmt.Sprintf("%s-%d", base, n)
	}
	taken[name] = true
	return name
}
