// Package need finds the programs that tests run. A test that lacks one skips and names the make target that provides it. Under
// `make test` it fails instead.
package need

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Installed returns the path of a program from the system's packages.
func Installed(tb testing.TB, name string) string {
	tb.Helper()
	checkTier(tb, name)

	for _, candidate := range []string{name, filepath.Join("/usr/sbin", name)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	Missing(tb, name, "test-dependencies")
	return ""
}

// Built returns the absolute path of a file that the Makefile puts into bin/, or of the same file in $DOPROXY_BIN.
func Built(tb testing.TB, name string) string {
	tb.Helper()
	checkTier(tb, name)

	path, err := filepath.Abs(filepath.Join(binDir(), name))
	if err == nil {
		_, err = os.Stat(path)
	}
	if err == nil {
		return path
	}
	target := "bin/" + name
	switch first, _, _ := strings.Cut(name, "/"); first {
	case "doproxy", "dosim":
		target = "build"
	case "package", "released", "examples":
		target = first
	}
	Missing(tb, "bin/"+name, target)
	return ""
}

// Missing ends a test that lacks something that a make target provides.
func Missing(tb testing.TB, what, target string) {
	tb.Helper()
	end := tb.Skipf
	if os.Getenv("DOPROXY_PROGRAMS_REQUIRED") != "" {
		end = tb.Fatalf
	}
	end("this test needs %s: run `make %s`", what, target)
}

func binDir() string {
	if dir := os.Getenv("DOPROXY_BIN"); dir != "" {
		return dir
	}
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return filepath.Join(dir, "bin")
		}
	}
	return "bin"
}
