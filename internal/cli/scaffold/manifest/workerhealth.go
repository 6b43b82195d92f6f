package manifest

import (
	"cmp"
	"slices"
	"strings"
)

const (
	fixWorkerHealth = "set health_command in the worker's container if it needs a check; see `doproxy help workers`"
	fixSharedHealth = "the web process has the same check, so it was left out: set health_command if the worker can pass it"
	fixHealthTiming = "health_command runs every 30 seconds and may fail twice in a row: set policy.boot_deadline if the worker starts slowly"
)

// Exec returns the arguments that run the command without an entrypoint. Unlike After, it leaves a script as it is.
func (c Command) Exec() []string {
	if c.Script != "" {
		return []string{"sh", "-c", c.Script}
	}
	return c.Args
}

// isSameCheck reports whether two health commands exist, and run the same.
func isSameCheck(a, b Command) bool {
	return !a.IsEmpty() && strings.Join(strings.Fields(a.Line()), " ") == strings.Join(strings.Fields(b.Line()), " ")
}

// HealthCheckName is what notes call the process's health command.
func (p Process) HealthCheckName() string { return "the health check of " + p.Name }

// composeCheck returns the command of a service's healthcheck. It is empty unless its test is a valid one.
func composeCheck(service *node) Command {
	test := service.at("healthcheck", "test")
	words := test.list()
	switch {
	case len(words) == 0:
		return Command{}
	case test.kind == scalar:
		return Command{Script: test.value}
	case len(words) == 2 && words[0].value == "CMD-SHELL":
		return Command{Script: words[1].value}
	case len(words) >= 2 && words[0].value == "CMD" && words[1].value != "":
		return parseList(words[1:])
	}
	return Command{}
}

// takeComposeCheck returns a worker's own health command, and notes what it leaves out.
func (r *reader) takeComposeCheck(worker, main *node) Command {
	check := worker.at("healthcheck")
	if check.isEmpty() {
		return Command{}
	}
	words := check.at("test").list()
	if check.at("disable").peek() == "true" || cmp.Or(words...).peek() == "NONE" {
		check.ignore()
		return Command{}
	}

	command := composeCheck(worker)
	mayBeDisabled := check.at("disable") != nil && check.at("disable").isComputed
	if command.IsEmpty() || mayBeDisabled {
		r.reject(check, fixWorkerHealth)
		return Command{}
	}
	if isSameCheck(command, composeCheck(main)) {
		r.reject(check, fixSharedHealth)
		return Command{}
	}

	r.noteFilledIn(words)
	check.ignoreKeys("test", "disable")
	r.rejectUnused(check.members(), fixHealthTiming)
	return command
}

// kamalCheck returns the setting with a role's health command, or nil. Kamal passes Docker's option last, so it overrides Kamal 1's key.
func kamalCheck(role *node) *node {
	return cmp.Or(role.at("options", "health-cmd"), role.at("healthcheck", "cmd"))
}

// takeKamalCheck returns a worker's own health command, and notes what it leaves out. webChecks may have nil entries.
func (r *reader) takeKamalCheck(role *node, webChecks ...*node) Command {
	setting := kamalCheck(role)
	command := Command{Script: setting.peek()} // Docker runs it with a shell
	if command.IsEmpty() {
		r.rejectWorkerChecks(role)
		return Command{}
	}

	isShared := slices.ContainsFunc(webChecks, func(web *node) bool { return isSameCheck(command, Command{Script: web.peek()}) })
	if isShared {
		r.reject(setting, fixSharedHealth)
		command = Command{}
	}
	setting.ignore()

	isOtherOption := func(option *node) bool { return !strings.HasPrefix(option.key, "health-") }
	timing := slices.DeleteFunc(slices.Clone(role.at("options").members()), isOtherOption)
	if check := role.at("healthcheck"); setting == check.at("cmd") {
		timing = append(timing, check.members()...)
	} else {
		r.rejectWorkerChecks(role)
	}
	r.rejectUnused(timing, fixHealthTiming)
	return command
}

// rejectWorkerChecks notes those keys of a worker that would otherwise get the advice for a web process.
func (r *reader) rejectWorkerChecks(worker *node) {
	isOtherKey := func(n *node) bool { return fixForKey(n.key) != fixHealth }
	r.rejectUnused(slices.DeleteFunc(slices.Clone(worker.members()), isOtherKey), fixWorkerHealth)
}

// rejectUnused notes those of some settings that no reader took.
func (r *reader) rejectUnused(settings []*node, fix string) {
	for _, setting := range settings {
		if !setting.isUsed && !setting.isEmpty() {
			r.reject(setting, fix)
		}
	}
}

// dropWebCheck removes the health command of a main process that turns out to get requests, and the workers' copies of it.
func (m *Manifest) dropWebCheck() {
	if m.Main.HealthCommand.IsEmpty() {
		return
	}
	m.Notes.Add(fixHealth, m.Main.HealthCheckName())
	for i, worker := range m.Workers {
		if isSameCheck(worker.HealthCommand, m.Main.HealthCommand) {
			m.Notes.Add(fixSharedHealth, worker.HealthCheckName())
			m.Workers[i].HealthCommand = Command{}
		}
	}
	m.Main.HealthCommand = Command{}
}

// RewordForWorker changes the advice about health checks to that for an application without a web process.
func (all *Notes) RewordForWorker() {
	var reworded Notes
	for _, note := range *all {
		if note.Fix == fixHealth {
			note.Fix = fixWorkerHealth
		}
		reworded.Add(note.Fix, note.Settings...)
	}
	*all = reworded
}
