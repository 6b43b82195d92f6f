package manual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestRead(t *testing.T) {
	const (
		first = "## The leader's `clock`\n\n```sh\n# a comment\n```\n\n### Details\n\n"
		last  = "## Last\n\nText.\n"
		page  = "# Title\n\n" + first + last
	)
	pages := fstest.MapFS{"README.md": {Data: []byte("index")}, "A.md": {Data: []byte(page)}}
	for reference, want := range map[string]string{
		"docs":                        "index",
		"docs/":                       "index",
		"docs/A":                      page,
		"docs/A.md":                   page,
		"docs/A.md#the-leaders-clock": first,
		"docs/A.md#a-comment":         page,
		"A.md#last":                   last,
	} {
		if !IsReference(reference) {
			t.Errorf("IsReference(%q): got false, want true", reference)
		}
		if got, err := Read(pages, reference); got != want {
			t.Errorf("%s: got %q (%v), want %q", reference, got, err, want)
		}
	}
	for _, reference := range []string{"docs/B.md", "../A.md"} {
		if _, err := Read(pages, reference); err == nil || !strings.Contains(err.Error(), "`doproxy help docs`") {
			t.Errorf("%s: got %v, want an error that names the index", reference, err)
		}
	}
}

func TestBeside(t *testing.T) {
	for dir, want := range map[string]bool{"share/doproxy/docs": true, "docs": true, "other": false} {
		prefix := t.TempDir()
		if err := os.CopyFS(prefix, fstest.MapFS{"bin/doproxy": {}, dir + "/README.md": {}}); err != nil {
			t.Fatal(err)
		}
		link := filepath.Join(t.TempDir(), "doproxy")
		if err := os.Symlink(prefix+"/bin/doproxy", link); err != nil {
			t.Fatal(err)
		}
		if _, err := Beside(link); (err == nil) != want {
			t.Errorf("a manual in %s: got the error %v, want found: %t", dir, err, want)
		}
	}
}
