package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/cli/manual"
)

var (
	link       = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	codeBlock  = regexp.MustCompile("(?s)```.*?```")
	pageInCode = regexp.MustCompile(`\b(docs/[a-z0-9/-]+\.md)\b(?:#([a-z0-9-]+))?`)
	sourceFile = regexp.MustCompile("`([a-z][a-z0-9_/]*/[a-z0-9_]+\\.go)`")
)

// TestLinks fails on a link between the pages whose file or heading does not exist.
func TestLinks(t *testing.T) {
	for _, page := range repositoryFiles(t, func(path string) bool { return filepath.Ext(path) == ".md" }) {
		for _, m := range link.FindAllStringSubmatch(readPage(t, page), -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(target, ":") {
				continue
			}
			path := page
			if target != "" {
				path = filepath.Join(filepath.Dir(page), target)
			}
			if _, err := os.Stat(filepath.Join("..", path)); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, m[1])
			} else if anchor != "" && !hasHeading(readPage(t, path), anchor) {
				t.Errorf("%s links to %s, which has no such heading", page, m[1])
			}
		}
	}
}

// TestFilesNamedInPages fails on a page that sends its reader to a source file which does not exist.
func TestFilesNamedInPages(t *testing.T) {
	for _, page := range repositoryFiles(t, func(path string) bool { return filepath.Ext(path) == ".md" }) {
		for _, m := range sourceFile.FindAllStringSubmatch(readPage(t, page), -1) {
			if _, err := os.Stat(filepath.Join("..", m[1])); err != nil {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
}

// TestPagesNamedInCode fails on a message, comment or unit that sends its reader to a page or heading which does not exist.
func TestPagesNamedInCode(t *testing.T) {
	for _, path := range repositoryFiles(t, isChecked) {
		for _, m := range pageInCode.FindAllStringSubmatch(readPage(t, path), -1) {
			if _, err := os.Stat(filepath.Join("..", m[1])); err != nil {
				t.Errorf("%s names %s, which does not exist", path, m[0])
			} else if m[2] != "" && !hasHeading(readPage(t, m[1]), m[2]) {
				t.Errorf("%s names %s, which has no such heading", path, m[0])
			}
		}
	}
}

// TestMessagesSayHowToOpenPages fails on a message with a bare path, which someone without the source cannot follow.
func TestMessagesSayHowToOpenPages(t *testing.T) {
	for path, literals := range stringLiterals(t) {
		if !isUserFacing(path) {
			continue
		}
		for _, text := range literals {
			if strings.HasPrefix(text, "# ") { // setup recognizes its files by their first comment
				continue
			}
			for _, got := range pageInCode.FindAllString(strings.ReplaceAll(text, "doproxy help docs/", ""), -1) {
				t.Errorf("%s: got %s, want `doproxy help %[2]s`", path, got)
			}
		}
	}
}

// readPage returns a page without its code blocks.
func readPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", path))
	if err != nil {
		t.Fatal(err)
	}
	return codeBlock.ReplaceAllString(string(text), "")
}

func hasHeading(page, anchor string) bool { return manual.Section(page, anchor) != "" }
