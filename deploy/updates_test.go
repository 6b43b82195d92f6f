package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// lockedApt is an apt-get whose first $LOCKED updates find the lists locked. It then prints $ERROR and fails, if that is set.
const lockedApt = `#!/bin/sh
case "$*" in *--download-only*) exit ;; *upgrade) exec touch "$ROOT/upgraded" ;; esac
echo >>"$ROOT/updates"
if [ "$(wc -l <"$ROOT/updates")" -le "$LOCKED" ]; then
	ERROR='E: Could not get lock /var/lib/apt/lists/lock'
fi
[ -z "$ERROR" ] || { echo "$ERROR" >&2; exit 100; }
`

// installUpdates runs os-updates with an apt-get, and with its files in a folder that it returns.
func installUpdates(t *testing.T, apt, seconds string, env ...string) (dir, out string) {
	t.Helper()
	dir = t.TempDir()
	for name, script := range map[string]string{"apt-get": apt, "dpkg": "#!/bin/sh\n", "sleep": "#!/bin/sh\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	confine := strings.NewReplacer("/var/lib/doproxy-updates", dir+"/state", "/run/lock/", dir+"/", "/run/doproxy-", dir+"/",
		"/etc/apt/apt.conf.d/", dir+"/")

	cmd := exec.CommandContext(t.Context(), "sh", "-c", confine.Replace(read(t, "os-updates")), "os-updates", "install", seconds)
	cmd.Env = append([]string{"PATH=" + dir + ":" + os.Getenv("PATH"), "ROOT=" + dir}, env...)
	printed, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return dir, string(printed)
}

func TestUpdatesWaitForAptLock(t *testing.T) {
	for name, test := range map[string]struct {
		env  []string
		want string
	}{
		"released":              {[]string{"LOCKED=2"}, ""},
		"never released":        {[]string{"LOCKED=1000"}, "failed E: Could not get lock /var/lib/apt/lists/lock\n"},
		"released, then broken": {[]string{"LOCKED=2", "ERROR=E: not signed"}, "failed E: not signed\n"},
	} {
		dir, got := installUpdates(t, lockedApt, "300", test.env...)
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
		if _, err := os.Stat(filepath.Join(dir, "upgraded")); err != nil {
			t.Errorf("%s: got no upgrade, want one with the lists that apt has: %v", name, err)
		}
	}
}

// slowApt is an apt-get whose installation lasts until $ROOT/proceed exists, or the test has ended.
const slowApt = `#!/bin/sh
case "$*" in *update | *--download-only*) exit ;; esac
while [ -d "$ROOT" ] && [ ! -e "$ROOT/proceed" ]; do /bin/sleep 0.05; done
`

func TestSlowUpdatesAreNotKilled(t *testing.T) {
	dir, got := installUpdates(t, slowApt, "2")
	if want := "failed apt did not finish within 2 seconds\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	if err := os.WriteFile(filepath.Join(dir, "proceed"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		if _, err := os.Stat(filepath.Join(dir, "state", "failed")); err != nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("the failure is still recorded, want the installation to finish in the background")
		}
	}
}
