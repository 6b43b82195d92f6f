package docs_test

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// repositoryFiles returns the paths of the repository's files that match, from its root. It needs no git.
func repositoryFiles(t *testing.T, match func(path string) bool) (paths []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(".."), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && (strings.HasPrefix(d.Name(), ".") || slices.Contains([]string{"bin", "node_modules", "testdata"}, d.Name())):
			return fs.SkipDir
		case d.Type().IsRegular() && match(path):
			paths = append(paths, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}
