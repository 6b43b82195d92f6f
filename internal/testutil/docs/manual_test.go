package docs_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func manualPages(t *testing.T) []string {
	t.Helper()
	return repositoryFiles(t, func(path string) bool {
		return filepath.Dir(path) == "docs" && filepath.Ext(path) == ".md" && path != "docs/README.md"
	})
}

func TestIndexListsEveryPage(t *testing.T) {
	index := readPage(t, "docs/README.md")
	for _, page := range manualPages(t) {
		if !strings.Contains(index, "]("+filepath.Base(page)+")") {
			t.Errorf("docs/README.md does not link to %s", page)
		}
	}
}

// TestContents fails on a section that is missing from its page's contents. Pages with under five sections need none.
func TestContents(t *testing.T) {
	section := regexp.MustCompile(`(?m)^## (.+)$`)
	for _, page := range manualPages(t) {
		text := readPage(t, page)
		sections := section.FindAllStringSubmatch(text, -1)
		if len(sections) < 5 && !strings.Contains(text, "**Contents**") {
			continue
		}
		for _, title := range sections {
			if !strings.Contains(text, "\n- ["+title[1]+"](#") {
				t.Errorf("the contents of %s lack %q", page, title[1])
			}
		}
	}
}
