// Package directives asks the owner before a takeover drops what they added to the HAProxy configuration of the script of 2015.
package directives

import (
	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/config"
)

// The flag that agrees without a terminal. --yes does not, because pipelines always pass it.
const (
	Flag  = "drop-directives"
	Usage = "take over from the DOProxy script without the directives that you added to its haproxy.cfg"
)

// Confirm lists the directives that a takeover drops, and fails unless the owner agrees. script may be nil.
func Confirm(console *cli.Console, op string, script *config.ScriptHAProxy, isAgreed bool) error {
	if script == nil || len(script.Custom) == 0 {
		return nil
	}
	for _, d := range script.Custom {
		console.Warnf("%s:%d does not carry over: %s", script.File, d.Line, d.Text)
	}
	if isAgreed {
		return nil
	}
	return console.Agree(op, "Continue without these directives?",
		"add --"+Flag+" to continue without these directives; to keep what they do, see "+
			"`doproxy help docs/migrating.md#timeouts-and-your-own-directives`")
}
