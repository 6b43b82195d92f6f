package config

import (
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/released"
	"github.com/doproxy/doproxy/inventory/schema"
)

// TestReleasedFile: the file of each released version, which sets all keys that can be set together, is accepted unchanged.
func TestReleasedFile(t *testing.T) {
	if released.IsRecording() {
		if err := os.WriteFile("testdata/released/"+released.Newest().Name()+".yml", uncommentedExample(t), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	released.RunFixtures(t, "testdata/released/*.yml", func(t *testing.T, file string) {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		mustParse(t, string(data), docsWorld())
	})
}

// uncommentedExample returns deploy/doproxy.yml with all its keys enabled and without its prose. TestExample checks that it lacks no key.
func uncommentedExample(t *testing.T) []byte {
	t.Helper()
	data, err := os.ReadFile(example)
	if err != nil {
		t.Fatal(err)
	}
	data = regexp.MustCompile(`(?m)^( *)#((?: *- |(?:  +)?[a-z_0-9]+:).*|  +#.*)$`).ReplaceAll(data, []byte("$1$2"))
	return regexp.MustCompile(`(?m)^ *(#( .*)?)?\n`).ReplaceAll(data, nil)
}

// TestReleasedKeys: every key of doproxy.yml stays, with its default and the words that it accepts.
func TestReleasedKeys(t *testing.T) {
	root := reflect.TypeFor[File]()
	released.Check(t, "testdata/released/keys.txt", append(keysOf(root, ""), keyValues(root, "")...))
}

// keyValues lists the defaults and the accepted words of the keys below a path.
func keyValues(t reflect.Type, path string) (lines []string) {
	for _, f := range schema.Of(t) {
		at := join(path, f.Name)
		if f.IsStruct() {
			if f.IsList() {
				at += "[]"
			}
			lines = append(lines, keyValues(f.Type, at)...)
		}
		if value := f.Tag.Get("default"); value != "" {
			lines = append(lines, at+" defaults to "+value)
		}
		for i, word := range f.OneOf {
			if lines = append(lines, at+" accepts "+word); i == 0 && f.Default.IsValid() && f.Tag.Get("default") == "" {
				lines = append(lines, at+" defaults to "+word)
			}
		}
	}
	return lines
}
