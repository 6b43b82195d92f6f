package machine

import (
	"context"
	"crypto/sha256"
	_ "embed" // of the recipe
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// The releases of Debian that tests use, and the one of machines that name none.
const (
	Debian12 = "bookworm"
	Debian13 = "trixie"

	DefaultSuite = Debian12
)

// packages are installed in every machine.
var packages = []string{
	"ca-certificates", "cloud-init", "curl", "dbus", "iproute2", "iputils-ping", "less", "libnss-systemd", "libpam-systemd",
	"logrotate", "openssh-server", "procps", "sudo", "systemd", "systemd-sysv",
}

// finish makes a tree ready to be booted offline.
//
//go:embed finish.sh
var finish string

var suiteName = regexp.MustCompile(`^[a-z]+$`)

// BuildBase returns the tree of a release of Debian, from which machines start. The first call for a cache folder takes
// minutes and downloads packages. Processes that need the same tree at once wait for one another.
func BuildBase(ctx context.Context, cache, suite string) (string, error) {
	options := []string{"--variant=minbase", "--skip=cleanup/apt", "--dpkgopt=force-unsafe-io", "--include=" + strings.Join(packages, ",")}
	return buildOnce(ctx, cache, suite, strings.Join(options, " ")+finish, func(dir string) error {
		hook := dir + ".finish"
		if err := os.WriteFile(hook, []byte(finish), 0o755); err != nil { //nolint:gosec // a program
			return fmt.Errorf("write the recipe: %w", err)
		}
		defer os.Remove(hook)
		return runIsolated(ctx, cache, slices.Concat([]string{"mmdebstrap"}, options, []string{"--customize-hook=" + hook, suite, dir})...)
	})
}

// runIsolated runs a build. mmdebstrap mounts /proc and /sys in the tree. In namespaces of its own, an interrupted build leaves no mount
// or process behind that would keep the next one from removing the tree.
func runIsolated(ctx context.Context, cache string, command ...string) error {
	c := exec.CommandContext(ctx, "unshare", append([]string{"--mount-proc", "--pid", "--fork", "--kill-child"}, command...)...)
	c.Env = append(os.Environ(), "TMPDIR="+cache, "PATH="+os.Getenv("PATH")+":/usr/local/sbin:/usr/sbin:/sbin") // the tree's programs, too
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, lastLines(out))
	}
	return nil
}

// buildOnce returns the cached tree of a recipe, and calls build to create it if it is missing.
func buildOnce(ctx context.Context, cache, suite, recipe string, build func(dir string) error) (string, error) {
	if !suiteName.MatchString(suite) {
		return "", fmt.Errorf("suite %q is not a release of Debian: write it like %q", suite, DefaultSuite)
	}
	sum := sha256.Sum256([]byte(recipe))
	tree := filepath.Join(cache, fmt.Sprintf("%s-%x", suite, sum[:4]))
	if err := os.MkdirAll(cache, 0o755); err != nil { //nolint:gosec // users of the machines, too, pass through it
		return "", fmt.Errorf("create the base tree directory: %w", err)
	}
	lock, err := lockFile(ctx, tree+".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if _, err := os.Stat(tree); err == nil {
		return tree, nil
	}
	building := tree + ".building"
	if err := os.RemoveAll(building); err != nil {
		return "", fmt.Errorf("remove an unfinished base tree: %w", err)
	}
	if err := build(building); err != nil {
		return "", fmt.Errorf("make the base tree of %s with mmdebstrap: %w", suite, err)
	}
	if err := os.Rename(building, tree); err != nil {
		return "", fmt.Errorf("finish the base tree: %w", err)
	}
	return tree, nil
}

// lockFile waits until no other process holds the lock of a file. Closing it, or the end of the process, frees it.
func lockFile(ctx context.Context, name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open a lock: %w", err)
	}
	for {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, errors.Join(fmt.Errorf("lock %s: %w", name, err), f.Close())
		}
		if err := pause(ctx); err != nil {
			return nil, errors.Join(fmt.Errorf("wait for the lock %s: %w", name, err), f.Close())
		}
	}
}

// lastLines returns the end of a program's output, which says what went wrong.
func lastLines(out []byte) string {
	const most = 4000
	if len(out) > most {
		out = out[len(out)-most:]
	}
	return strings.TrimSpace(string(out))
}
