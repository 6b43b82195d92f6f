package manifest

import (
	"cmp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory/secret"
)

// Note names settings that were not converted, and says what to do about them.
type Note struct {
	Settings []string `json:"settings"`
	Fix      string   `json:"fix"`
}

func (n Note) String() string { return n.Names() + ": " + n.Fix }

// Names lists the settings. Keys of one nested section share its path, as in "services.web.{tty, user}".
func (n Note) Names() string {
	var groups []string
	for rest := n.Settings; len(rest) > 0; {
		section := rest[0][:strings.LastIndex(rest[0], ".")+1]
		size := 1
		for strings.Count(section, ".") > 1 && size < len(rest) && strings.HasPrefix(rest[size], section) {
			size++
		}

		group := strings.Join(rest[:size], ", ")
		if size > 1 {
			group = section + "{" + strings.ReplaceAll(group, section, "") + "}"
		}
		groups = append(groups, group)
		rest = rest[size:]
	}
	return strings.Join(groups, ", ")
}

// Notes has one note for each fix.
type Notes []Note

// Add notes settings by their names, never by their values.
func (all *Notes) Add(fix string, settings ...string) {
	for _, setting := range settings {
		i := slices.IndexFunc(*all, func(n Note) bool { return n.Fix == fix })
		if i < 0 {
			i = len(*all)
			*all = append(*all, Note{Fix: fix})
		}
		if n, name := &(*all)[i], secret.Hide(setting); !slices.Contains(n.Settings, name) {
			n.Settings = append(n.Settings, name)
		}
	}
}

const (
	fixDatabase = "use a managed database, and put its URL in the secrets; see `doproxy help docs/databases.md`"
	fixService  = "if you still need it, give it a pool of its own, or use a hosted service"
	fixWeb      = "add a pool for each further port or web process, with its own backend.hosts or backend.paths"
	fixFiles    = "copy the files into the image"
	fixOneOff   = "run it with `doproxy run` when you need it"
	fixHealth   = "set backend.health_path and the other health settings if you need them; see `doproxy help docs/health-checks.md`"
	fixComputed = "computed at deploy time: write the final value into the pool file"
	fixOther    = "doproxy's defaults apply; see `doproxy help docs/configuration.md`"
)

// fixesByKeys has the fixes for keys of all formats. A fix also covers the keys below its own.
var fixesByKeys = []struct{ keys, fix string }{
	{"databases", fixDatabase},
	{"functions", fixService},
	{"ports expose internal_ports", fixWeb},
	{"files configs", fixFiles},
	{"aliases console_command scripts", fixOneOff},
	{"checks http_checks tcp_checks healthcheck health_check liveness_health_check", fixHealth},
	{"app_port http_port internal_port", "set port to the one on which the application listens"},
	{"build builder buildpacks build_command environment_slug stack image git github gitlab bitbucket", "build and push the image yourself"},
	{"registry", "set registry in the pool file if the image is private"},
	{"env_file secrets tags", "put the production values in env or secrets_file"},
	{"statics static_sites asset_path", "serve static files from the application or a CDN"},
	{"vm size instance_size_slug resources mem_limit memory cpus swap_size_mb", "choose template.size"},
	{"region primary_region", "the pool runs in the load balancers' region, unless you set template.region"},
	{"routes ingress path_prefix path_prefixes", "the pool gets all paths, unless you set backend.routes; add strip_prefix there to " +
		"remove the prefix, as App Platform and Kamal do by default; see `doproxy help docs/routing.md`"},
	{"pre_start x-pre_deploy", "not run: set release_command if it migrates the database, or else add it to command"},
	{"x-ports", "set port and backend.hosts"},
	{"response_timeout", "set backend.timeout"},
	{"labels", "if they configure a proxy, set backend.hosts and its access rules; see `doproxy help docs/access-rules.md`"},
	{"autoscaling concurrency auto_stop_machines auto_start_machines", "see `doproxy help docs/autoscaling.md`"},
	{"kill_timeout stop_grace_period stop_timeout drain_timeout termination", "set policy.drain_deadline"},
	{"force_https ssl", "HTTPS is on if the pool has a domain; see `doproxy help docs/https.md`"},
	{"cron", "add jobs; see `doproxy help docs/jobs.md`"},
	{"include extends", "merge the files with `docker compose config --no-interpolate`, and pass the result to --from"},
}

func fixForKey(key string) string {
	for _, row := range fixesByKeys {
		if slices.Contains(strings.Fields(row.keys), key) {
			return row.fix
		}
	}
	return ""
}

// hasOwnFix reports whether a key, or one below it, has a fix.
func hasOwnFix(n *node) bool {
	return fixForKey(n.key) != "" || slices.ContainsFunc(n.children, hasOwnFix)
}

// noteUnused notes every setting below n that no reader took. fix is for those whose keys have none.
func (r *reader) noteUnused(n *node, fix string) {
	for _, child := range n.members() {
		fix := cmp.Or(fixForKey(child.key), fix)
		switch {
		case child.isUsed, child.isEmpty():
		case child.isComputed:
			r.Notes.Add(fixComputed, child.path)
		case child.isPartlyUsed(), fix == fixOther && slices.ContainsFunc(child.children, hasOwnFix):
			r.noteUnused(child, fix)
		default:
			r.Notes.Add(fix, child.path)
		}
	}
}

// warn adds a warning that begins with a setting's name.
func (r *reader) warn(n *node, text string) {
	r.Warnings = append(r.Warnings, secret.Hide(n.path)+" "+text)
}

// reject notes a whole setting as not converted.
func (r *reader) reject(n *node, fix string) {
	if n != nil {
		r.Notes.Add(fix, n.path)
		n.ignore()
	}
}
