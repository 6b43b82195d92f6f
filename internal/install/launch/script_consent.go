package launch

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/cli"
	"github.com/doproxy/doproxy/internal/install/directives"
)

// confirmScript lists what the owner has added to the HAProxy configuration of the script of 2015, and fails unless they agree to a new
// cluster without it. It asks nothing for an existing cluster, or if file is not the script's.
func (pl *planner) confirmScript(file string, isAgreed bool) error {
	if !pl.isNew {
		return nil
	}
	script, err := pl.shared.ScriptHAProxy()
	if err != nil {
		return &cli.Failure{Op: op, Err: fmt.Errorf("%s: %w", file, err), Exit: cli.ExitUsage}
	}
	return directives.Confirm(pl.console, op, script, isAgreed)
}
