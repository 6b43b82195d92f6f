package released

import (
	_ "embed" // of the list
	"path/filepath"
	"strings"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// commits lists the released commits, the oldest first. The Makefile reads it too.
//
//go:embed commits.txt
var commits string

// Version is a released commit.
type Version string

// Versions returns all released versions, the oldest first.
func Versions() (all []Version) {
	for commit := range strings.FieldsSeq(commits) {
		all = append(all, Version(commit))
	}
	return all
}

// Sample returns the versions on which to run whole clusters: all of them, or while sampling only the newest.
func Sample() []Version {
	if need.IsSampling() {
		return []Version{Newest()}
	}
	return Versions()
}

// Oldest returns the first released version.
func Oldest() Version { return Versions()[0] }

// Newest returns the last released version.
func Newest() Version { return Versions()[len(Versions())-1] }

// Name returns the abbreviated commit, which names subtests and golden files.
func (v Version) Name() string { return string(v[:8]) }

// Program returns the path below bin/ at which `make released` builds a program of this version: doproxy, dosim or raft.test.
func (v Version) Program(name string) string { return filepath.Join("released", string(v), name) }
