//test:schedule quiet
package process

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

func TestFilesBeside(t *testing.T) {
	const environment = `Environment="CONFIG=/etc/haproxy/haproxy.cfg" "CONFIGDIR=/etc/haproxy/conf.d/" "PIDFILE=/run/haproxy.pid"` + "\n"
	for command, want := range map[string][]string{
		"-Ws -f $CONFIG -p $PIDFILE $EXTRAOPTS":                         nil,
		"-Ws -f $CONFIG -f $CONFIGDIR -p $PIDFILE $EXTRAOPTS":           {"/etc/haproxy/conf.d/"},
		"-Ws -f /etc/haproxy/haproxy.cfg -f /etc/haproxy/conf.d -p pid": {"/etc/haproxy/conf.d"},
	} {
		if got := filesBeside(environment + "ExecStart=/usr/sbin/haproxy " + command + "\n"); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

// TestCheckSeesOtherFiles: a file is rejected that HAProxy cannot load together with what its unit names too.
func TestCheckSeesOtherFiles(t *testing.T) {
	binary := need.Installed(t, "haproxy")
	dir := t.TempDir()
	file, other := filepath.Join(dir, "doproxy.cfg"), filepath.Join(dir, "other.cfg")
	const frontend = "defaults\n  timeout client 1s\n  timeout connect 1s\n  timeout server 1s\nlisten web\n  bind 127.0.0.1:8080\n"
	for name, text := range map[string]string{file: frontend, other: "broken\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := CheckFile(t.Context(), binary, file); err != nil {
		t.Errorf("alone: %v", err)
	}
	if err := CheckFile(t.Context(), binary, file, other); err == nil || !strings.Contains(err.Error(), "other.cfg") {
		t.Errorf("with the other: %v", err)
	}
}
