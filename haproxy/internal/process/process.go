package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// Process is the HAProxy that a Sync owns: its life and its reloads. What goes
// on in it is the Runtime's.
type Process interface {
	// Liveness reports whether HAProxy runs, whoever started it.
	Liveness(ctx context.Context) Liveness
	// IsSupervised reports whether starting HAProxy is another's business.
	IsSupervised() bool
	// Start makes sure that HAProxy runs: it finds one that does, or starts
	// one with the configuration file. It returns when the master responds.
	// ErrNotRunning means that none runs and that it is supervised.
	Start(ctx context.Context) error
	// Reload makes HAProxy read its file again and returns when the new worker
	// runs. runtime.ErrReloadFailed means that the file was rejected and the old worker
	// serves on, runtime.ErrEnded that HAProxy ended over it.
	Reload(ctx context.Context) error
	// Processes asks the master for its processes.
	Processes(ctx context.Context) (runtime.Processes, error)
	// AskWorker sends a question to one worker, through the master, and returns its
	// answer. It is the way to a worker that a reload has replaced.
	AskWorker(ctx context.Context, pid int, question string) (string, error)
	// Client returns a client of the newest worker, whose admin socket is at a path.
	Client(adminSocket string) *runtime.Client
	// Exited is closed when the HAProxy of the last Start ends. A nil channel
	// says that the end is noticed by its sockets only.
	Exited() <-chan struct{}
	// Close forgets HAProxy without ending it, and waits for what watched it.
	Close()
}

// Liveness is whether a HAProxy runs.
type Liveness uint8

// The values of Liveness.
const (
	// LivenessUnknown means that HAProxy may run: its master does not respond, as while it reloads, and nothing says that it
	// has gone. What is on disk must not be changed then, and it is unknown what HAProxy has loaded.
	LivenessUnknown Liveness = iota
	Runs
	DoesNotRun
)

// ErrNotRunning is returned when no HAProxy runs and none was to be started.
var ErrNotRunning = errors.New("haproxy is not running")

// External is a HAProxy that another supervises, such as systemd: it is
// reloaded through its master socket and never started or ended.
type External struct {
	master      *runtime.Master
	adminSocket string
}

// NewExternal returns the HAProxy with these sockets: its master's, and that of the runtime API which its workers have.
func NewExternal(masterSocket, adminSocket string) *External {
	return &External{runtime.NewMaster(masterSocket), adminSocket}
}

// Liveness implements Process. HAProxy has gone when no process listens on either socket: a master rejects connections while
// it reloads, and its worker keeps responding then.
func (e *External) Liveness(ctx context.Context) Liveness {
	_, err := e.master.Processes(ctx)
	switch {
	case err == nil:
		return Runs
	case isAbandoned(err) && isAbandoned(runtime.Dial(ctx, e.adminSocket)):
		return DoesNotRun
	}
	return LivenessUnknown
}

// IsSupervised implements Process.
func (e *External) IsSupervised() bool { return true }

// isAbandoned reports whether an error means that no process listens on a socket.
func isAbandoned(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)
}

// Start implements Process: it only finds out whether HAProxy runs.
func (e *External) Start(ctx context.Context) error {
	_, err := e.master.Processes(ctx)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w for this user: run `doproxy setup` on this node, which restarts HAProxy with a master socket for the agent: %w",
			ErrNotRunning, err)
	case isAbandoned(err):
		return fmt.Errorf("%w: its supervisor has to start it: %w", ErrNotRunning, err)
	}
	return fmt.Errorf("%w: %w", ErrUnresponsive, err)
}

// ErrUnresponsive means that HAProxy may run, and its master does not respond.
var ErrUnresponsive = errors.New("haproxy's master is not responding yet")

// Reload implements Process.
func (e *External) Reload(ctx context.Context) error {
	err := withAlerts(e.master.Reload(ctx))
	if errors.Is(err, runtime.ErrEnded) {
		return fmt.Errorf("%w: see `journalctl -u haproxy`", err)
	}
	return err
}

// withAlerts adds HAProxy's reason to a rejected reload, if it has given one.
func withAlerts(err error) error {
	if refused, isRefused := errors.AsType[*runtime.RefusedError](err); isRefused {
		return fmt.Errorf("%w: %s", err, alerts([]byte(refused.Log)))
	}
	return err
}

// Processes implements Process.
func (e *External) Processes(ctx context.Context) (runtime.Processes, error) {
	return e.master.Processes(ctx)
}

// AskWorker implements Process.
func (e *External) AskWorker(ctx context.Context, pid int, question string) (string, error) {
	return e.master.AskWorker(ctx, pid, question)
}

// Client implements Process.
func (e *External) Client(adminSocket string) *runtime.Client {
	return runtime.NewClient(adminSocket).Through(e.master)
}

// Exited implements Process.
func (e *External) Exited() <-chan struct{} { return nil }

// Close implements Process.
func (e *External) Close() {}

// FileError is HAProxy's rejection of a configuration file.
type FileError struct {
	File   string
	Output string
}

func (e *FileError) Error() string {
	return "haproxy rejected the configuration: " + e.Output
}

// CheckFile has the program check a configuration file, with others that HAProxy loads after
// it. A *FileError says what is wrong.
func CheckFile(ctx context.Context, binary, file string, others ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	args := []string{"-c", "-f", file} // with -q it does not say why
	for _, other := range others {
		args = append(args, "-f", other)
	}
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = environment()
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) && ctx.Err() == nil && exit.Exited() {
		content, _ := os.ReadFile(file)
		return &FileError{File: file, Output: quoteLines(alerts(out), file, content)}
	}
	return fmt.Errorf("check %s with %s: %w", file, binary, err)
}

// quoteLines puts the lines of a file in place of their numbers: who reads them may
// not have the file, which is gone when it was a draft.
func quoteLines(output, file string, content []byte) string {
	lines := strings.Split(string(content), "\n")
	at := regexp.MustCompile(regexp.QuoteMeta("["+file) + `:(\d+)\]`)
	return at.ReplaceAllStringFunc(output, func(place string) string {
		n, err := strconv.Atoi(at.FindStringSubmatch(place)[1])
		if err != nil || n < 1 || n > len(lines) {
			return place
		}
		return fmt.Sprintf("line %d %q", n, strings.TrimSpace(lines[n-1]))
	})
}

// alerts returns the first lines of alerts in what HAProxy printed, without the process id.
func alerts(out []byte) string {
	var lines []string
	for line := range bytes.Lines(out) {
		text := alertLine.FindSubmatch(line)
		if text == nil || len(lines) == 5 || summaryOfErrors.Match(text[1]) {
			continue
		}
		lines = append(lines, strings.TrimSpace(strings.TrimPrefix(string(text[1]), "config : ")))
	}
	if len(lines) == 0 {
		return strings.TrimSpace(string(out[:min(len(out), 500)]))
	}
	return strings.Join(lines, "; ")
}

// summaryOfErrors is what comes after the errors themselves.
var summaryOfErrors = regexp.MustCompile(`rror\(s\) found in|Fatal errors found`)

var alertLine = regexp.MustCompile(`^\[ALERT\]\s+(?:\d+/\d+\s*)?\(\d+\)\s*:\s*(.*)`)
