package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/doproxy/doproxy/deploy"
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
)

// Where the parts of an installed load balancer are.
const (
	program      = "/usr/bin/doproxy"
	configFile   = "/etc/doproxy/doproxy.yml"
	tokenFile    = "/etc/doproxy/token"
	packageUnits = "/usr/lib/systemd/system"
	ownUnits     = "/etc/systemd/system"
	dropIn       = ownUnits + "/haproxy.service.d/doproxy.conf"
	// needrestartFile is not named as the package's, which may be installed later.
	needrestartFile = "/etc/needrestart/conf.d/doproxy-setup.conf"
	masterSocket    = "/run/haproxy-master.sock"
)

// run runs a program of the system. Its output is in the error if it fails.
func run(ctx context.Context, name string, args ...string) error {
	_, err := output(ctx, nil, name, args...)
	return err
}

func output(ctx context.Context, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), env...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	text := strings.TrimSpace(out.String())
	if err != nil {
		err = fmt.Errorf("`%s` failed: %w\n%s", strings.Join(append([]string{name}, args...), " "), err, text)
	}
	return text, err
}

// runScript runs a script of deploy.Files. What it says is in the error if it fails.
func runScript(ctx context.Context, env []string, name string, args ...string) error {
	script, err := deploy.Files.ReadFile(name)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-s", "--"}, args...)...)
	cmd.Env = append(os.Environ(), env...)
	var said bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(script), &said, &said
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(said.String()))
	}
	return nil
}

// ownServer is this machine's agent, whatever cluster the user's context is about.
func ownServer(cfg *config.Config) string { return "--server=unix://" + cfg.API.Socket }

// doproxy runs another command of the program. What it says goes to the user, and its exit code ends this one.
func doproxy(ctx context.Context, cfg *config.Config, input io.Reader, out, errs io.Writer, args ...string) error {
	cmd := exec.CommandContext(ctx, program, append(args, ownServer(cfg))...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = input, out, errs
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.Exited() {
		return cli.Exit(exit.ExitCode())
	}
	return err
}

// write writes a file, and says whether it was another before.
func write(path string, data []byte, mode fs.FileMode) (changed bool, err error) {
	if before, err := os.ReadFile(path); err == nil && bytes.Equal(before, data) {
		return false, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // G301: everybody may see which units there are
		return false, err
	}
	return true, renameio.WriteFile(path, data, mode)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// installProgram puts this program and its units where the package has them, unless that is installed.
func installProgram() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if self, err = filepath.EvalSymlinks(self); err != nil {
		return err
	}
	if exists(filepath.Join(packageUnits, "doproxy.service")) {
		return nil
	}
	if self != program {
		data, err := os.ReadFile(self)
		if err != nil {
			return err
		}
		if _, err := write(program, data, 0o755); err != nil {
			return err
		}
	}
	// A copy that was made under a strict umask is root's alone, and the agent has its own user.
	if err := os.Chmod(program, 0o755); err != nil { //nolint:gosec // G302: it is a program
		return err
	}
	if _, err := write(needrestartFile, []byte(deploy.Needrestart()), 0o644); err != nil {
		return err
	}
	for _, name := range deploy.Units() {
		unit, err := deploy.Files.ReadFile(name)
		if err != nil {
			return err
		}
		if _, err := write(filepath.Join(ownUnits, name), append([]byte(deploy.SetupMark), unit...), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// remove deletes files, as far as they are there.
func remove(paths ...string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
