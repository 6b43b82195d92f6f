package launch

import (
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
)

// buildWith returns an executable that has the name of doproxy's main package, and ends with a list of features.
func buildWith(t *testing.T, features string) string {
	t.Helper()
	binary, err := os.ReadFile("/bin/true")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "doproxy")
	if err := os.WriteFile(file, append(binary, "path\tgithub.com/doproxy/doproxy/cmd/doproxy\n"+features...), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestEarlierProgramIsRejected(t *testing.T) {
	w := newWorld(t, dosim.Options{})
	earlier := buildWith(t, "pools/template.container.stop_signal\n")
	for _, flag := range []string{"--dry-run", "--yes"} {
		got := w.refuses(cli.ExitRefused, []string{flag, "--region", "nyc3", "--program", earlier, w.file("")})
		if want := "docs/upgrading.md#earlier-builds"; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", flag, got, want)
		}
	}
	for kind, have := range w.account() {
		t.Errorf("the account has %s %v, want nothing", kind, have)
	}
}

func TestLaterProgramsAreAccepted(t *testing.T) {
	// The name is joined at run time, so that only the code under test puts it in this executable.
	lastFeature := path.Join("pools", "rename.held")
	if _, err := loadProgram(buildWith(t, lastFeature+"\n")); err != nil {
		t.Errorf("aa59ee90: got %v, want no error", err)
	}

	own, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	if isEarlierBuild(own) {
		t.Error("this version counts as an earlier build, want a supported one")
	}
}
