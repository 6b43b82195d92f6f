package upgrade

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/remote/openssh"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

//go:embed stage.sh
var stageScript string

// ErrSSH means that a connection could not be opened, or was lost.
var ErrSSH = errors.New("SSH failed")

// Remote runs the steps of an upgrade over SSH.
type Remote struct {
	Options

	Login   openssh.Login
	Release *Release

	loadBundled func() (*Release, error) // replaces Release on amd64 nodes; optional
}

// Run runs a step on a node. StepCheck first uploads the release, unless the node has it, and is followed by StepCompare.
func (r *Remote) Run(ctx context.Context, n *pb.Node, step Step, progress func(string)) (report Report, err error) {
	release, err := r.releaseFor(ctx, n)
	if err != nil {
		return report, err
	}
	stage := func(input []byte, args ...string) ([]byte, error) {
		script := []string{"sh", "-c", stageScript, "sh", path.Join(StagingDir, release.sum), release.name, release.machine}
		return r.AsRoot(ctx, r.Login.HostOf(n), input, progress, append(script, args...)...)
	}
	if step == StepCheck {
		if err := upload(stage, release, progress); err != nil {
			return report, err
		}
	}
	args := []string{
		string(step), "--node=" + nameOf(n), "--node-timeout=" + r.Timeout.String(), "--min-healthy=" + r.MinHealthy.String(),
		"--force=" + strconv.FormatBool(r.Force),
	}
	if step == StepCheck && r.StripsProxyHeaders { // the installed binary, which runs StepCompare, may lack the flag
		args = append(args, "--strip-proxy-headers")
	}
	out, err := stage(nil, args...)
	if err == nil {
		err = json.Unmarshal(out[max(0, bytes.LastIndexByte(out, '{')):], &report) // login scripts may print before it
	}
	if err == nil && step == StepCheck && !report.Installed {
		var compared Report
		compared, err = r.Run(ctx, n, StepCompare, progress)
		report.Older = compared.Older
	}
	return report, err
}

// upload gives a node the release, unless it has it. It then checks the levels, because the installer of an earlier build would not.
func upload(stage func(input []byte, args ...string) ([]byte, error), release *Release, progress func(string)) error {
	state, err := stage(nil, "probe")
	if err == nil && bytes.HasSuffix(state, []byte("missing\n")) {
		progress(fmt.Sprintf("uploading %d MB", len(release.data)/1e6))
		_, err = stage(release.data, "receive")
	}
	if err != nil {
		return err
	}

	out, err := stage(nil, "formats")
	if err != nil {
		return err
	}
	var formats struct{ Installed, Release Formats }
	start := max(0, bytes.LastIndex(out, []byte(`{"installed"`))) // login scripts may print before it
	if err := json.Unmarshal(out[start:], &formats); err != nil {
		return fmt.Errorf("reading the formats of the binaries: %w", err)
	}
	return checkLevels(formats.Installed, formats.Release)
}

// AsRoot runs a command as root, through sudo for other users, and returns its standard output.
func (r *Remote) AsRoot(ctx context.Context, host openssh.Host, input []byte, progress func(string), args ...string) ([]byte, error) {
	words := []string{`$([ "$(id -u)" = 0 ] || echo sudo -n)`}
	for _, arg := range args {
		words = append(words, openssh.Quote(arg))
	}
	cmd, err := r.Login.Command(ctx, host, strings.Join(words, " "), "-T", "-oBatchMode=yes")
	if err != nil {
		return nil, err
	}
	stderr := &remoteLog{progress: progress}
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), stderr
	out, err := cmd.Output()
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return out, nil
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case !hasExited || exit.ExitCode() == 255 || !exit.Exited():
		return nil, fmt.Errorf("%w for %s: %s", ErrSSH, host.Destination, cmp.Or(stderr.last, err.Error()))
	}
	return nil, errors.New(cmp.Or(stderr.failure, stderr.last, err.Error()))
}

// remoteLog splits a remote command's standard error into progress and the reason for a failure.
type remoteLog struct {
	progress               func(string)
	partial, last, failure string
}

func (l *remoteLog) Write(p []byte) (int, error) {
	lines := strings.Split(l.partial+string(p), "\n")
	l.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if state, ok := strings.CutPrefix(line, ProgressPrefix); ok {
			l.progress(state)
		} else if reason, ok := strings.CutPrefix(line, "doproxy: "); ok {
			l.failure = reason
		} else {
			l.last = cmp.Or(strings.TrimSpace(line), l.last)
		}
	}
	return len(p), nil
}
