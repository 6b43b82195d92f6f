package e2e

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim/machine"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// readerShell is one shell into which a reader pastes a page's blocks. It has its own network with only loopback, so the page's addresses
// are free and nothing reaches DigitalOcean. Its processes end with the test.
type readerShell struct {
	t      *testing.T
	dir    string // the working and home directory
	input  io.Writer
	output *bufio.Scanner
	count  int // of the scripts so far
}

// readerSetup gives /var/cache/dosim the disks in $DISKS, but not the runs of other tests. The trap lets simulators clean up.
const readerSetup = `set -e
trap 'kill $(jobs -p) || true; wait' EXIT
ip link set lo up
mkdir -p "$DISKS/runs" cache/dosim
mount --bind "$DISKS" cache/dosim
mount -t tmpfs -o mode=755 tmpfs cache/dosim/runs
mount --rbind cache /var/cache
`

// startReaderShell starts a shell whose bin folder has doproxy, dosim and more programs.
func startReaderShell(t *testing.T, programs ...string) *readerShell {
	t.Helper()
	need.Root(t, "namespaces")
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })

	sh := &readerShell{t: t, dir: dir}
	sh.write(".curlrc", "fail-with-body\nshow-error\n") // an HTTP error fails the block
	sh.check(os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	for _, name := range append(programs, "doproxy", "dosim") {
		sh.check(os.Symlink(program(t, name), filepath.Join(dir, "bin", name)))
	}

	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--pid", "--mount-proc", "--kill-child", "bash")
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "DISKS=" + machine.DefaultCache()}
	cmd.ExtraFiles = []*os.File{typedAhead(t, "y\n")}
	input, err := cmd.StdinPipe()
	sh.check(err)
	output, err := cmd.StdoutPipe()
	sh.check(err)
	sh.check(cmd.Start())
	t.Cleanup(func() {
		input.Close()
		_ = cmd.Wait() // run has reported a failure
	})

	sh.input, sh.output = input, bufio.NewScanner(output)
	sh.run(readerSetup)
	return sh
}

func (sh *readerShell) check(err error) {
	sh.t.Helper()
	if err != nil {
		sh.t.Fatal(err)
	}
}

func (sh *readerShell) write(name, text string) {
	sh.t.Helper()
	sh.check(os.WriteFile(filepath.Join(sh.dir, name), []byte(text), 0o600))
}

func (sh *readerShell) paste(b pageBlock, wants ...string) {
	sh.t.Helper()
	sh.run(b.printed(sh.t, standIns{}), wants...)
}

// run runs a script on a terminal that answers one question with yes. Each command must succeed, and the output must have the wants.
func (sh *readerShell) run(script string, wants ...string) {
	sh.t.Helper()
	sh.count++
	name := fmt.Sprintf("script-%d", sh.count)
	sh.write(name, script)
	_, err := fmt.Fprintf(sh.input, ". ./%s <&3 >%[1]s.log 2>&1; echo done\n", name)
	sh.check(err)

	hasSucceeded := sh.output.Scan()
	got := fileText(sh.t, filepath.Join(sh.dir, name+".log"))
	if !hasSucceeded {
		sh.t.Fatalf("%s\ngot a failure, want none:\n%s", script, got)
	}
	for _, want := range wants {
		if !strings.Contains(got, want) {
			sh.t.Errorf("%s\ngot %s\nwant %q in it", script, got, want)
		}
	}
}
