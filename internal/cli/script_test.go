package cli

import (
	"os"
	"strings"
	"testing"
)

func TestOverviewBesideTheScript(t *testing.T) {
	b := newBench(t)
	t.Chdir(t.TempDir())
	for file, want := range map[string]bool{"pools: []\n": false, "droplet_options:\n  region: nyc3\n": true} {
		if err := os.WriteFile("doproxy.yml", []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(b.run("--help").out, "docs/migrating.md"); got != want {
			t.Errorf("beside %q, the overview names the migration guide: got %v, want %v", file, got, want)
		}
	}
}
