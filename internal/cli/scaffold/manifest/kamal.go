package manifest

import (
	"cmp"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// erbResult stands for the result of Ruby code, which is never run.
const erbResult = "__ERB__"

var (
	erbTag     = lazyregexp.New(`(?s)<%.*?%>`)
	erbOwnLine = lazyregexp.New(`(?m)^[ \t]*` + erbResult + `[ \t]*$`)

	erbBlockStart = lazyregexp.New(`<%-?\s*((if|unless|case)\b|[^%]*\bdo\s*(\|[^%]*)?-?%>)`)
	erbBlockEnd   = lazyregexp.New(`\bend\s*-?%>`)
	plainSetting  = lazyregexp.New(`^(\s*[\w-]+: +)[\w"'/.].*`)
)

// parseERB parses YAML with embedded Ruby. hasLogic means that the code does more than fill in values.
func parseERB(text string) (root *node, hasLogic bool, err error) {
	text = erbTag.ReplaceAllStringFunc(text, func(tag string) string {
		if strings.HasPrefix(tag, "<%#") {
			return ""
		}
		return erbResult
	})
	if root, err = parseYAML(erbOwnLine.ReplaceAllString(text, "")); err != nil {
		return nil, false, err
	}
	root.walk(func(n *node) { n.isComputed = strings.Contains(n.value, erbResult) })
	return root, erbOwnLine.MatchString(text), nil
}

// RailsAdapters returns the adapters of the production databases in a Rails database.yml, as far as they can be read.
func RailsAdapters(text string) (adapters []string) {
	root, _, _ := parseERB(text) // without a root there is no production
	production := root.at("production")
	for _, database := range append([]*node{production}, production.members()...) {
		if database.at("url") == nil { // a URL has its own adapter
			adapters = append(adapters, database.at("adapter").peek())
		}
	}
	return adapters
}

func (r *reader) parseKamal(text string) (*node, error) {
	root, hasLogic, err := parseERB(hideConditionalValues(text))
	if hasLogic {
		r.Notes.Add("not run, so check the settings that depend on it", "Ruby code")
	}
	return root, err
}

// hideConditionalValues makes the values inside Ruby's conditions and loops count as computed, since they may not apply.
func hideConditionalValues(text string) string {
	var b strings.Builder
	depth := 0
	for line := range strings.Lines(text) {
		if depth > 0 {
			b.WriteString(plainSetting.ReplaceAllString(line, "${1}"+erbResult))
		} else {
			b.WriteString(line)
		}
		depth += len(erbBlockStart.FindAllString(line, -1)) - len(erbBlockEnd.FindAllString(line, -1))
	}
	return b.String()
}

// readKamal reads deploy.yml. See https://kamal-deploy.org/docs/configuration/overview/.
func (r *reader) readKamal(text string) error {
	root, err := r.parseKamal(text)
	if err != nil {
		return err
	}
	if err := r.inheritKamalBase(root); err != nil {
		return err
	}
	builder := root.at("builder")
	r.Build = Build{builder.at("context").peek(), builder.at("dockerfile").peek(), builder.at("target").peek()}
	r.variables = r.takeKamalEnv(root.at("env"))
	r.addVolumes(root.at("volumes"))

	primary := r.readKamalRoles(root)
	if !r.IsWorker {
		r.readKamalProxy(root, primary)
		r.keepKamalProxyProtected(root)
		r.keepProtected(root.at("labels"))
		r.keepProtected(primary.at("labels"))
	}

	service := root.at("service").take()
	for _, accessory := range root.at("accessories").members() {
		r.takeKamalEnv(accessory.at("env")) // for the values of its secrets
		r.reject(accessory, fixForService(accessory.at("image").peek()))
		r.noteReferences(service + "-" + accessory.key)
	}
	hooks, _ := fs.Glob(r.folder, ".kamal/hooks/*") // the pattern is valid
	r.Notes.Add("use release_command, or a step in CI", slices.DeleteFunc(hooks, func(h string) bool { return path.Ext(h) == ".sample" })...)
	ignoreExtensions(root)
	r.noteUnused(root, fixOther)
	return nil
}

// readKamalRoles takes the processes, and returns the primary role.
func (r *reader) readKamalRoles(root *node) *node {
	servers := root.at("servers")
	if !servers.isMapping() {
		r.Main = r.takeKamalRole("web", servers)
		return nil
	}
	name := cmp.Or(root.at("primary_role").take(), "web")
	primary := servers.at(name)
	r.Main = r.takeKamalRole(name, primary)
	maps.Copy(r.variables, r.takeKamalEnv(primary.at("env")))

	var webChecks []*node
	r.IsWorker = primary.at("proxy").take() == "false"
	if r.IsWorker {
		r.Main.HealthCommand = r.takeKamalCheck(primary)
	} else {
		webChecks = []*node{kamalCheck(primary), root.at("healthcheck", "cmd")}
	}

	for _, role := range servers.children {
		switch proxy := role.at("proxy"); {
		case role == primary:
		case proxy != nil && proxy.take() != "false":
			r.reject(role, fixWeb)
		default:
			worker := r.takeKamalRole(role.key, role)
			worker.HealthCommand = r.takeKamalCheck(role, webChecks...)
			r.Workers = append(r.Workers, worker)
			r.noteOwnVariables(role.key, r.takeKamalEnv(role.at("env")))
		}
	}
	return primary
}

func (r *reader) takeKamalRole(name string, role *node) Process {
	hosts := role
	if role.isMapping() {
		hosts = role.at("hosts")
	}
	hosts.ignore()
	r.addVolumes(role.at("options", "volume"))
	return Process{Name: name, Count: len(hosts.list()), Command: takeWithEntrypoint(role.at("options", "entrypoint"), role.at("cmd"))}
}

// readKamalProxy takes the port, the health path and the domains. Kamal 1 has its own healthcheck section, whose port is only the
// check's: requests go to the port that the image exposes.
func (r *reader) readKamalProxy(root, role *node) {
	setting := func(keys ...string) *node { return cmp.Or(role.at("proxy").at(keys...), root.at("proxy").at(keys...)) }
	isVersion1 := root.at("traefik") != nil || root.at("healthcheck") != nil
	checkedPort := root.at("healthcheck", "port")
	switch port := setting("app_port"); {
	case port != nil:
		r.Port = port.takePort()
	case checkedPort != nil:
		r.Health = HealthCheck{Port: checkedPort.takePort(), Setting: checkedPort.path}
	case isVersion1:
		r.DefaultPort = 3000
	default:
		r.Port = 80
	}

	r.TimeoutSeconds = setting("response_timeout").takeCount()
	r.Health.Path = "/up"
	if check := cmp.Or(setting("healthcheck", "path"), root.at("healthcheck", "path")); check != nil {
		r.Health.Path = check.takeValid("url_path")
	}
	for _, hosts := range cmp.Or(setting("hosts"), setting("host")).list() {
		for host := range strings.FieldsSeq(strings.ReplaceAll(hosts.take(), ",", " ")) {
			r.addDomain(hosts.path, host)
		}
	}
	if len(r.Domains) > 0 && setting("ssl").peek() == "true" {
		setting("ssl").ignore()
	}
}

func (r *reader) takeKamalEnv(env *node) variables {
	if cmp.Or(env.at("clear"), env.at("secret"), env.at("tags")) == nil {
		return r.takeVariables(env)
	}
	all := r.takeVariables(env.at("clear"))
	for _, entry := range env.at("secret").list() {
		name, _, _ := strings.Cut(entry.peek(), ":") // the rest is its name in .kamal/secrets
		r.define(all, entry, name, variable{isSecret: true})
	}
	return all
}
