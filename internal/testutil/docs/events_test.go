package docs_test

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/condition"
)

var update = flag.Bool("update", false, "write the table of event types anew")

// TestEventTable fails when the tables in events.md differ from the catalog. `make generate` writes them.
func TestEventTable(t *testing.T) {
	page, err := os.ReadFile("events.md")
	if err != nil {
		t.Fatal(err)
	}
	const begin = "make generate. -->\n"
	intro, table, ok := strings.Cut(string(page), begin)
	if !ok {
		t.Fatal("events.md has no table of types")
	}
	want := eventTable("Conditions", condition.Condition) + eventTable("Conditions that are also events", condition.EventAndCondition) +
		eventTable("Differences", condition.Difference) + eventTable("Events", condition.Event)
	if table == want {
		return
	}
	if !*update {
		t.Fatal("the table in events.md is older than the catalog: run make generate")
	}
	if err := os.WriteFile("events.md", []byte(intro+begin+want), 0o644); err != nil {
		t.Fatal(err)
	}
}

// eventTable returns the section of events.md for one kind of types.
func eventTable(heading string, kind condition.Kind) string {
	row := func(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }
	var columns []string
	var rows string
	for _, e := range condition.All() {
		if e.Kind != kind {
			continue
		}
		name := "`" + string(e.Type) + "`"
		parameters := "–"
		if len(e.Parameters) > 0 {
			parameters = "`" + strings.Join(e.Parameters, "`, `") + "`"
		}
		if e.IsCondition() {
			columns = []string{"type", "meaning", "severity", "fix", "parameters"}
			rows += row(name, e.Meaning, e.Severity.String(), e.Fix, parameters)
		} else {
			columns = []string{"type", "meaning", "parameters"}
			rows += row(name, e.Meaning, parameters)
		}
	}
	return "\n## " + heading + "\n\n" + row(columns...) + strings.Repeat("| --- ", len(columns)) + "|\n" + rows
}

// command matches what a person is to type.
var command = regexp.MustCompile("`|\\bdoproxy(-[a-z-]+)? [a-z-]")

// TestCommandsAreFixes fails where the message of an event or a condition has a command: that belongs in its Fix, which
// programs can find. The planners' golden tests check the messages that are put together elsewhere.
func TestCommandsAreFixes(t *testing.T) {
	isCode := func(path string) bool { return filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") }
	for _, path := range repositoryFiles(t, isCode) {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, filepath.Join("..", path), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			for _, message := range messagesOf(n) {
				ast.Inspect(message, func(n ast.Node) bool {
					if text, ok := n.(*ast.BasicLit); ok && command.MatchString(strings.Trim(text.Value, "`")) {
						t.Errorf("%s:%d: put the command into Fix: %s", path, files.Position(text.Pos()).Line, text.Value)
					}
					return true
				})
			}
			return true
		})
	}
}

// messagesOf returns the member Message of a literal of type inventory.Event or inventory.Condition.
func messagesOf(n ast.Node) (found []ast.Expr) {
	literal, ok := n.(*ast.CompositeLit)
	if !ok {
		return nil
	}
	typ, ok := literal.Type.(*ast.SelectorExpr)
	if !ok || typ.Sel.Name != "Event" && typ.Sel.Name != "Condition" {
		return nil
	}
	for _, element := range literal.Elts {
		if pair, ok := element.(*ast.KeyValueExpr); ok && pair.Key.(*ast.Ident).Name == "Message" {
			found = append(found, pair.Value)
		}
	}
	return found
}
