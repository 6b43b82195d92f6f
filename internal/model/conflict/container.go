package conflict

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// FindInContainer returns the conflicts in a pool's commands, ports and variables. Find includes them.
func FindInContainer(p *inventory.PoolSpec) []Conflict {
	c := p.Template.Container
	if c == nil {
		return nil
	}
	return slices.Concat(findShellSyntax(p.Name, c), FindSecondPort(p.Name, c))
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

const notKept = "is not kept: each droplet has its own copy, which is lost when the droplet is replaced, as at every deploy. " +
	"Keep data in a managed database, and uploads in object storage such as Spaces"

// LocalData explains what happens to data on a container's disk. what is the subject of the sentence, such as "the SQLite database".
func LocalData(what string) string { return what + " " + notKept }

var sqliteValue = lazyregexp.New(`^sqlite3?($|[:+])|\.sqlite3?($|\?)|^file:.*\.db\b`)

// IsSQLite reports whether a variable's value selects a SQLite database on disk.
func IsSQLite(value string) bool {
	mayMatch := strings.Contains(value, "sqlite") || strings.HasPrefix(value, "file:") // each status tests every variable
	return mayMatch && sqliteValue.MatchString(value) && !strings.Contains(value, ":memory:")
}

var scratchPath = lazyregexp.New(`^(/var)?/(run|tmp|log|cache)(/|$)|^/(dev|sys)/|(^|/)(tmp|temp|logs?|\.?cache|node_modules)$`)

// IsScratch reports whether a directory is for files that nobody expects to last, such as caches and sockets.
func IsScratch(directory string) bool { return scratchPath.MatchString(path.Clean(directory)) }

// LastingVolumes returns the volumes of an image that are for lasting data, or nil. It shortens them, because they come from a registry.
func LastingVolumes(digest string, paths []string) *inventory.ImageVolumes {
	const maxPaths = 5
	lasting := slices.DeleteFunc(slices.Clone(paths), IsScratch)
	if len(lasting) == 0 {
		return nil
	}

	shorten := func(directory string) string { return fmt.Sprintf("%.100s", directory) }
	return &inventory.ImageVolumes{Digest: digest, Paths: lists.Map(lasting[:min(len(lasting), maxPaths)], shorten)}
}
