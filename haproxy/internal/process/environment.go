package process

import (
	"os"
	"slices"
	"strings"
)

// environment returns the variables that HAProxy gets from the agent's own: those
// that say where programs and files are and which language and time zone counts,
// and HAProxy's own. The agent's environment holds the DigitalOcean token, and
// whatever runs in HAProxy, such as a Lua script, could read it there.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return !slices.Contains(inherited, name) && !strings.HasPrefix(name, "HAPROXY_")
	})
}

var inherited = []string{"PATH", "HOME", "TMPDIR", "TZ", "LANG", "LC_ALL"}
