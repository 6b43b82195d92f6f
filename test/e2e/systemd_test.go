package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/cloud/dosim/machine/machinetest"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

const onSystemd = `token_file: /etc/doproxy/token
digitalocean: {url: "http://127.0.0.1:4000"}
haproxy:
  certificate: /etc/ssl/private/site.pem
  audit_interval: 1s
`

const probeUnits = `[Unit]
Requires=haproxy.service doproxy.service probe.service
DefaultDependencies=no
`

const probeService = `[Unit]
After=doproxy.service
[Service]
Type=oneshot
ExecStart=/bin/bash /probe.sh
`

// isolated are the arguments of unshare for a machine within this one.
var isolated = []string{"--fork", "--pid", "--kill-child", "--mount", "--ipc", "--uts", "--cgroup"}

// TestUnitsOnSystemd: a real systemd starts HAProxy's packaged unit and doproxy's, as
// doproxy-node-setup prepares the machine. The agent takes HAProxy over, notices a renewed
// certificate that only root reads, and finds everything again after restarts.
func TestUnitsOnSystemd(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a whole systemd")
	}
	program(t, "doproxy")
	t.Run("this machine", func(t *testing.T) {
		t.Parallel()
		for _, needed := range []string{"/lib/systemd/systemd", "/lib/systemd/system/haproxy.service"} {
			if _, err := os.Stat(needed); err != nil {
				need.Missing(t, needed, "test-dependencies")
			}
		}
		probeUnitsOn(t, "/")
	})
	t.Run("Debian 13", func(t *testing.T) {
		t.Parallel()
		machinetest.Require(t)
		base, err := machine.BuildBase(t.Context(), machine.DefaultCache(), machine.Debian13)
		if err != nil {
			t.Fatal(err)
		}
		probeUnitsOn(t, base)
	})
}

// ownControlGroup returns a name for a machine's control group, and removes that group when the test ends.
func ownControlGroup(t *testing.T) string {
	name := "doproxy-test-" + rand.Text()
	t.Cleanup(func() {
		remove := "mount -t cgroup2 none /mnt && find /mnt/" + name + " -depth -type d -delete"
		if out, err := exec.Command("unshare", append(isolated, "sh", "-c", remove)...).CombinedOutput(); err != nil {
			t.Logf("the control group %s remains: %v: %s", name, err, out)
		}
	})
	return name
}

// probeUnitsOn boots a copy of the system in a folder, and checks what testdata/systemd/probe.sh finds there.
func probeUnitsOn(t *testing.T, system string) {
	if out, err := exec.Command("unshare", append(isolated, "mount", "-t", "tmpfs", "tmpfs", "/mnt")...).CombinedOutput(); err != nil {
		t.Skipf("this machine starts no other within it: %v: %s", err, out)
	}
	dir := t.TempDir()
	put := func(name, text string, mode os.FileMode) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
	}
	install := func(source, name string, mode os.FileMode) {
		t.Helper()
		text, err := os.ReadFile(source)
		if err != nil {
			t.Fatal(err)
		}
		put("root/"+name, string(text), mode)
	}
	put("result/log", "", 0o644)
	install("testdata/systemd/probe.sh", "probe.sh", 0o755)
	install(program(t, "doproxy"), "usr/bin/doproxy", 0o755)
	install(program(t, "dosim"), "usr/bin/dosim", 0o755)
	install("../../deploy/doproxy-node-setup", "usr/local/sbin/doproxy-node-setup", 0o755)
	for _, unit := range []string{"doproxy.service", "doproxy-check.socket", "doproxy-check@.service"} {
		install("../../deploy/"+unit, "etc/systemd/system/"+unit, 0o644)
	}
	install("../../deploy/haproxy-override.conf", "etc/systemd/system/haproxy.service.d/doproxy.conf", 0o644)
	put("root/etc/systemd/system/probe.target", probeUnits, 0o644)
	put("root/etc/systemd/system/probe.service", probeService, 0o644)
	put("root/etc/doproxy/doproxy.yml", onSystemd, 0o600)
	put("root/etc/doproxy/token", "sim-token\n", 0o600)
	put("root/etc/ssl/private/site.pem", selfSigned(t, "www.example.com"), 0o600)

	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if filepath.Base(r.URL.Path) != "id" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprint(w, "4202644")
	}))
	defer metadata.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", append(isolated, "bash", "testdata/systemd/boot.sh", dir, system, ownControlGroup(t))...)
	cmd.Env = append(os.Environ(), "METADATA_URL="+metadata.URL)
	out, err := cmd.CombinedOutput()
	log, _ := os.ReadFile(filepath.Join(dir, "result/log"))
	for _, line := range []string{
		"store begun", "haproxy commanded", "certificate served", "response times logged", "renewed certificate noticed", "haproxy restarted", "agent restarted",
		"agent restarted by request", "last good certificate served", "certificate listed", "root 700 /var/lib/doproxy-certificates",
		"doproxy 700 /var/lib/doproxy", "doproxy 700 /var/lib/doproxy/raft", "doproxy 750 /run/doproxy",
		"doproxy 600 /run/haproxy-master.sock", "doproxy 600 /run/haproxy-admin.sock", "root 600 /etc/doproxy/token",
	} {
		if !strings.Contains("\n"+string(log), "\n"+line+"\n") {
			t.Errorf("the machine does not say %q", line)
		}
	}
	if t.Failed() {
		journal, _ := os.ReadFile(filepath.Join(dir, "result/journal"))
		t.Logf("%v\n%s\n---- log\n%s\n---- journal\n%s", err, out, log, journal)
	}
}
