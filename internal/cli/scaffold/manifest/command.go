package manifest

import (
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
)

// Command is what a container runs. It has Args or a Script, or neither for the image's command.
type Command struct {
	Args []string
	// Script is a line that needs a shell.
	Script string
	// Entrypoint replaces the image's unless it is nil. It is empty for none.
	Entrypoint []string
	// IsWhole means that the command names its program, and was written without regard to an entrypoint.
	IsWhole bool
}

// IsEmpty reports whether the command leaves everything to the image.
func (c Command) IsEmpty() bool { return c.Line() == "" }

// Line returns the command as a text to search in.
func (c Command) Line() string {
	return strings.TrimSpace(strings.Join(slices.Concat(c.Entrypoint, c.Args), " ") + " " + c.Script)
}

// HasSecret reports whether the command seems to have a secret in it.
func (c Command) HasSecret() bool { return hasSecret(c.Line()) }

// MayNeedBash reports whether the command's script has an option that BusyBox's sh accepts, and some versions of Debian's reject.
func (c Command) MayNeedBash() bool {
	file, err := parseScript(c.Script)
	if err != nil {
		return false
	}

	found := false
	syntax.Walk(file, func(n syntax.Node) bool {
		if call, isCall := n.(*syntax.CallExpr); isCall && bashOption.MatchString(strings.Join(lists.Map(call.Args, (*syntax.Word).Lit), " ")) {
			found = true
		}
		return !found
	})
	return found
}

// After returns the arguments that run the command after some words, such as those of an entrypoint.
func (c Command) After(words []string) []string {
	if c.Script == "" {
		return slices.Concat(words, c.Args)
	}
	return []string{"sh", "-c", withExec(strings.Join(append(lists.Map(words, Quote), c.Script), " "))}
}

var (
	plainWord      = lazyregexp.New(`^[\w@%+=:,./-]+$`)
	startsShell    = lazyregexp.New(`^(\S*/)?(ba|da|a)?sh\s+(-\w+\s+)*-\w*c\s+["']`)
	bashCommand    = lazyregexp.New(`(^|[;&|(\n]|\b(if|then|while|until|do))\s*(source|\[\[)\s`)
	bashOption     = lazyregexp.New(`^wait -n\b|^set .*\bpipefail\b`)
	escape         = lazyregexp.New(`\\(.)`)
	escapeInQuotes = lazyregexp.New("\\\\([$`\"\\\\])")
)

// Quote returns a text as one word for a shell.
func Quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// parseWhole parses a line that a platform gives to a shell.
func parseWhole(line string) Command {
	if conflict.NeedsShell(line) {
		return Command{Script: strings.TrimSpace(line), IsWhole: true}
	}
	c := parseArguments(line)
	c.IsWhole = true
	return c
}

// parseArguments parses a line that a platform splits into the arguments of an entrypoint. Line breaks only separate words.
func parseArguments(line string) Command {
	line = strings.TrimSpace(line)
	var written, args []string
	for word, err := range syntax.NewParser().WordsSeq(strings.NewReader(line)) {
		if err != nil { // it has an operator
			return Command{Script: line}
		}
		written = append(written, line[word.Pos().Offset():word.End().Offset()])
		args = append(args, unquote(line, word))
	}

	if script := strings.Join(written, " "); conflict.NeedsShell(script) && !startsShell.MatchString(script) {
		return Command{Script: script}
	}
	return Command{Args: args}
}

// unquote returns a word of a line without its quotes and escapes. It expands nothing.
func unquote(line string, word *syntax.Word) string {
	var b strings.Builder
	for _, part := range word.Parts {
		text := strings.ReplaceAll(line[part.Pos().Offset():part.End().Offset()], "\\\n", "")
		switch part := part.(type) {
		case *syntax.SglQuoted:
			b.WriteString(part.Value)
		case *syntax.DblQuoted:
			_, inner, _ := strings.Cut(strings.TrimSuffix(text, `"`), `"`)
			b.WriteString(escapeInQuotes.ReplaceAllString(inner, "$1"))
		default:
			b.WriteString(escape.ReplaceAllString(text, "$1"))
		}
	}
	return b.String()
}

func parseScript(script string) (*syntax.File, error) {
	return syntax.NewParser(syntax.Variant(syntax.LangPOSIX)).Parse(strings.NewReader(script), "")
}

// builtins are the usual last commands that exec cannot run.
var builtins = []string{"exec", "wait", "exit", "eval", "cd", "export", "command", "source", ".", ":"}

// withExec makes a script's last program replace the shell, which would not forward the stop signal to it.
func withExec(script string) string {
	file, err := parseScript(script)
	if err != nil || len(file.Stmts) == 0 {
		return script
	}
	last := file.Stmts[len(file.Stmts)-1]
	if chain, isChain := last.Cmd.(*syntax.BinaryCmd); isChain && chain.Op == syntax.AndStmt {
		last = chain.Y
	}

	call, isCall := last.Cmd.(*syntax.CallExpr)
	if !isCall || len(call.Args) == 0 {
		return script
	}
	if last.Negated || slices.Contains(builtins, call.Args[0].Lit()) {
		return script
	}
	at := call.Args[0].Pos().Offset()
	return script[:at] + "exec " + script[at:]
}

// takeCommand takes the arguments of an entrypoint, as a line or a list.
func (n *node) takeCommand() Command {
	if n == nil || n.isMapping() {
		return Command{}
	}
	n.ignore()
	if n.kind == scalar {
		return parseArguments(n.value)
	}
	return parseList(n.children)
}

// parseList returns a list of arguments, with a shell if the other tool would have filled in variables.
func parseList(words []*node) Command {
	line := strings.Join(lists.Map(words, func(word *node) string {
		if word.isComputed {
			return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`").Replace(word.value) + `"`
		}
		return Quote(word.value)
	}), " ")
	if slices.ContainsFunc(words, func(word *node) bool { return word.isComputed }) {
		return parseArguments(line)
	}
	return Command{Args: lists.Map(words, (*node).peek)}
}

// takeWithEntrypoint takes a command and the entrypoint to which it is passed.
func takeWithEntrypoint(entrypoint, command *node) Command {
	c := command.takeCommand()
	if entrypoint == nil || entrypoint.kind == null {
		return c
	}
	first := entrypoint.takeCommand()
	if first.Script != "" {
		words := slices.Concat([]string{first.Script}, lists.Map(c.Args, Quote), []string{c.Script})
		return Command{Entrypoint: []string{}, Script: strings.TrimSpace(strings.Join(words, " "))}
	}
	c.Entrypoint = []string{}
	if !first.IsEmpty() {
		c.Entrypoint = first.Args
	}
	return c
}

// obstacle says why a command cannot go into a pool file, or returns "".
func (r *reader) obstacle(c Command) string {
	_, err := parseScript(c.Script)
	switch line := c.Line(); {
	case c.HasSecret(), r.repeatsSecret(line):
		return "the command seems to have a secret in it: move that to a variable, and add the command to the pool file"
	case strings.Contains(line, erbResult), bindable.MatchString(line):
		return fixComputed
	case err != nil, bashCommand.MatchString(c.Script):
		return "the command cannot be parsed for sh: add it to the pool file, as [bash, -c, LINE] if it needs Bash"
	case strings.Contains(line, "heroku-php-"):
		return "only the PHP buildpack has that server, so the pool runs the image's command: build on an image such as php:apache"
	case strings.HasPrefix(line, "redis-server"):
		return fixDatabase
	}
	return ""
}

// dropUnusableCommands replaces the commands that have an obstacle with notes.
func (r *reader) dropUnusableCommands() {
	noteObstacle := func(what string, c Command) bool {
		fix := r.obstacle(c)
		if fix != "" {
			r.Notes.Add(fix, what)
		}
		return fix != ""
	}
	if noteObstacle("the command of "+r.Main.Name, r.Main.Command) {
		r.Main.Command = Command{}
	}
	if noteObstacle("the release command", r.Release) {
		r.Release = Command{}
	}
	r.Workers = slices.DeleteFunc(r.Workers, func(p Process) bool { return noteObstacle("process "+p.Name, p.Command) })
	dropUnusableCheck := func(p *Process) {
		if noteObstacle(p.HealthCheckName(), p.HealthCommand) {
			p.HealthCommand = Command{}
		}
	}
	dropUnusableCheck(&r.Main)
	for i := range r.Workers {
		dropUnusableCheck(&r.Workers[i])
	}
	r.Jobs = slices.DeleteFunc(r.Jobs, func(j Job) bool { return noteObstacle("job "+j.Name, j.Command) })
}

// setRelease takes the release command from a service or job.
func (r *reader) setRelease(from *node, c Command) {
	if !r.Release.IsEmpty() || c.IsEmpty() {
		r.reject(from, "a pool has one release_command: add this step to it")
		return
	}
	r.Release = c
}
