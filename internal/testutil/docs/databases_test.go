package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestDatabaseTrustsOwnTag checks that the guide trusts only a tag that it gives to the pool. Other clusters share doproxy's pool tags.
func TestDatabaseTrustsOwnTag(t *testing.T) {
	text, err := os.ReadFile("../docs/databases.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	rules := regexp.MustCompile(`--rule tag:(\S+)`).FindAllStringSubmatch(page, -1)
	if len(rules) == 0 {
		t.Fatal("the guide trusts no tag")
	}
	for _, rule := range rules {
		if want := "tags: [" + rule[1] + "]"; !strings.Contains(page, want) {
			t.Errorf("the guide trusts the tag %s, but has no template with %q", rule[1], want)
		}
	}
}
