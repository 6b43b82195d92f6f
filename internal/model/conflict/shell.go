package conflict

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

var (
	assignment = lazyregexp.New(`^\s*[A-Za-z_]\w*=`)
	// variableArgument matches an option, an address or a path with a variable. It does not match code, as in `php -r`, or a password hash.
	variableArgument = lazyregexp.New(`^[\w@%+=:,./\[\]-]*\$([A-Z_][A-Z0-9_]+\b|\{[A-Z_][^}]*\})[\w@%+=:,./${}-]*$`)
	// springProperty matches a placeholder that Spring resolves itself.
	springProperty = lazyregexp.New(`^(--|-D)\w+\.[\w.-]+=.*\$\{`)
	operator       = lazyregexp.New(`^(&&|\|\||[12&]?>>?(&[12]|/\S+)?|[|;&<])$`)
	scriptOption   = lazyregexp.New(`^-[a-z]*c[a-z]*$`)

	// shells run the script that follows a scriptOption.
	shells = []string{"sh", "ash", "bash", "dash", "ksh", "zsh", "su", "runuser", "flock"}
	// expanders give their own meaning to variables or operators in their arguments. launcher is that of Cloud Native Buildpacks.
	expanders = []string{"envsubst", "find", "launcher", "herokuish"}
)

// NeedsShell reports whether splitting a command line into words may change its meaning.
func NeedsShell(line string) bool {
	return strings.ContainsAny(strings.TrimSpace(line), "$`&|;<>()*?~#\n") || assignment.MatchString(line)
}

// findShellSyntax returns a conflict for each of a container's commands that is written for a shell, and gets none.
func findShellSyntax(pool string, c *inventory.Container) (all []Conflict) {
	const unlessShell = ", unless the image's entrypoint is a shell"
	check := func(key string, entrypoint, command []string) {
		if word, problem := describeShellSyntax(entrypoint, command); problem != "" {
			if len(entrypoint) == 0 {
				problem += unlessShell
			}
			all = append(all, Conflict{Pool: pool, Field: "template.container." + key, Value: strconv.Quote(word), Message: problem})
		}
	}
	check("entrypoint", nil, c.Entrypoint)
	check("command", c.Entrypoint, c.Command)
	check("release_command", c.Entrypoint, c.ReleaseCommand)
	if word, problem := describeHealthCommand(c.HealthCommand); problem != "" {
		all = append(all, Conflict{Pool: pool, Field: "template.container.health_command", Value: strconv.Quote(word), Message: problem})
	}
	for i, job := range c.Jobs {
		check(fmt.Sprintf("jobs[%d].command", i), c.Entrypoint, job.Command)
	}
	return all
}

// describeHealthCommand is describeShellSyntax for a command that does not pass through the entrypoint, and may be copied from Compose.
func describeHealthCommand(command []string) (word, problem string) {
	switch word = cmp.Or(command...); word {
	case "CMD":
		return word, "is Docker's syntax, and no program: remove it"
	case "CMD-SHELL":
		return word, "is Docker's syntax, and no program: replace it with sh, -c"
	}
	return describeShellSyntax(nil, command)
}

// describeShellSyntax returns the first word of a command that only a shell would understand, and what to do. Both may be empty.
func describeShellSyntax(entrypoint, command []string) (word, problem string) {
	const literal = "is passed on as it is written, because no shell reads the list: "
	const useShell = `[sh, -c, "…"], with exec before the last program`
	if len(command) == 0 || isInterpreted(slices.Concat(entrypoint, command)) {
		return "", ""
	}

	word = firstShellWord(command)
	isWholeLine := len(command) == 1 && len(strings.Fields(command[0])) > 1
	switch {
	case len(entrypoint) > 0 && word == "":
		return "", ""
	case len(entrypoint) > 0:
		return word, literal + "write the final arguments, or make entrypoint and this list together read " + useShell
	case isWholeLine:
		return command[0], "is one argument, and no shell splits it: list the arguments one by one, or write " + useShell
	case assignment.MatchString(command[0]):
		return assignment.FindString(command[0]) + "…", literal + "move the variable to env, or write " + useShell
	case word != "":
		return word, literal + "write " + useShell
	}
	return "", ""
}

// isInterpreted reports whether a command line includes a program that understands shell syntax. It may follow a wrapper such as tini.
func isInterpreted(words []string) bool {
	for i, word := range words {
		program := path.Base(word)
		runsScript := slices.Contains(shells, program) && slices.ContainsFunc(words[i+1:], scriptOption.MatchString)
		if runsScript || slices.Contains(expanders, program) {
			return true
		}
	}
	return false
}

// firstShellWord returns the first variable or operator of a command, or "".
func firstShellWord(command []string) string {
	for i, word := range command {
		if variableArgument.MatchString(word) && !springProperty.MatchString(word) {
			return word
		}
		if operator.MatchString(word) && !isDelimiter(command[:i], word, command[i+1:]) {
			return word
		}
	}
	return ""
}

// isDelimiter reports whether an operator is more likely a value, as in [import, --separator, ";"].
func isDelimiter(before []string, word string, after []string) bool {
	if word != ";" && word != "|" {
		return false
	}
	if len(before) == 0 || len(after) == 0 {
		return true
	}
	return strings.HasPrefix(before[len(before)-1], "-")
}
