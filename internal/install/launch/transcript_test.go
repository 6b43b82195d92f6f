package launch

import (
	"flag"
	"fmt"
	"io"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/container/registry/registrysim"
	"github.com/doproxy/doproxy/internal/testutil/terminaltest"
)

var update = flag.Bool("update", false, "rewrite the transcript")

// yes answers a prompt, and echoes the answer as a terminal does.
type yes struct{ terminal io.Writer }

func (y yes) Read(p []byte) (int, error) {
	_, _ = io.WriteString(y.terminal, "y\n")
	return copy(p, "y\n"), io.EOF
}

// TestTutorialTranscript records the tutorial's first and last command. Package test/transcript has those in between.
// The machines are models without an agent, so the row "store" differs from that of a real cluster.
func TestTutorialTranscript(t *testing.T) {
	w := newWorld(t, dosim.Options{}.AsNewAccount())
	server := httptest.NewServer(registrysim.New(80))
	defer server.Close()
	w.registry = server.Listener.Addr().String()

	steps := terminaltest.Steps(t, "../../../docs/tutorial.md", "")
	file := w.file(strings.Replace(steps[0].YAML, "nginx", `"`+w.registry+`/nginx"`, 1))
	w.raiseDropletLimit(file)

	var transcript strings.Builder
	for _, step := range steps {
		args := strings.Fields(strings.Replace(step.Command, "web.yml", file+" --program /bin/true", 1))
		if !strings.HasPrefix(step.Command, "doproxy launch") && !strings.HasPrefix(step.Command, "doproxy cluster delete") {
			continue
		}
		terminal := terminaltest.New(120)
		if code := w.execute(t.Context(), yes{terminal}, terminal, terminal, args[1:]); code != 0 {
			t.Fatalf("%s: exit code %d, want 0:\n%s", step.Command, code, terminal)
		}
		screen := withoutChance(strings.ReplaceAll(terminal.String(), w.registry+"/", ""))
		step.CheckShown(t, screen)
		fmt.Fprintf(&transcript, "$ %s\n%s\n", step.Command, screen)
	}
	terminaltest.Golden(t, "testdata/tutorial.txt", transcript.String(), *update)
}

var (
	loopbackIP = regexp.MustCompile(`\b127(\.\d+){3}\b`)
	randomID   = regexp.MustCompile(`\b3\d{8}\b|\b127(-\d+){3}\b|([0-9a-f]{2}:){15}[0-9a-f]{2}`) // of a droplet, an address or a key
	stepRows   = regexp.MustCompile(`(?m)(^  ● .*\n)+`)
	stepTime   = regexp.MustCompile(`  \d+[sm] +`)
)

// withoutChance replaces the times, IDs and addresses on a screen, and sorts the rows of steps, which start concurrently.
func withoutChance(screen string) string {
	screen = stepRows.ReplaceAllStringFunc(screen, func(rows string) string {
		return strings.Join(slices.Sorted(strings.Lines(stepTime.ReplaceAllString(rows, "  Ns  "))), "")
	})
	screen = randomID.ReplaceAllString(screen, "ID")
	return terminaltest.WithoutTimes(loopbackIP.ReplaceAllString(screen, "203.0.113.10"))
}
