package container_test

import (
	"compress/gzip"
	"context"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// driver runs the unit with short delays, and with the test's files instead of the system's.
const driver = `
import os, pathlib, runpy, sys
root = pathlib.Path(os.environ["ROOT"])
sys.path.insert(0, str(root / "unit.pyz"))
import health, memory, scripts, server, supervisor
server.CLOUD_INIT_LOG, memory.PROC = root / "cloud-init.log", root
supervisor.FIRST_DELAY, supervisor.MAX_DELAY, supervisor.HEALTHY_AFTER = 0.01, 0.05, 0.1
supervisor.STEADY_RUN = 1
health.TICK, health.TIMEOUT = 0.05, int(os.environ["HEALTH_SECONDS"])
scripts.APT_DELAY, scripts.APT_SECONDS = 0.01, int(os.environ["APT_SECONDS"])
runpy.run_path(sys.path[0])
`

// droplet runs the real unit on loopback. Its PATH has only testdata/tool.sh and a few harmless programs.
type droplet struct {
	t                    *testing.T
	root, port, metadata string
	client               container.Client
	target               container.Target
	process              *exec.Cmd
	aptPatience          time.Duration // how long the setup script is retried while apt fails
	healthTimeout        time.Duration
}

func newDroplet(t *testing.T, c unit.Config) *droplet {
	t.Helper()
	need.Installed(t, "python3")
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "127.0.0.1") }))
	t.Cleanup(metadata.Close)
	c.Token, c.Name, c.Image = "the-token", "shop:v1", "registry.example.com/shop:v1"
	d := &droplet{
		t: t, root: t.TempDir(), port: strconv.Itoa(freeport.Port(t)), metadata: metadata.URL + "/",
		target: container.Target{Address: netip.MustParseAddr("127.0.0.1"), Token: c.Token}, aptPatience: time.Hour,
		healthTimeout: time.Hour,
	}
	d.client.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+d.port)
	}
	for _, dir := range []string{"bin", "state", "run"} {
		d.check(os.Mkdir(filepath.Join(d.root, dir), 0o700))
	}
	tool, err := filepath.Abs("testdata/tool.sh")
	d.check(err)
	for name := range strings.FieldsSeq("podman apt-get cloud-init dpkg nft sysctl sync fallocate mkswap swapon useradd") {
		d.check(os.Symlink(tool, filepath.Join(d.root, "bin", name)))
	}
	for name := range strings.FieldsSeq("bash sh cat env mkfifo prlimit seq setsid sleep timeout") {
		path, err := exec.LookPath(name)
		d.check(err)
		d.check(os.Symlink(path, filepath.Join(d.root, "bin", name)))
	}
	d.unpack(c.UserData())
	d.write("meminfo", "MemTotal: 980000 kB\nSwapTotal: 0 kB\n")
	d.write("vmstat", "oom_kill 5\n")
	t.Cleanup(d.destroy)
	return d
}

// destroy deletes the droplet's files. A command under `timeout` has its own process group, so it may still write one after the power cut.
func (d *droplet) destroy() {
	d.powerOff()
	for attempt := 0; attempt < 100 && os.RemoveAll(d.root) != nil; attempt++ {
		time.Sleep(50 * time.Millisecond)
	}
}

// unpack writes the first two files of user data as cloud-init does, but under other names.
func (d *droplet) unpack(userData string) {
	d.t.Helper()
	var parsed struct {
		Files []struct{ Content string } `yaml:"write_files"`
	}
	d.check(yaml.Unmarshal([]byte(userData), &parsed))
	d.write("config", parsed.Files[0].Content)

	r, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(parsed.Files[1].Content)))
	d.check(err)
	script, err := io.ReadAll(r)
	d.check(err)
	d.write("unit.pyz", string(script))
}

// boot starts the unit, after a power cut if it is running.
func (d *droplet) boot() {
	d.t.Helper()
	d.powerOff()
	// The python3 in PATH may be a wrapper that needs other programs.
	python, err := exec.CommandContext(d.t.Context(), "python3", "-Sc", "import sys; print(sys.executable, end='')").Output()
	d.check(err)
	_ = os.Symlink(string(python), filepath.Join(d.root, "bin", "python3")) // it exists after the first boot
	cmd := exec.CommandContext(d.t.Context(), string(python), "-ISB", "-X", "utf8", "-c", driver, d.root+"/config", d.port, "podman")
	cmd.Env = []string{
		"ROOT=" + d.root, "PATH=" + d.root + "/bin", "METADATA_URL=" + d.metadata,
		"STATE_DIRECTORY=" + d.root + "/state", "RUNTIME_DIRECTORY=" + d.root + "/run",
		"APT_SECONDS=" + strconv.Itoa(int(d.aptPatience.Seconds())), "HEALTH_SECONDS=" + strconv.Itoa(int(d.healthTimeout.Seconds())),
	}
	cmd.Stderr, cmd.SysProcAttr = d.t.Output(), &syscall.SysProcAttr{Setpgid: true}
	d.check(cmd.Start())
	d.process = cmd
}

func (d *droplet) powerOff() {
	if d.process != nil {
		_ = syscall.Kill(-d.process.Process.Pid, syscall.SIGKILL)
		_ = d.process.Wait()
		d.process = nil
	}
}

func (d *droplet) check(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *droplet) write(name, text string) {
	d.t.Helper()
	d.check(os.WriteFile(filepath.Join(d.root, name), []byte(text), 0o600))
}

func (d *droplet) remove(name string) {
	d.t.Helper()
	d.check(os.Remove(filepath.Join(d.root, name)))
}

// read returns a file's text, which is empty if it does not exist.
func (d *droplet) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(d.root, name))
	return string(text)
}

func (d *droplet) await(holds func(unit.Status) bool) unit.Status {
	d.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(30 * time.Millisecond) {
		status, err := d.client.Status(d.t.Context(), d.target)
		if err == nil && holds(status) {
			return status
		}
		if time.Now().After(deadline) {
			d.t.Fatalf("the status is still %+v (%v)", status, err)
		}
	}
}

func (d *droplet) awaitState(state unit.State) unit.Status {
	d.t.Helper()
	return d.await(func(s unit.Status) bool { return s.State == state })
}

// awaitLine returns the end of a log once it has a line.
func (d *droplet) awaitLine(source unit.Source, line string) (page unit.LogPage) {
	d.t.Helper()
	d.await(func(unit.Status) bool {
		page, _ = d.client.Tail(d.t.Context(), d.target, source, unit.MaxLines)
		return slices.Contains(page.Texts(), line)
	})
	return page
}

func (d *droplet) do(action unit.Action) unit.Status {
	d.t.Helper()
	status, err := d.client.Do(d.t.Context(), d.target, action)
	d.check(err)
	return status
}

func (d *droplet) isHealthy() bool {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, "http://127.0.0.1:"+d.port+unit.HealthPath, http.NoBody)
	d.check(err)
	response, err := new(http.Transport).RoundTrip(request)
	d.check(err)
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func shell(script string, args ...string) []string {
	return append([]string{"sh", "-c", `cd "$ROOT"; await() { until [ -e $1 ]; do sleep 0.05; done; }; ` + script}, args...)
}
