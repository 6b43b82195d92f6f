package cli

import (
	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/nodecmd"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
)

// These aliases let commands outside this folder, such as launch and agent, depend on this package alone.
type (
	// Options holds the dependencies of the commands.
	Options = session.Options
	// Document holds the pools and settings of a file.
	Document = session.Document
	// Failure is an error with an exit code and suggested fixes.
	Failure = clierr.Failure //nolint:errname // an alias keeps its type's name
	// Steps displays the progress of concurrent tasks.
	Steps = progress.Steps
)

// Exit codes.
const (
	ExitOK          = clierr.ExitOK
	ExitFailed      = clierr.ExitFailed
	ExitUsage       = clierr.ExitUsage
	ExitNotFound    = clierr.ExitNotFound
	ExitRefused     = clierr.ExitRefused
	ExitStale       = clierr.ExitStale
	ExitUnavailable = clierr.ExitUnavailable
	ExitTimeout     = clierr.ExitTimeout
	ExitDenied      = clierr.ExitDenied
	ExitDiffers     = clierr.ExitDiffers
	ExitUnwritten   = clierr.ExitUnwritten
	ExitRestart     = clierr.ExitRestart
	ExitInterrupted = clierr.ExitInterrupted
)

const (
	// GroupCluster is the help group of node and cluster commands.
	GroupCluster = command.GroupCluster
	// UpgradeFile tells the agent what blocks its upgrade.
	UpgradeFile = nodecmd.UpgradeFile
)

// Exit returns an error that ends a command with an exit code and no message.
func Exit(code int) error { return clierr.Exit(code) }

// CheckOutput validates -o for a command that opens no session.
func CheckOutput(cmd *cobra.Command) error { return session.CheckOutput(cmd) }
