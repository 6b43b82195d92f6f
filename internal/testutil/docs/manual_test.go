package docs_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// movedPages exist only because released programs and alert rules link to them.
var movedPages = []string{"docs/guide.md", "docs/operations.md", "docs/rollouts.md"}

func manualPages(t *testing.T) []string {
	t.Helper()
	return repositoryFiles(t, func(path string) bool {
		return filepath.Dir(path) == "docs" && filepath.Ext(path) == ".md" && path != "docs/README.md" && !slices.Contains(movedPages, path)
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

// TestReleasedLinks keeps the pages and anchors that released programs and alert rules print.
func TestReleasedLinks(t *testing.T) {
	for name := range strings.FieldsSeq("audit autoscaling configuration events guide pools rollouts security storage") {
		if page := "docs/" + name + ".md"; !link.MatchString(readPage(t, page)) {
			t.Errorf("%s does not link to the rest of the manual", page)
		}
	}
	if !hasHeading(readPage(t, "docs/storage.md"), "etcd-authentication") {
		t.Error("docs/storage.md lacks the anchor etcd-authentication")
	}
	page := readPage(t, "docs/operations.md")
	for anchor := range strings.FieldsSeq(`a-certificate-ends a-limit-is-reached a-node-dies a-reserved-ip a-rollout-hangs
		all-load-balancers-are-lost digitalocean haproxy-dies haproxy-refuses-its-configuration pause-everything pools-and-droplets
		the-scale-in-guard-holds-something the-store-has-no-leader the-store-is-lost-for-good the-store-takes-no-changes`) {
		if !hasHeading(page, anchor) {
			t.Errorf("docs/operations.md lacks the anchor %s", anchor)
		}
	}
}
