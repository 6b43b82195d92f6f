package docs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestReleasedEvents: alerts and webhook receivers select by the types of events and conditions, and read their parameters.
func TestReleasedEvents(t *testing.T) {
	var lines []string
	for _, e := range condition.All() {
		lines = append(lines, string(e.Type))
		for _, name := range e.Parameters {
			lines = append(lines, string(e.Type)+" "+name)
		}
	}
	released.Check(t, testdata+"/events.txt", lines)
}

// TestReleasedLiterals guards the names that only string literals declare.
func TestReleasedLiterals(t *testing.T) {
	literals := stringLiterals(t)
	for file, c := range map[string]struct {
		pattern string   // its first group is the name
		folders []string // each is searched with the folders below it
	}{
		// The routes beside the API's. Those of a session of the web UI may change.
		"routes.txt": {`^((?:GET|POST|PUT|PATCH|DELETE) /(?:[a-z]{2}[a-z.]*|_sim/\S+))$`, []string{"cloud/dosim", "internal", "server"}},
		// Environment variables.
		"variables.txt": {`^((?:DOPROXY|DIGITALOCEAN|DOSIM)_[A-Z_]+)$`, []string{"."}},
		// The members of JSON and YAML that is not a record or a message of the API: webhook payloads, the audit trail, a node's state
		// files, contexts, launch's folder, dev.json and the simulator's own calls.
		"members.txt": {`(?:json|yaml):"([a-zA-Z][^",]*)`, []string{
			"client", "cloud/dosim", "haproxy", "internal/agent", "internal/cli", "internal/dev", "internal/install/launch",
			"internal/install/upgrade/upgradecmd", "inventory/mirror", "inventory/raft", "node", "server", "webhook",
		}},
	} {
		pattern := regexp.MustCompile(c.pattern)
		var lines []string
		for path, texts := range literals {
			i := slices.IndexFunc(c.folders, func(folder string) bool { return folder == "." || within(path, folder) })
			if i < 0 {
				continue
			}
			for _, text := range texts {
				if m := pattern.FindStringSubmatch(text); m != nil {
					lines = append(lines, strings.TrimPrefix(c.folders[i]+": "+m[1], ".: "))
				}
			}
		}
		released.Check(t, filepath.Join(testdata, file), lines)
	}
}

// stringLiterals returns the values of the string literals in each Go file that is not a test.
func stringLiterals(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	isCode := func(path string) bool { return filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") }
	for _, path := range repositoryFiles(t, isCode) {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("..", path), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, _ := strconv.Unquote(literal.Value) // the parser has accepted it
				all[path] = append(all[path], text)
			}
		}
	}
	return all
}

func within(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }
