package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// neededGo returns the release of Go that go.mod requires, such as "Go 1.26".
func neededGo(t *testing.T) string {
	t.Helper()
	return "Go " + regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readPage(t, "go.mod"))[1]
}

func TestPagesNameTheGoVersion(t *testing.T) {
	want := neededGo(t) + " or later"
	for _, page := range []string{"README.md", "CONTRIBUTING.md", "docs/installation.md"} {
		if !strings.Contains(readPage(t, page), want) {
			t.Errorf("%s does not say %q, which go.mod requires", page, want)
		}
	}
}

// TestMakeSaysWhichGoToInstall runs the README's commands with go commands that cannot build doproxy.
func TestMakeSaysWhichGoToInstall(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"none":        {"", "Go is not installed"},
		"Debian 12's": {"echo go version go1.19.8 linux/amd64", "is Go 1.19.8, which is too old"},
		"one digit":   {"echo go version go1.9 linux/amd64", "is Go 1.9, which is too old"},
		"offline":     {`[ "$GOTOOLCHAIN" = local ] && echo go version go1.22.2 linux/amd64`, "is Go 1.22.2, which is too old"},
	} {
		t.Run(name, func(t *testing.T) {
			goCommand := filepath.Join(t.TempDir(), "go")
			if c.script != "" {
				if err := os.WriteFile(goCommand, []byte("#!/bin/sh\n"+c.script+"\n"), 0o700); err != nil {
					t.Fatal(err)
				}
			}

			checkMakeFails(t, goCommand, "demo", c.want)
			checkMakeFails(t, goCommand, "test", c.want)
		})
	}
}

func checkMakeFails(t *testing.T, goCommand, target, reason string) {
	t.Helper()
	cmd := exec.Command(need.Installed(t, "make"), "--dry-run", "-C", "..", "GO="+goCommand, target)
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "GOTOOLCHAIN=auto")

	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("make %s succeeded, want a failure", target)
	}
	for _, want := range []string{reason, "Install " + neededGo(t)} {
		if !strings.Contains(string(out), want) {
			t.Errorf("make %s printed\n%s\nwant %q", target, out, want)
		}
	}
}
