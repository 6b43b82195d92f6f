package deploy_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/need"
)

// TestExposure: `systemd-analyze security` finds little that the units leave open. Its
// figures go from 0 to 100 here, which it prints as 0.0 to 10.0. HAProxy's own unit is
// judged with doproxy's drop-in.
//
//test:tier full (systemd)
func TestExposure(t *testing.T) {
	analyze := need.Installed(t, "systemd-analyze")
	root := t.TempDir()
	units := filepath.Join(root, "etc/systemd/system")
	put := func(name string, text []byte) {
		path := filepath.Join(units, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// Units refer to these by default.
	for _, target := range []string{"sysinit", "basic", "shutdown", "sockets", "multi-user", "network-online"} {
		put(target+".target", []byte("[Unit]\nDescription="+target+"\n"))
	}
	for _, name := range []string{"doproxy.service", "doproxy-check@.service", "doproxy-check.socket"} {
		put(name, []byte(read(t, name)))
	}
	most := map[string]string{"doproxy.service": "14", "doproxy-check@.service": "22"}
	if packaged, err := os.ReadFile("/lib/systemd/system/haproxy.service"); err == nil {
		put("haproxy.service", packaged)
		put("haproxy.service.d/doproxy.conf", []byte(read(t, "haproxy-override.conf")))
		most["haproxy.service"] = "29"
	} else {
		t.Logf("HAProxy's own unit is not here: %v", err)
	}
	for unit, threshold := range most {
		cmd := exec.Command(analyze, "security", "--no-pager", "--offline=true", "--threshold="+threshold, "--root="+root, unit)
		var stdout, stderr bytes.Buffer
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		if err := cmd.Run(); err != nil && strings.Contains(stderr.String(), "unrecognized option") {
			t.Skip("this systemd-analyze judges no files: version 250 does")
		} else if err != nil || !strings.Contains(stdout.String(), "Overall exposure level") {
			t.Errorf("%s: %v\n%s%s", unit, err, stdout.String(), stderr.String())
		}
		if strings.Contains(stderr.String(), "ignoring") {
			t.Errorf("%s has lines that systemd ignores:\n%s", unit, stderr.String())
		}
	}
}

// etcd's unit is not started until it has a quorum, and an operator needs the agent most while it has none.
func TestAgentDoesNotWaitForEtcd(t *testing.T) {
	for line := range strings.Lines(read(t, "doproxy.service")) {
		if strings.HasPrefix(line, "After=") && strings.Contains(line, " etcd.service") {
			t.Errorf("got %q, want no ordering after etcd.service", line)
		}
	}
}
