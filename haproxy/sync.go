package haproxy

import (
	"context"

	"github.com/doproxy/doproxy/haproxy/internal/driver"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// CanBindIPv6 reports whether HAProxy can listen on [::] at the ports beside its IPv4 binds. It cannot on a machine without IPv6, and
// need not if the template binds IPv6 itself. The error names a port that another program holds: binding it would keep HAProxy from
// starting. read reads a file of this machine, and templateFile is empty for the built-in template.
func CanBindIPv6(read func(string) ([]byte, error), configFile, templateFile string, ports ...uint16) (bool, error) {
	return driver.CanBindIPv6(read, configFile, templateFile, ports...)
}

// ChangeKind is what a Change does.
type ChangeKind = driver.ChangeKind

// Change is one step from what HAProxy has to what it should have.
type Change = driver.Change

// Diff returns the changes that turn have into want. Both are sorted by name and
// are not changed; an ID of 0 in want is any, and an InitialWeight of 0 there is the
// Weight. An added server has weight 0; if it should have another, a SetWeight follows.
// While agent checks are on, a server that should serve has the weight and the state that
// its agent gives it.
//
// The result is in the order in which it is to be executed: a server that moved to
// another address is removed and then added; what brings servers into service goes before
// weights of 0, and what is not desired goes last, so that a backend is never emptier than
// before and after.
func Diff(have, want []runtime.ServerState) []Change { return driver.Diff(have, want) }

// ReplacementWarning says what is to be known before doproxy replaces the configuration file at path, for people. It is empty
// unless clients are served by it, and doproxy did not write it.
func ReplacementWarning(path string) string { return driver.ReplacementWarning(path) }

// FormerFile returns the newest copy of a configuration that served clients before doproxy replaced it, empty if there is none.
func FormerFile(path string) (newest string) { return driver.FormerFile(path) }

// Options are what a Sync needs. Intervals of 0 mean the defaults named beside
// them.
type Options = driver.Options

// CheckRendering has the program check what Render made of a configuration, on a machine that need not have the files which the
// content names. A *FileError says what is wrong with it.
func CheckRendering(ctx context.Context, binary string, cfg Config, content []byte) error {
	return driver.CheckRendering(ctx, binary, cfg, content)
}

// State reports whether a HAProxy serves.
type State = driver.State

// Status is how a HAProxy is, compared with what is desired.
type Status = driver.Status

// Sync keeps one HAProxy in a desired state. All that touches HAProxy happens
// in the goroutine of Run, so an apply and a reload never interleave.
type Sync = driver.Sync

// New returns a Sync that does nothing until Run.
func New(o Options) (*Sync, error) { return driver.New(o) }

// The values of ChangeKind.
const (
	Remove           = driver.Remove
	Add              = driver.Add
	EnableChecks     = driver.EnableChecks
	Ready            = driver.Ready
	SetWeight        = driver.SetWeight
	DisableAgent     = driver.DisableAgent
	EnableAgent      = driver.EnableAgent
	SetInitialWeight = driver.SetInitialWeight
	Renumber         = driver.Renumber
)

// The values of State.
const (
	Starting = driver.Starting
	Running  = driver.Running
	Failed   = driver.Failed
)
