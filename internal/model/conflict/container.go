package conflict

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// FindInContainer returns the conflicts in a pool's commands, ports and variables. Find includes them.
func FindInContainer(p *inventory.PoolSpec) []Conflict {
	c := p.Template.Container
	if c == nil {
		return nil
	}
	return slices.Concat(findShellSyntax(p.Name, c), FindSecondPort(p.Name, c), findSQLite(p.Name, c))
}

// FindSecondPort returns the conflict of a container whose variable PORT is not the port that its droplet publishes. It cannot judge an
// encrypted secret, and never quotes the variable.
func FindSecondPort(pool string, c *inventory.Container) []Conflict {
	field := "secrets"
	value, isSecret := c.Secrets["PORT"]
	if !isSecret {
		field = "env"
		value = c.Env["PORT"]
	}
	if key, _ := inventory.ParseEncrypted(value); key != "" || c.Port == 0 {
		return nil
	}
	port, err := strconv.Atoi(strings.TrimSpace(value[strings.LastIndexByte(value, ':')+1:])) // some applications take an address
	if err != nil || port == int(c.Port) {
		return nil
	}

	fix := "remove PORT"
	if c.From != "" {
		fix += " from pool " + c.From
	}
	if isSecret {
		fix += " with `doproxy secret delete`, and from the file"
	}
	return []Conflict{{Pool: pool, Field: "template.container." + field, Value: "PORT", Message: fmt.Sprintf(
		"differs from port %d, so an application that listens on PORT gets no requests: make them equal, or %s", c.Port, fix)}}
}

const notKept = "is not kept: each droplet has its own copy, which is lost at every restart and deploy. " +
	"Keep data in a managed database, and uploads in object storage such as Spaces"

// LocalData explains what happens to data on a container's disk. what is the subject of the sentence, such as "the SQLite database".
func LocalData(what string) string { return what + " " + notKept }

// IsLocalData reports whether a conflict is about data on a container's disk.
func (c Conflict) IsLocalData() bool { return c.Message == notKept }

var sqliteValue = regexp.MustCompile(`^sqlite3?($|[:+])|\.sqlite3?($|\?)|^file:.*\.db\b`)

// IsSQLite reports whether a variable's value selects a SQLite database on disk.
func IsSQLite(value string) bool {
	return sqliteValue.MatchString(value) && !strings.Contains(value, ":memory:")
}

func findSQLite(pool string, c *inventory.Container) []Conflict {
	if c.From != "" { // its source gets the warning
		return nil
	}
	for name, value := range lists.ByKey(c.Env) {
		if IsSQLite(value) {
			return []Conflict{{Pool: pool, Field: "template.container.env", Value: "the SQLite database of " + name, Message: notKept}}
		}
	}
	return nil
}

var scratchPath = regexp.MustCompile(`^(/var)?/(run|tmp|log|cache)(/|$)|^/(dev|sys)/|(^|/)(tmp|temp|logs?|\.?cache|node_modules)$`)

// IsScratch reports whether a directory is for files that nobody expects to last, such as caches and sockets.
func IsScratch(directory string) bool { return scratchPath.MatchString(path.Clean(directory)) }

// FindVolumes returns the conflict of an image that declares volumes for lasting data.
func FindVolumes(pool string, paths []string) []Conflict {
	const maxShown = 5 // the paths come from a registry
	lasting := slices.DeleteFunc(slices.Clone(paths), IsScratch)
	if len(lasting) == 0 {
		return nil
	}

	var shown []string
	for _, directory := range lasting[:min(len(lasting), maxShown)] {
		shown = append(shown, fmt.Sprintf("%.100q", directory))
	}
	if len(lasting) > maxShown {
		shown = append(shown, "…")
	}
	value := "the data in VOLUME " + strings.Join(shown, ", ")
	return []Conflict{{Pool: pool, Field: "template.container.image", Value: value, Message: notKept}}
}
