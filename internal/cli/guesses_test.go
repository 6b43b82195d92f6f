package cli

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
)

// TestGuessedCommands checks that what people type from habit works, or names the right command.
func TestGuessedCommands(t *testing.T) {
	for _, c := range []struct {
		line string
		exit int
		want string
	}{
		{"ls", ExitOK, "0) auto-nginx-0"},
		{"pool ls", ExitOK, "web: wanted 2"},
		{"status web", ExitOK, "web: wanted 2"},
		{"status web", ExitOK, "auto-nginx-1 (pvt ip"},
		{"status web -o table", ExitOK, "PRIVATE IP"},
		{"status web --json", ExitOK, `"name": "pools/web"`},
		{"status wbe", ExitNotFound, "did you mean web?"},
		{"status web --events 3", ExitUsage, "`doproxy events web`"},
		{"node show lb1", ExitOK, "node: lb1 ("},
		{"node show lb1 -o table", ExitOK, "haproxy_version"},
		{"droplet show 0", ExitStale, "`doproxy droplet list` first"},
		{"droplet show a/b", ExitUsage, "is not a droplet's hostname"},
		{"droplet show 99999999", ExitNotFound, "no droplet with the ID 99999999"},
		{"stop web", ExitUsage, "`doproxy scale POOL 0`"},
		{"config", ExitUsage, "`doproxy pool show POOL -o yaml`"},
		{"login", ExitUsage, "`doproxy access join`"},
		{"maintenance web", ExitUsage, "`doproxy maintenance --help`"},
		{"env set A=b", ExitUsage, "template.container.env"},
		{"domains add www.example.com", ExitUsage, "backend.hosts"},
		{"secrets import", ExitUsage, "`doproxy secret set POOL -f FILE`"},
		{"open", ExitUsage, "`doproxy status`"},
		{"console", ExitUsage, "`doproxy run POOL -- COMMAND`"},
		{"validate", ExitUsage, "`doproxy apply FILE --dry-run`"},
		{"help workers", ExitOK, "worker: true"},
		{"help workers", ExitOK, "from: web"},
		{"help workers", ExitOK, "release_command"},
		{"stop --json", ExitUsage, `{"error":`},
		{"scale web", ExitUsage, "the number of droplets is missing, as in `doproxy scale web 3`"},
		{"apply", ExitUsage, "FILE is missing, and there is no pools.yml here"},
		{"certs", ExitOK, "`doproxy https list`"},
		{"certs add www.example.com", ExitUsage, "`doproxy help tls`"},
		{"https add www.example.com", ExitUsage, "add the name to a pool's backend.hosts"},
	} {
		got := newBench(t).run(strings.Fields(c.line)...)
		if got.exit != c.exit || !strings.Contains(got.out+got.err, c.want) {
			t.Errorf("doproxy %s: got %+v, want exit code %d and %q", c.line, got, c.exit, c.want)
		}
	}
}

// TestGuessesAreNotCommands keeps the advice for a guess from outliving a new command of that name.
func TestGuessesAreNotCommands(t *testing.T) {
	b := newBench(t)
	for line, want := range guesses {
		if got := b.run(strings.Fields(line)...); !strings.Contains(got.err, want) {
			t.Errorf("doproxy %s: got %+v, want %q", line, got, want)
		}
	}
}

func TestFileFlagReachesTheCommand(t *testing.T) {
	for _, args := range [][]string{{"web.yml"}, {"-f", "web.yml"}, {"--file=web.yml"}} {
		var got string
		cmd := &cobra.Command{Use: "launch [FILE]", Args: cobra.MaximumNArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			got = strings.Join(args, " ")
			return nil
		}}
		AcceptFileFlag(cmd)
		if Execute(t.Context(), cmd, args); got != "web.yml" {
			t.Errorf("%v: got the arguments %q, want web.yml", args, got)
		}
	}
}

func TestApplyTakesAnArgument(t *testing.T) {
	file := filepath.Join(t.TempDir(), "web.yml")
	if err := os.WriteFile(file, []byte("{name: api, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, want := newBench(t).run("apply", file, "--dry-run"), newBench(t).run("apply", "-f", file, "--dry-run")
	if got != want || got.exit != ExitOK {
		t.Errorf("got %+v, want %+v and exit code 0", got, want)
	}
}

func TestVersionOnWorkstation(t *testing.T) {
	for _, path := range []string{"/etc/doproxy/doproxy.yml", "/run/doproxy/doproxy.sock"} {
		if _, err := os.Stat(path); err == nil {
			t.Skip("this machine has an agent")
		}
	}
	for args, want := range map[string]int{
		"version": ExitOK, "version --context local": ExitUnavailable, "version --server unix:///none": ExitUnavailable,
	} {
		var out strings.Builder
		root := newRoot(Options{
			Getenv: func(string) string { return "" },
			Dial:   func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ENOENT },
		})
		root.SetOut(&out)
		root.SetErr(io.Discard)
		if got := Execute(t.Context(), root, strings.Fields(args)); got != want {
			t.Errorf("%s: got exit code %d, want %d", args, got, want)
		}
		if got, want := out.String(), "client: 1.2.3\n"; got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
