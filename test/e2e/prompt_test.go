package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// transcript is what a program has written so far.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *transcript) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *transcript) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (o *transcript) await(t *testing.T, text string) {
	t.Helper()
	eventually(t, fmt.Sprintf("it writes %q", text), func() error {
		if s := o.String(); !strings.Contains(s, text) {
			return fmt.Errorf("it wrote %q", s)
		}
		return nil
	})
}

// prompt starts a command at node i with a terminal for its input, so that it asks.
// ended gets its exit code.
func (c *cluster) prompt(i int, args ...string) (keys *os.File, out *transcript, ended <-chan int) {
	c.t.Helper()
	keys, terminal := openTerminal(c.t)
	out = &transcript{}
	cmd := exec.Command(program(c.t, "doproxy"), append([]string{"--server", c.Nodes[i].GRPC}, args...)...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+filepath.Join(c.dir, "xdg"), "DOPROXY_API_TOKEN="+c.Token)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, out, out
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	code := make(chan int, 1)
	go func() {
		err := cmd.Wait()
		if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
			fmt.Fprintln(out, err)
		}
		code <- cmd.ProcessState.ExitCode()
	}()
	c.t.Cleanup(func() { _ = cmd.Process.Kill() })
	return keys, out, code
}

// openTerminal makes a pseudoterminal (pts(4)): what is written to keys is typed.
func openTerminal(t testing.TB) (keys, terminal *os.File) {
	t.Helper()
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = keys.Close() })
	if err := unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = terminal.Close() })
	return keys, terminal
}
