package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/internal/config"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	configFile  = "/etc/doproxy/doproxy.yml"
	callTimeout = 5 * time.Second
)

// host is the local machine. It executes and installs only files that the agent cannot write.
type host struct {
	dir      string // of the release, below StagingDir
	cfg      *config.Config
	progress func(string)
}

// Install runs a step on this machine, which must be the named node, with the release in dir.
func Install(ctx context.Context, step Step, node, dir string, o Options, progress func(string)) (Report, error) {
	if filepath.Dir(filepath.Clean(dir)) != StagingDir {
		return Report{}, fmt.Errorf("--directory %q is not in %s: use `doproxy upgrade`", dir, StagingDir)
	}
	lock, err := os.Open(StagingDir)
	if err != nil {
		return Report{}, err
	}
	defer lock.Close()
	if err := poll(ctx, 4*(o.Timeout+o.MinHealthy), progress, func() error {
		if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			return errors.New("another upgrade is in progress on this node")
		}
		return nil
	}); err != nil {
		return Report{}, err
	}
	if err := loadEnvironment("/etc/default/doproxy"); err != nil {
		return Report{}, err
	}
	cfg, err := config.Load(configFile, os.LookupEnv)
	if err != nil {
		return Report{}, fmt.Errorf("the new version rejects the configuration: %w", err)
	}
	if cfg.Node != node {
		return Report{}, fmt.Errorf("SSH reached the node %s instead: pass --ssh-host %s=HOST", cfg.Node, node)
	}
	h := &host{dir: dir, cfg: cfg, progress: progress}
	if step == StepCompare {
		return h.compare(ctx, o.Force)
	}

	report, err := RunStep(ctx, h, step, o, progress)
	if err == nil && step == StepCheck && !report.Running {
		report.ChangedDefaults, err = h.checkEffects(ctx, o)
	}
	return report, err
}

// loadEnvironment sets the variables in the agent's EnvironmentFile, which may hold the token.
func loadEnvironment(file string) error {
	if !exists(file) {
		return nil
	}
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && name != "" && !strings.ContainsAny(name, "#;") {
			err = cmp.Or(err, os.Setenv(strings.TrimSpace(name), strings.Trim(value, ` "'`)))
		}
	}
	return err
}

func (h *host) file(name string) string { return filepath.Join(h.dir, name) }

func (h *host) Report(ctx context.Context) (r Report, err error) {
	version, err := run(ctx, h.file(binaryName), "version", "--client")
	if err != nil {
		return r, fmt.Errorf("the uploaded binary does not run: %w", err)
	}
	r.Version = strings.TrimPrefix(version, "client: ")
	r.Installed = haveSameContent(h.file(binaryName), installedProgram)
	r.Running = r.Installed && h.RunsInstalled(ctx)
	r.Unfinished = exists(h.file(previousName))
	from, errFrom := formatsOf(ctx, h.previousProgram())
	to, errTo := formatsOf(ctx, h.file(binaryName))
	if err := cmp.Or(errFrom, errTo, checkLevels(from, to)); err != nil {
		return r, err
	}
	if !to.canRead(from, h.cfg.Raft != nil) {
		return r, fmt.Errorf("version %s cannot read the schema or Raft log of the installed version: pass a newer release", r.Version)
	}
	r.Irreversible = !from.canRead(to, h.cfg.Raft != nil)
	return r, nil
}

// previousProgram returns the binary that the upgrade replaces.
func (h *host) previousProgram() string {
	if exists(h.file(previousName)) {
		return h.file(previousName)
	}
	return installedProgram
}

func (h *host) Check(ctx context.Context) error {
	if isPackaged() && !exists(h.file(packageName)) && !haveSameContent(h.file(binaryName), installedProgram) {
		return errors.New("doproxy is installed as a package: pass the release's .deb file")
	}
	if haveSameContent(h.file(binaryName), "/proc/self/exe") {
		return nil // Install has loaded the configuration
	}
	// Given the path that the unit names, the check would restart itself as the service's user, who cannot enter StagingDir.
	switch out, err := run(ctx, h.file(binaryName), "agent", "--check", "--config", "/proc/self/root"+configFile); {
	case isUsageError(err):
		return fmt.Errorf("this version rejects the configuration: %w %s", err, out)
	case err != nil:
		return fmt.Errorf("this version cannot check the configuration: %w", err)
	}
	return nil
}

func (h *host) Swap() error {
	if haveSameContent(h.file(binaryName), installedProgram) {
		return nil
	}
	// The copy is never taken from /proc/PID/exe, which a compromised agent can choose.
	if err := copyProgram(installedProgram, h.file(previousName)); err != nil {
		return err
	}
	return copyProgram(h.file(binaryName), installedProgram)
}

func (h *host) Restore() error { return copyProgram(h.file(previousName), installedProgram) }

func (h *host) DiscardPrevious() error { return os.RemoveAll(h.file(previousName)) }

func (h *host) RunsInstalled(ctx context.Context) bool {
	pid, err := run(ctx, "systemctl", "show", "--property", "MainPID", "--value", "doproxy")
	running, errRunning := os.Stat("/proc/" + pid + "/exe")
	installed, errInstalled := os.Stat(installedProgram)
	return cmp.Or(err, errRunning, errInstalled) == nil && os.SameFile(running, installed)
}

// call connects to the agent for each use, so that no reconnection backoff delays the health checks.
func (h *host) call(ctx context.Context, f func(context.Context, *client.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := client.Open(client.Options{Servers: []string{"unix://" + h.cfg.API.Socket}, Getenv: func(string) string { return "" }})
	if err != nil {
		return err
	}
	defer c.Close()
	return f(ctx, c)
}

func (h *host) Observe(ctx context.Context) (v View, err error) {
	err = h.call(ctx, func(ctx context.Context, c *client.Client) (err error) {
		if v.Store, err = c.GetStore(ctx, &pb.GetStoreRequest{}); err != nil {
			return errors.New("the agent is not responding")
		}
		list, err := c.ListNodes(ctx, &pb.ListNodesRequest{PageSize: 1000})
		v.Nodes = list.GetNodes()
		return err
	})
	return v, err
}

func (h *host) Restart(ctx context.Context, agent *pb.Node) error {
	if agent.GetSupervisor() == "" {
		_, err := run(ctx, "systemctl", "restart", "--no-block", "doproxy")
		return err
	}
	return h.call(ctx, func(ctx context.Context, c *client.Client) error {
		_, err := c.RestartAgent(ctx, &pb.RestartAgentRequest{Name: agent.GetName(), StartTime: agent.GetStartTime()})
		return err
	})
}

func (h *host) Finish(ctx context.Context) (bool, error) {
	switch {
	case !haveSameContent(h.file(binaryName), installedProgram):
		return false, errors.New("another version was installed in the meantime")
	case !isPackaged():
		return false, h.updateUnits(ctx)
	case !exists(h.file(packageName)):
		return false, nil
	}
	want, err := run(ctx, "dpkg-deb", "--field", h.file(packageName), "Version")
	have, _ := run(ctx, "dpkg-query", "--show", "--showformat", "${db:Status-Status} ${Version}", "doproxy") // a failure only reinstalls
	if err != nil || have == "installed "+want && !exists(h.file(previousName)) {
		return false, err
	}
	h.progress("installing the package") // which starts doproxy-upgrade.service
	_, err = run(ctx, "env", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1", "apt-get", "install", "-qq", "--allow-downgrades",
		"--reinstall", "--no-remove", "-o", "DPkg::Lock::Timeout=300", "-o", "DPkg::Options::=--force-confold", h.file(packageName))
	return true, err
}

// updateUnits replaces the units that `doproxy setup` wrote. The agent's takes effect at its next restart.
func (h *host) updateUnits(ctx context.Context) error {
	if !haveSameContent(installedProgram, "/proc/self/exe") {
		return nil // a downgrade keeps the newer units
	}
	for _, name := range deploy.Units() {
		path := filepath.Join("/etc/systemd/system", name)
		if old, err := os.ReadFile(path); err != nil || !bytes.HasPrefix(old, []byte(deploy.SetupMark)) {
			continue
		}
		unit, err := deploy.Files.ReadFile(name)
		if err != nil {
			return err
		}
		if err := renameio.WriteFile(path, append([]byte(deploy.SetupMark), unit...), 0o644); err != nil {
			return err
		}
	}
	_, err := run(ctx, "systemctl", "daemon-reload")
	return err
}

// cleanUp keeps only this release, which a concurrent or repeated run still needs.
func (h *host) CleanUp() error {
	entries, err := os.ReadDir(StagingDir)
	for _, entry := range entries {
		if entry.Name() != filepath.Base(h.dir) {
			err = cmp.Or(err, os.RemoveAll(filepath.Join(StagingDir, entry.Name())))
		}
	}
	return cmp.Or(err, h.DiscardPrevious())
}

func isPackaged() bool { return exists("/var/lib/dpkg/info/doproxy.md5sums") }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func haveSameContent(a, b string) bool {
	sumA, errA := fileSum(a)
	sumB, errB := fileSum(b)
	return errA == nil && errB == nil && bytes.Equal(sumA, sumB)
}

func fileSum(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return sum.Sum(nil), err
}

// copyProgram replaces a binary atomically. It prefers a hard link: that needs no disk space, and an agent that was never restarted
// still runs the installed file after a rollback.
func copyProgram(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return err
	}
	link := to + ".upgrade"
	defer os.Remove(link) // a rename onto the same file leaves it behind
	if os.Link(from, link) == nil {
		return os.Rename(link, to)
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return renameio.WriteFile(to, data, 0o755, renameio.WithTempDir(filepath.Dir(to)))
}

// run returns a command's standard output. An error includes the end of its standard error.
func run(ctx context.Context, name string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, name, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr[max(0, len(exit.Stderr)-1000):])
	}
	return strings.TrimSpace(string(out)), err
}

func isUsageError(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == 2
}
