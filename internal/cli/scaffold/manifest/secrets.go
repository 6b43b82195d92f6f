package manifest

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/secret"
)

// minRepeatedSecret is the length from which a secret's value is also looked for in other values. Shorter ones match by chance.
const minRepeatedSecret = 7

// Most formats do not mark secrets. These patterns are wider than those of package secret: a setting that is taken for a secret must be
// typed again, but a secret that is missed ends up in version control.
var (
	secretName = lazyregexp.New(`(?i)secret|passw|passphrase|credential|private|authorization|` +
		`(key|token|pass|pwd|salt|pepper|dsn|signature)s?($|[^a-z])|(^|[^a-z])(pw|auth|sig|pin|pat|jwt|cookie|license|webhook(_url)?)$`)
	// settingName matches the names of settings about secrets, such as TOKEN_TTL.
	settingName    = lazyregexp.New(`(?i)[_-](file|path|dir|ttl|length|timeout|seconds|minutes|hours|days|enabled|feature)$`)
	connectionName = lazyregexp.New(`(?i)(database|db|postgres|mysql|mongo|redis|amqp|broker)_ur[li]$`)
	flagValue      = lazyregexp.New(`(?i)^(|true|false|yes|no|on|off|null|0|1)$`)

	secretForm = lazyregexp.New(`://[^\s/@]+@|[\w/]:[^\s/@][^\s@]*@\w|PRIVATE KEY|^EV\[|base64:|\$(2[aby]|apr1|argon2\w*)\$|` +
		`\b([sr]k_(live|test)_|sk-\w{3}|gh[pousr]_|github_pat_|glpat-|xox[a-z]-|AKIA|eyJ)|[0-9a-f]{8}(-[0-9a-f]{4}){3}-`)
	passwordOption = lazyregexp.New(`\b(mysql|mariadb)\w* (.* )?-p\S|\b(redis-cli (.* )?-a|(sshpass|mongo\w*) (.* )?-p) +[^\s-]|` +
		` (-u|--user)[ =]?\S+:\S|Bearer +\S`)
	// namedValues match NAME=value, "name": value and --name value.
	namedValues = []*lazyregexp.Regexp{
		lazyregexp.New(`([\w-]+) *=[ "']*([^\s"'&;,?=]*)`),
		lazyregexp.New(`=["']?([\w-]+)=["']?([^\s"'&;,]*)`),
		lazyregexp.New(`([\w-]+)(?:["']:|: )[ "']*([^\s"',{]*)`),
		lazyregexp.New(`\s--?([\w-]+) +["']?([^\s"'-][^\s"']*)`),
		lazyregexp.New(`\$\{(\w+):?[-=]([^}]*)`),
	}
	// reference matches a variable, which has no secret in it.
	reference = lazyregexp.New(`"?\$([A-Z_][A-Z0-9_]*\b|\{\w+\})"?`)
	longWord  = lazyregexp.New(`[A-Za-z0-9+]{20,}`)
)

func isSecretName(name string) bool {
	return secretName.MatchString(name) && !settingName.MatchString(name)
}

func isSecretVariable(name string, v variable) bool {
	if hasSecret(v.value) {
		return true
	}
	if v.isUnknown {
		return isSecretName(name) || connectionName.MatchString(name)
	}
	return isSecretName(name) && !flagValue.MatchString(v.value)
}

// hasSecret reports whether a value or a command line seems to have a secret in it.
func hasSecret(text string) bool {
	isRandom := func(word string) bool { return strings.ContainsAny(word, "0123456789") }
	switch {
	case secret.Has(text), secretForm.MatchString(text), passwordOption.MatchString(text):
		return true
	case slices.ContainsFunc(longWord.FindAllString(text, -1), isRandom):
		return true
	}

	for _, pattern := range namedValues {
		for _, m := range pattern.FindAllStringSubmatch(text, -1) {
			if isSecretName(m[1]) && !flagValue.MatchString(reference.ReplaceAllString(m[2], "")) {
				return true
			}
		}
	}
	return false
}
