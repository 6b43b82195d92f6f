// Package upgrade installs a release on a cluster's nodes. Rollout runs on the operator's machine, and calls Install on each node
// over SSH. The SSH login is the only source of root access: agents are asked for their health and to exit, and supply no file.
//
// Steps, Report, Formats and the installer's flags are a protocol between versions. Only add to them.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/internal/model/timing"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	// StagingDir has a directory for each uploaded release. Only root can access it.
	StagingDir = "/var/lib/doproxy-upgrade"
	// ProgressPrefix marks progress in the installer's standard error.
	ProgressPrefix = "progress: "

	installedProgram = "/usr/bin/doproxy"
	binaryName       = "doproxy"
	packageName      = "doproxy.deb"
	previousName     = "previous"
)

// Step is an idempotent part of a node's upgrade.
type Step string

const (
	// StepCompare rejects a release that lacks a feature in use. The installed binary runs it, because an older one cannot know what it
	// lacks.
	StepCompare Step = "compare"
	// StepCheck verifies that the node can run the release.
	StepCheck Step = "check"
	// StepSwitch restarts the agent with the new binary, and rolls back unless it becomes healthy.
	StepSwitch Step = "switch"
	// StepRollBack undoes StepSwitch.
	StepRollBack Step = "roll-back"
	// StepFinish installs the package or the units, and deletes the previous binary.
	StepFinish Step = "finish"
)

// Options control the health checks of an upgrade.
type Options struct {
	Timeout    time.Duration // for a node's turn to restart, and again for it to become healthy
	MinHealthy time.Duration // how long a restarted node must stay healthy
	Force      bool          // restart even if nodes are unhealthy

	// StripsProxyHeaders accepts the removal of proxy headers although most requests seem to come through an undeclared proxy.
	StripsProxyHeaders bool
}

// Report is a node's state after a step. Callers find it by the last opening brace of the installer's output, so it may have no other.
type Report struct {
	Version      string `json:"version"`      // of the release
	Installed    bool   `json:"installed"`    // the installed binary is the release's
	Running      bool   `json:"running"`      // the agent runs the release
	Unfinished   bool   `json:"unfinished"`   // the node has begun to switch, and has neither finished nor rolled back
	Irreversible bool   `json:"irreversible"` // the previous version cannot read what the release stores
	Older        bool   `json:"older"`        // the release is older than the installed version

	// ChangedDefaults describes the defaults that the release changes and that affect the cluster. Only StepCheck reports them.
	ChangedDefaults []string `json:"changed_defaults,omitempty"`
}

func nameOf(n *pb.Node) string { return strings.TrimPrefix(n.GetName(), "nodes/") }

// checkNode returns why a node is too unhealthy for another one to restart, or nil.
func checkNode(n *pb.Node) error {
	switch {
	case n == nil:
		return errors.New("the node has not registered with the cluster")
	case n.GetExpelled():
	case n.GetSilentTime() != nil:
		return fmt.Errorf("the agent on %s is unresponsive", nameOf(n))
	case readiness.FailureOf(n) != "":
		return fmt.Errorf("%s: %s", nameOf(n), readiness.FailureOf(n))
	}
	return nil
}

// poll calls check until it succeeds, and reports each new error as progress. After the timeout it returns the last error.
func poll(ctx context.Context, timeout time.Duration, progress func(string), check func() error) error {
	for deadline, last := time.Now().Add(timeout), ""; ; {
		err := check()
		if err == nil || !time.Now().Before(deadline) {
			return err
		}
		if err.Error() != last {
			last = err.Error()
			progress("waiting: " + last)
		}
		if timing.Sleep(ctx, 500*time.Millisecond) != nil {
			return context.Cause(ctx)
		}
	}
}
