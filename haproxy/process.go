package haproxy

import (
	"context"

	"github.com/doproxy/doproxy/haproxy/internal/process"
)

// ManagedOptions say how Managed starts HAProxy.
type ManagedOptions = process.ManagedOptions

// Managed is a HAProxy that the agent itself starts. It lives in a session of
// its own and writes to a file, so that it outlives the agent, whose successor
// finds it by its pid file and master socket.
type Managed = process.Managed

// NewManaged returns a HAProxy that is not running yet, as far as it knows.
func NewManaged(o ManagedOptions) (*Managed, error) { return process.NewManaged(o) }

// FindBinary returns where HAProxy is, or "haproxy" if it is nowhere.
func FindBinary() string { return process.FindBinary() }

// Process is the HAProxy that a Sync owns: its life and its reloads. What goes
// on in it is the Runtime's.
type Process = process.Process

// Liveness is whether a HAProxy runs.
type Liveness = process.Liveness

// ErrNotRunning is returned when no HAProxy runs and none was to be started.
var ErrNotRunning = process.ErrNotRunning

// External is a HAProxy that another supervises, such as systemd: it is
// reloaded through its master socket and never started or ended.
type External = process.External

// NewExternal returns the HAProxy with these sockets: its master's, and that of the runtime API which its workers have.
func NewExternal(masterSocket, adminSocket string) *External {
	return process.NewExternal(masterSocket, adminSocket)
}

// FileError is HAProxy's rejection of a configuration file.
type FileError = process.FileError

// CheckFile has the program check a configuration file, with others that HAProxy loads after
// it. A *FileError says what is wrong.
func CheckFile(ctx context.Context, binary, file string, others ...string) error {
	return process.CheckFile(ctx, binary, file, others...)
}

// The values of Liveness.
const (
	DoesNotRun      = process.DoesNotRun
	Runs            = process.Runs
	LivenessUnknown = process.LivenessUnknown
)
