package released

import (
	_ "embed" // of the commit
	"path/filepath"
	"strings"
	"testing"
)

// commit is the latest release. The Makefile reads it too.
//
//go:embed commits.txt
var commit string

// Version is a released commit.
type Version string

// Newest returns the latest release, which is the only version that tests build and run.
func Newest() Version { return Version(strings.TrimSpace(commit)) }

// Name returns the abbreviated commit, which names its fixtures.
func (v Version) Name() string { return string(v[:8]) }

// Program returns the path below bin/ at which `make released` builds a program of this version: doproxy, dosim or raft.test.
func (v Version) Program(name string) string { return filepath.Join("released", string(v), name) }

// RunFixtures runs a subtest for each file that matches a pattern, named after the commit that wrote the file. It fails if none matches.
func RunFixtures(t *testing.T, pattern string, test func(t *testing.T, file string)) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}

	for _, file := range files {
		name, _, _ := strings.Cut(filepath.Base(file), ".")
		t.Run(name, func(t *testing.T) { test(t, file) })
	}
}
