package web

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory/secret"
)

// address is where clients reach a pool.
type address struct {
	URL            string
	IsLink         bool // a browser can open it
	MissingRecords []string
}

// Address returns the pool's URL, which may be empty, and the DNS records that it lacks.
func (v poolView) Address() address {
	url := view.PoolURL(v.Pool, v.Status)
	return address{url, strings.HasPrefix(url, "http") && !strings.Contains(url, "*"), view.MissingRecordNotes(v.Pool, v.Status)}
}

// BeginsWithLogs reports whether the logs say more about the pool than its traffic does.
func (v poolView) BeginsWithLogs() bool {
	hasNeverStarted := v.GetStartFailure() != nil && v.GetServing() == 0
	return v.GetWorker() || v.IsFailing() || hasNeverStarted
}

// container is what a pool's droplets run. Whoever may read the pool may read all of it.
type container struct {
	Source                              string // the pool that this one is linked to
	Entrypoint, Command, ReleaseCommand string
	HealthCommand                       string
	Variables                           []string // as NAME=value
	SecretNames                         []string
}

// Container describes the pool's container without any secret value. It returns nil if the pool has none.
func (v poolView) Container() *container {
	given := v.GetTemplate().GetContainer()
	if given == nil {
		return nil
	}
	c := &container{
		Source: given.GetFrom(), SecretNames: slices.Sorted(maps.Keys(given.GetSecrets())),
		Entrypoint: commandLine(given.GetEntrypoint()), Command: commandLine(given.GetCommand()),
		ReleaseCommand: commandLine(given.GetReleaseCommand()), HealthCommand: commandLine(given.GetHealthCommand()),
	}
	for name, value := range lists.ByKey(given.GetEnv()) {
		if _, isOverridden := given.GetSecrets()[name]; !isOverridden {
			c.Variables = append(c.Variables, name+"="+hideSecrets(secret.HideValue(name, value)))
		}
	}
	return c
}

// hideSecrets also hides the hashes that the API sends in place of secrets, which tell a reader nothing.
func hideSecrets(text string) string {
	return secret.Replace(text, func(string) string { return "***" })
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// commandLine joins arguments as they would be typed in a shell.
func commandLine(args []string) string {
	return strings.Join(lists.Map(args, func(arg string) string {
		if arg = hideSecrets(arg); plainWord.MatchString(arg) {
			return arg
		}
		return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
	}), " ")
}
