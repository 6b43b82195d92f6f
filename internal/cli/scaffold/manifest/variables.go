package manifest

import (
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

type variable struct {
	value string
	// isUnknown means that the file does not have the final value.
	isUnknown bool
	isSecret  bool
}

type variables map[string]variable

// variableOf returns a variable with a node's value.
func variableOf(n *node) variable {
	isKnown := n != nil && n.kind == scalar && !n.isComputed
	return variable{value: n.peek(), isUnknown: !isKnown}
}

// define takes a variable from a node. One with an invalid name is left for the notes, because that name may be a misplaced secret.
func (r *reader) define(into variables, from *node, name string, v variable) {
	isPlainName := !strings.Contains(name, "=") && !strings.Contains(name, erbResult)
	if !isPlainName || inventory.Checks["env"](name+"="+v.value) != "" {
		return
	}
	from.ignore()

	v.isSecret = v.isSecret || isSecretVariable(name, v)
	if v.isSecret && len(v.value) >= minRepeatedSecret {
		r.secretValues = append(r.secretValues, v.value)
	}
	into[name] = v
}

// takeVariables takes a mapping, or a list of NAME=value.
func (r *reader) takeVariables(n *node) variables {
	all := variables{}
	for _, entry := range n.members() {
		if n.isMapping() {
			r.define(all, entry, entry.key, variableOf(entry))
			continue
		}
		name, value, hasValue := strings.Cut(entry.value, "=")
		r.define(all, entry, name, variable{value: value, isUnknown: !hasValue || entry.isComputed})
	}
	return all
}

// noteOwnVariables notes the variables in which a worker or job differs from the main process.
func (r *reader) noteOwnVariables(process string, own variables) {
	const fix = "workers and jobs share the first pool's env and secrets: add it there, or start the command with [env, NAME=value]"
	for name, v := range lists.ByKey(own) {
		shared, isShared := r.variables[name]
		isEncrypted := strings.HasPrefix(v.value, "EV[") // App Platform encrypts each copy differently
		if !isShared || (shared != v && !isEncrypted) {
			r.Notes.Add(fix, name+" of "+process)
		}
	}
}

// noteReferences notes the variables that have the host name of another container, and keeps it for NoteHostsIn.
func (r *reader) noteReferences(host string) {
	r.hosts = append(r.hosts, host)
	inAddress := regexp.MustCompile(`(//|@)` + regexp.QuoteMeta(host) + `($|[:/])|^` + regexp.QuoteMeta(host) + `:\d`)
	for name, v := range lists.ByKey(r.variables) {
		if inAddress.MatchString(v.value) || (v.value == host && hostVariable.MatchString(name)) {
			r.Notes.Add(fixAddress, name)
		}
	}
}

// hostInCommand matches the ways in which a command line names HOST: in a URL or Bash's /dev/tcp, with a port, or in an option or variable.
const hostInCommand = `(//|@|/dev/tcp/)HOST($|[:/\s"';])|(^|[\s="'])HOST[: ]\d{2,5}\b|(\s-h|(?i:host|hostname))[ =]["']?HOST($|[\s"';])`

// NoteHostsIn notes a command if its line has the host name of one of the other tool's containers.
func (m *Manifest) NoteHostsIn(what, line string) {
	for _, host := range m.hosts {
		pattern := strings.ReplaceAll(hostInCommand, "HOST", regexp.QuoteMeta(host))
		if host != "" && regexp.MustCompile(pattern).MatchString(line) {
			m.Notes.Add(fixAddress, what)
		}
	}
}

const fixAddress = "names a host of the old deployment: change it"

var (
	hostVariable = lazyregexp.New(`(?i)host|server|addr`)
	platformHost = lazyregexp.New(`\.(fly\.dev|flycast|internal|herokuapp\.com|ondigitalocean\.app)\b`)
	localHost    = lazyregexp.New(`(//|@)(localhost|127\.0\.0\.1)($|[:/])`)
)

// sortVariables divides the main process's variables into Env, Secrets and notes.
func (r *reader) sortVariables() {
	r.Env = map[string]string{}
	for name, v := range lists.ByKey(r.variables) {
		switch {
		case v.isSecret, r.repeatsSecret(v.value):
			r.Secrets = append(r.Secrets, name)
		case v.isUnknown:
			r.Notes.Add("the file has no final value: set it in env or secrets_file if you need it", name)
		default:
			r.Env[name] = v.value
		}
		if localHost.MatchString(v.value) {
			r.Notes.Add("names localhost, which is the container itself: set its production value", name)
		}
		if platformHost.MatchString(v.value) {
			r.Notes.Add(fixAddress, name)
		}
	}
	if r.repeatsSecret(r.Health.Path) {
		r.Health.Path = ""
		r.Notes.Add(fixHealth, "the health path")
	}
}

func (r *reader) repeatsSecret(text string) bool {
	return slices.ContainsFunc(r.secretValues, func(value string) bool { return strings.Contains(text, value) })
}
