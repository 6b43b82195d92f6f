package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

func TestLaunchedNodesGetTheScriptsTimeouts(t *testing.T) {
	const legacy = "droplet_options: {hostname_prefix: auto-nginx, region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}\n"
	withTimeout := func(timeout string) string {
		return "frontend www-http\nbackend www-backend\n timeout server " + timeout + "\n server www-7 10.0.0.7:80 check # id:7, hostname:a\n"
	}
	for name, test := range map[string]struct {
		keys, generated, installed string
		want                       time.Duration
	}{
		"no haproxy.cfg":     {legacy, "", "", 50 * time.Second},
		"beside the file":    {legacy, withTimeout("2m"), "", 2 * time.Minute},
		"installed":          {legacy, withTimeout("2m"), withTimeout("3m"), 3 * time.Minute},
		"another's HAProxy":  {legacy, withTimeout("2m"), "defaults\n timeout server 1s\nfrontend other\n", 2 * time.Minute},
		"set in doproxy.yml": {legacy + "haproxy: {timeouts: {server: 9s}}\n", withTimeout("2m"), "", 9 * time.Second},
		"not the script's":   {"", withTimeout("2m"), withTimeout("3m"), 0},
	} {
		dir, etc := t.TempDir(), t.TempDir()
		file := filepath.Join(dir, "doproxy.yml")
		for path, text := range map[string]string{
			file: test.keys + "haproxy_cfg_path: " + etc, dir + "/haproxy.cfg": test.generated, etc + "/haproxy.cfg": test.installed,
		} {
			if text == "" {
				continue
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		if got := launchedTimeouts(t, file).Server; got != test.want {
			t.Errorf("%s: got the server timeout %v, want %v", name, got, test.want)
		}
	}
}

// launchedTimeouts returns the timeouts in the file that launch gives to its first node.
func launchedTimeouts(t *testing.T, file string) haproxy.Timeouts {
	t.Helper()
	shared, err := LoadShared(file)
	if err != nil {
		t.Fatal(err)
	}
	text, err := shared.YAML(nil)
	if err != nil {
		t.Fatal(err)
	}
	f, err := Decode(file, text)
	if err != nil {
		t.Fatal(err)
	}
	return f.HAProxy.Timeouts
}

func TestAddTimeoutsKeepsOtherLines(t *testing.T) {
	const added = "haproxy:\n  timeouts:\n    server: 50s\n"
	for file, want := range map[string]string{
		"# mine\nnode: a":                   "# mine\nnode: a\n" + added,
		"haproxy: # a\n# b\n    log: off\n": "haproxy: # a\n# b\n    timeouts:\n        server: 50s\n    log: off\n",
		"haproxy: {timeouts: {server: 9s}}": "haproxy: {timeouts: {server: 9s}}",
		"haproxy: {log: off}\n":             "doproxy.yml lacks the script's timeouts, and they cannot be added automatically:\n" + added,
		"haproxy:\n  timeouts: {queue: 1s}\n": "doproxy.yml lacks the script's timeouts, and they cannot be added automatically:\n" +
			added + "    queue: 1s",
	} {
		edited, err := AddTimeouts("doproxy.yml", []byte(file), haproxy.Timeouts{Server: 50 * time.Second})
		got := string(edited)
		if err != nil {
			got = fmt.Sprint(err)
		}
		if strings.TrimSpace(got) != strings.TrimSpace(want) {
			t.Errorf("%q: got %q, want %q", file, got, want)
		}
	}
}
