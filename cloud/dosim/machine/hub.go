package machine

import (
	"bufio"
	"context"
	_ "embed" // of the script
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// The addresses of a hub's network. They are of the range for benchmarks, which no one routes.
var (
	// Network has all addresses of machines and of the hub.
	Network = netip.MustParsePrefix("198.18.0.0/15")
	// HubAddress is the hub's. Programs that run in the hub may listen at any other address of 198.18.0.0/16, too, that
	// no machine has.
	HubAddress = netip.MustParseAddr("198.18.0.1")

	// firstOwn is the first address of machines that name none.
	firstOwn = netip.MustParseAddr("198.18.254.1")
)

// Options says where a hub keeps its files.
type Options struct {
	// Cache is the folder of the base trees, which all hubs share, and of the machines' disks. "" is DefaultCache.
	Cache string
	// Logger gets what happens to machines; nil discards it.
	Logger *slog.Logger
}

// DefaultCache is $DOSIM_MACHINES_CACHE or, without it, the folder dosim/machines of the user's cache.
func DefaultCache() string {
	if dir := os.Getenv("DOSIM_MACHINES_CACHE"); dir != "" {
		return dir
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		dir = "/var/cache"
	}
	return filepath.Join(dir, "dosim", "machines")
}

// Hub is a network of machines, and the namespaces in which they run. The caller calls Close.
type Hub struct {
	cache, dir string
	log        *slog.Logger
	lock       *os.File  // of dir, held for as long as the hub runs
	holder     *exec.Cmd // process 1 of the hub's PID namespace: all others end with it
	alive      io.Closer // the holder ends when this is closed
	groups     []string  // its control groups

	mu       sync.Mutex
	machines []*Machine
	files    map[string]string // for new disks, by path
	count    int
	closed   bool
	wg       sync.WaitGroup
}

// hold is the holder's program.
//
//go:embed hold.sh
var hold string

// Start makes a hub without machines. It removes what hubs have left on disk whose process was killed.
func Start(ctx context.Context, o Options) (*Hub, error) {
	if err := Check(); err != nil {
		return nil, err
	}
	h := &Hub{cache: o.Cache, log: o.Logger, files: map[string]string{}}
	if h.cache == "" {
		h.cache = DefaultCache()
	}
	if h.log == nil {
		h.log = slog.New(slog.DiscardHandler)
	}
	runs := filepath.Join(h.cache, "runs")
	if err := os.MkdirAll(runs, 0o755); err != nil { //nolint:gosec // users of the machines, too, pass through it
		return nil, fmt.Errorf("create the machine directory: %w", err)
	}
	if err := h.makeFolder(ctx, runs); err != nil {
		return nil, err
	}
	var err error
	if h.groups, err = makeGroups(filepath.Base(h.dir)); err == nil {
		err = h.startHolder()
	}
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// makeFolder makes the hub's folder, and removes those that are left of others. One process does so at a time, and none takes
// for left what another one is making.
func (h *Hub) makeFolder(ctx context.Context, runs string) error {
	turn, err := lockFile(ctx, runs+".lock")
	if err != nil {
		return err
	}
	defer turn.Close()
	removeLeft(runs)
	if h.dir, err = os.MkdirTemp(runs, ""); err != nil {
		return fmt.Errorf("create the hub directory: %w", err)
	}
	if h.lock, err = lockFile(ctx, filepath.Join(h.dir, "lock")); err != nil {
		return errors.Join(err, os.RemoveAll(h.dir))
	}
	return nil
}

// startHolder starts the process that owns the hub's namespaces, and waits until they are set up.
func (h *Hub) startHolder() error {
	stdin, alive, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("start the hub: %w", err)
	}
	defer stdin.Close()
	h.alive = alive
	c := exec.Command("sh", "-euc", hold, "hold", HubAddress.String(), "198.18.0.0/16")
	c.Stdin = stdin
	c.ExtraFiles = []*os.File{h.lock} // the folder is in use until the last process has ended
	c.SysProcAttr = &syscall.SysProcAttr{
		Setsid:     true, // an interrupt from the terminal is for the program that started the hub
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWIPC,
	}
	stdout, err := c.StdoutPipe()
	if err != nil {
		return fmt.Errorf("start the hub: %w", err)
	}
	c.Stderr = c.Stdout
	if err := c.Start(); err != nil {
		return fmt.Errorf("start the hub, which needs namespaces: %w", err)
	}
	h.holder = c
	var said []string
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if lines.Text() == "ready" {
			return writePlace(h.dir, c.Process.Pid, "hub")
		}
		said = append(said, lines.Text())
	}
	return fmt.Errorf("set up the hub's namespaces: %s", strings.Join(said, "; "))
}

// Close ends all machines and all other processes of the hub at once, and removes the machines' disks.
func (h *Hub) Close() error {
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return nil
	}
	h.closed = true
	h.mu.Unlock()
	var errs []error
	if h.alive != nil {
		errs = append(errs, h.alive.Close())
	}
	if h.holder != nil {
		_ = h.holder.Process.Kill() // it may have ended by itself
		_ = h.holder.Wait()         // and was killed
	}
	h.wg.Wait()
	removeGroups(h.groups)
	if err := removeTree(h.dir); err != nil {
		errs = append(errs, fmt.Errorf("remove the machines' disks: %w", err))
	}
	return errors.Join(append(errs, h.lock.Close())...)
}

// removeLeft removes the folders and control groups of hubs that no longer run.
func removeLeft(runs string) {
	all, _ := os.ReadDir(runs) // without any there is nothing to remove
	for _, run := range all {
		dir := filepath.Join(runs, run.Name())
		lock, err := os.Open(filepath.Join(dir, "lock"))
		if err != nil {
			_ = removeTree(dir) // whoever made it was killed before, or has removed almost all of it
			continue
		}
		if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			if groups, err := groupPaths(run.Name()); err == nil {
				removeGroups(groups)
			}
			_ = removeTree(dir) // the next one tries again
		}
		_ = lock.Close()
	}
}

// removeTree removes a hub's folder, its lock last. The kernel may need a moment to end the mounts of processes that were
// killed.
func removeTree(dir string) error {
	var err error
	for range 50 {
		all, _ := os.ReadDir(dir) // the next one reports an error
		for _, f := range all {
			if f.Name() != "lock" {
				err = errors.Join(err, os.RemoveAll(filepath.Join(dir, f.Name())))
			}
		}
		if err == nil {
			return os.RemoveAll(dir)
		}
		time.Sleep(pollInterval)
		err = nil
	}
	return os.RemoveAll(dir)
}

// Command returns a command that runs in the hub: on its network, with this process's files, environment and working
// folder. It ends with ctx.
func (h *Hub) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	return enterHub(ctx, h.holder.Process.Pid, append([]string{name}, args...))
}

func enterHub(ctx context.Context, holder int, command []string) *exec.Cmd {
	dir, err := os.Getwd()
	if err != nil {
		dir = "/"
	}
	return enter(ctx, holder, append([]string{"env", "-C", dir}, command...))
}

// enter returns a command in the namespaces of a process. It is killed when nsenter is, which ctx does.
func enter(ctx context.Context, pid int, command []string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"-t", strconv.Itoa(pid), "-m", "-u", "-i", "-n", "-p", "--",
		"setpriv", "--pdeathsig", "KILL", "--"}, command...)...)
}

// run runs a command of the hub's own set-up.
func (h *Hub) run(ctx context.Context, name string, args ...string) error {
	if out, err := h.Command(ctx, name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %v: %w: %s", name, args, err, lastLines(out))
	}
	return nil
}

// pollInterval is how often is looked for what no event tells.
const pollInterval = 50 * time.Millisecond

// pause waits for pollInterval, or returns the error of ctx.
func pause(ctx context.Context) error {
	t := time.NewTimer(pollInterval)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
