package launch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
)

func TestScriptsOwnDirectivesNeedAgreement(t *testing.T) {
	const deny = "http-request deny if { path_beg /health }"
	w := newWorld(t, dosim.Options{})
	file := w.file("droplet_options: {hostname_prefix: auto-nginx, region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}\n")
	if err := os.WriteFile(filepath.Join(w.home, "haproxy.cfg"), []byte("frontend www-http\n  "+deny+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	w.refuses(cli.ExitUsage, []string{"--nodes", "1", "--yes", file}, deny, "--drop-directives")
	if _, errs := w.must("--dry-run", file); !strings.Contains(errs, deny) {
		t.Errorf("a dry run: got %q, want %q in it", errs, deny)
	}

	terminal := terminaltest.New(200)
	code := w.execute(t.Context(), strings.NewReader("n\n"), terminal, terminal, []string{"launch", "--program", "/bin/true", "--yes", file})
	if want := "Continue without these directives?"; code == 0 || !strings.Contains(terminal.String(), want) {
		t.Errorf("in a terminal: got exit code %d and %q, want a failure after %q", code, terminal, want)
	}

	w.must("--nodes", "1", "--yes", "--drop-directives", file)
	if _, errs := w.must("--yes", file); strings.Contains(errs, deny) {
		t.Errorf("an existing cluster: got %q, want no directives", errs)
	}
}
