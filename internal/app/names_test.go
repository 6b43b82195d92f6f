package app

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli"
)

var (
	// mention matches "doproxy" and the words after it. A backtick or <code> marks it as a command, where it may otherwise be prose.
	mention = regexp.MustCompile("(?m)(`|<code>|^|[\\s(\"'/])doproxy((?:(?: +|\n(?:// )?)[a-z][a-z-]*\\b)+)([^`\n|;,.)]*)")
	// scriptCommand matches the commands of the script of 2015, which the migration guide shows to its users.
	scriptCommand = regexp.MustCompile(`doproxy (print|create|delete)\b`)
	// textFiles are the extensions of the other files that users read.
	textFiles = []string{".md", ".html", ".js", ".yml", ".proto", ".sh"}
	// notScanned are the paths that have earlier spellings on purpose, or that users do not read.
	notScanned = []string{".git", "bin", "test", "testdata", "node_modules", "CHANGELOG.md", "commands.md"}
)

// TestMessagesUseTaughtNames checks that every command in a fix, a message, the web UI or the manual is spelled as --help teaches it.
func TestMessagesUseTaughtNames(t *testing.T) {
	root, found := Command(""), 0
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		switch isSkipped := err == nil && slices.Contains(notScanned, entry.Name()); {
		case isSkipped && entry.IsDir():
			return fs.SkipDir
		case err != nil, isSkipped, entry.IsDir():
			return err
		}
		text := userText(t, path)
		if entry.Name() == "migrating.md" {
			text = scriptCommand.ReplaceAllString(text, "")
		}
		found += len(mention.FindAllString(text, -1))
		for _, problem := range untaughtNames(root, text) {
			t.Errorf("%s: %s", strings.TrimPrefix(path, "../../"), problem)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if found < 1000 {
		t.Errorf("got %d mentions of doproxy, want at least 1000", found)
	}
}

func TestUntaughtNames(t *testing.T) {
	root := Command("")
	for text, want := range map[string]int{
		"see `doproxy print --pool web`":             1,
		"Fix: See doproxy print for the results.":    1,
		"roll back with `doproxy rollout\nundo web`": 1,
		"wait for it (doproxy nodes)":                1,
		"`doproxy rollout status web --watch`":       1,
		"run `doproxy frobnicate`":                   1,
		"<code>doproxy node frobnicate</code>":       1,
		"`doproxy droplet list web`, `doproxy ls`":   0,
		"doproxy manages this droplet":               0,
		"doproxy status shows it":                    0,
	} {
		if got := untaughtNames(root, text); len(got) != want {
			t.Errorf("%q: got %q, want %d problems", text, got, want)
		}
	}
}

// untaughtNames returns a line for each command in text that --help does not have under that name.
func untaughtNames(root *cobra.Command, text string) (problems []string) {
	for _, m := range mention.FindAllStringSubmatch(text, -1) {
		words, isCode := strings.Fields(strings.ReplaceAll(m[2], "//", "")), m[1] == "`" || m[1] == "<code>"
		if problem := checkNames(root, words, strings.Fields(m[3]), isCode); problem != "" {
			problems = append(problems, fmt.Sprintf("%q: %s", strings.TrimSpace(m[0]), problem))
		}
	}
	return problems
}

func isEarlierFlag(word string) bool { return word == "--watch" || word == "--undo" }

func checkNames(cmd *cobra.Command, words, rest []string, isCode bool) string {
	for _, word := range words {
		isNamed := func(sub *cobra.Command) bool { return sub.Name() == word || sub.HasAlias(word) }
		i := slices.IndexFunc(cmd.Commands(), isNamed)
		if i < 0 {
			if takesCommand := cmd.HasSubCommands() && cmd.Use == cmd.Name(); isCode && takesCommand && word != "help" {
				return "there is no such command"
			}
			break
		}
		cmd = cmd.Commands()[i]
		isShortcut := slices.ContainsFunc(cli.Shortcuts, func(s cli.Spelling) bool { return s.Released == word })
		if current := cmd.Annotations["renamed-to"]; current != "" && !isShortcut {
			return "write " + current
		}
		if word != cmd.Name() {
			return "write " + cmd.CommandPath()
		}
	}
	if slices.ContainsFunc(rest, isEarlierFlag) {
		return "the help does not have this flag"
	}
	return ""
}

// userText returns what users may read of a file. For Go, that is its strings.
func userText(t *testing.T, path string) string {
	t.Helper()
	isGo := filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, ".pb.")
	if !isGo && !slices.Contains(textFiles, filepath.Ext(path)) {
		return ""
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !isGo {
		return string(data)
	}

	file, err := parser.ParseFile(token.NewFileSet(), path, data, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	ast.Inspect(file, func(node ast.Node) bool {
		if e, isExpr := node.(ast.Expr); isExpr {
			texts = append(texts, concatenated(e))
		}
		return true
	})
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return !strings.Contains(text, "doproxy ") }), ".\n")
}

// concatenated returns the value of a string expression, with X for each part that is not a literal.
func concatenated(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.BinaryExpr:
		return concatenated(e.X) + concatenated(e.Y)
	}
	return "X"
}
