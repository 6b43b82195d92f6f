// Package envfile parses .env files. Unlike dotenv libraries, it expands no variables, which would corrupt passwords with a dollar
// sign, and its errors never quote the file.
package envfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

var (
	blank      = regexp.MustCompile(`^[ \t]*(?:#.*?)?[\r\n]`)
	assignment = regexp.MustCompile(`^[ \t]*(?:export[ \t]+)?([A-Za-z_]\w*)[ \t]*=`)
	quoted     = regexp.MustCompile(`^[ \t]*(?:'([^']*)'|"((?s:[^"\\]|\\.)*)")[ \t]*(?:#.*?)?[\r\n]`)
	unquoted   = regexp.MustCompile(`^(.*?)(?:[ \t]#.*?)?[\r\n]`)
	escapes    = strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t", `\"`, `"`, `\\`, `\`, `\$`, `$`)
	// expansion matches what a shell would replace, but not the $2b$10$ of a password hash.
	expansion = regexp.MustCompile("(?:^|[^\\\\])\\$[{(]|(?:^|[^\\\\0-9])\\$[A-Za-z_]|`.*`")
	// ordinary matches values that logs contain anyway: numbers and short words. Those under four characters are never masked.
	ordinary = regexp.MustCompile(`^(?:\d{4,5}|[A-Za-z][a-z]{3,9}|[A-Z]{4,10})$`)
)

// ErrEmpty is the error of a file without variables.
var ErrEmpty = errors.New("it has no variables: add NAME=value lines")

// Parse returns the variables of a file of NAME=value lines. Quoted values may span lines, and double quotes allow escapes such as \n.
// A comment starts with # after white space. One warning names the values that a shell would expand, unless they are in single quotes.
func Parse(data []byte) (values map[string]string, warnings []string, err error) {
	if !utf8.Valid(data) {
		return nil, nil, errors.New("it is not UTF-8 text: encode binary values with base64")
	}
	text := strings.ReplaceAll(strings.TrimPrefix(string(data), "\ufeff"), "\r\n", "\n") + "\n"
	values = map[string]string{}
	var expandable expansions
	for rest := text; rest != ""; {
		line := func() string { return strconv.Itoa(countLineEnds(text[:len(text)-len(rest)]) + 1) }
		fail := func(problem string) error { return fmt.Errorf("line %s %s", line(), problem) }
		if skipped := blank.FindString(rest); skipped != "" {
			rest = rest[len(skipped):]
			continue
		}
		head := assignment.FindStringSubmatch(rest)
		if head == nil {
			return nil, nil, fail("is not NAME=value: use letters, digits and _ in names, and quote values that span lines")
		}
		name, tail := head[1], rest[len(head[0]):]
		if _, isSet := values[name]; isSet {
			return nil, nil, fail("sets " + name + " again: remove one of them")
		}
		m := quoted.FindStringSubmatch(tail)
		if m != nil {
			values[name] = m[1] + escapes.Replace(m[2])
		} else {
			m = unquoted.FindStringSubmatch(tail)
			if values[name] = strings.TrimSpace(m[1]); strings.IndexAny(values[name], `"'`) == 0 {
				return nil, nil, fail("has a value that starts with a quote: end it with the same quote")
			}
		}
		if IsExpandable(m[len(m)-1]) { // the last group is empty for single quotes
			expandable.lines = append(expandable.lines, line())
			expandable.names = append(expandable.names, name)
		}
		rest = tail[len(m[0]):]
	}
	if len(values) == 0 {
		return nil, nil, ErrEmpty
	}
	return values, expandable.warnings(), nil
}

func countLineEnds(text string) int { return strings.Count(text, "\n") + strings.Count(text, "\r") }

// expansions are the places of a file's expandable values.
type expansions struct{ lines, names []string }

// warnings returns at most one warning.
func (e expansions) warnings() []string {
	switch len(e.names) {
	case 0:
		return nil
	case 1:
		return []string{"line " + e.lines[0] + " " + ExpansionWarning(e.names[0])}
	}
	return []string{fmt.Sprintf("lines %s have $ or backticks, which are not expanded: write the final values of %s, in single quotes",
		strings.Join(e.lines, ", "), strings.Join(e.names, ", "))}
}

// IsExpandable reports whether a shell would replace a part of a value.
func IsExpandable(value string) bool { return expansion.MatchString(value) }

// ExpansionWarning is the warning about an expandable value. It follows the value's place in a file.
func ExpansionWarning(name string) string {
	return "has $ or backticks, which are not expanded: write the final value of " + name + ", in single quotes"
}

// ParseSecrets is Parse, whose warning also names the values whose masking would garble the application's log.
func ParseSecrets(data []byte) (values map[string]string, warnings []string, err error) {
	values, warnings, err = Parse(data)
	var names []string
	for name, value := range values {
		if ordinary.MatchString(value) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return values, warnings, err
	}

	slices.Sort(names)
	warnings = append(warnings, "secrets are masked everywhere in logs, even common words and numbers: move "+
		strings.Join(names, ", ")+" to template.container.env or env_file, or lengthen those that are real secrets. "+
		"A stored secret overrides env, so also run `doproxy secret delete POOL NAME` for each one that you move")
	return values, []string{strings.Join(warnings, ". Also, ")}, err
}
