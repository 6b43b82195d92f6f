package upgradecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/install/upgrade"
)

// installCommand returns `node install`, which `doproxy upgrade` runs on each node.
func installCommand() *cobra.Command {
	var (
		o         upgrade.Options
		node, dir string
	)
	cmd := &cobra.Command{Use: "install STEP", Hidden: true, Short: "Run one step of `doproxy upgrade` on this machine"}
	cmd.Flags().StringVar(&node, "node", "", "`NAME` that this node must have")
	cmd.Flags().StringVar(&dir, "directory", "", "`DIRECTORY` of the uploaded release")
	installerFlags(cmd, &o)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		out := json.NewEncoder(cmd.OutOrStdout())
		if args[0] == "formats" {
			return out.Encode(upgrade.CurrentFormats())
		}
		// The step must complete, or roll back, even if the SSH connection is lost.
		lost := make(chan os.Signal, 1)
		signal.Notify(lost, syscall.SIGHUP, syscall.SIGPIPE)
		defer signal.Stop(lost)
		report, err := upgrade.Install(cmd.Context(), upgrade.Step(args[0]), node, dir, o, func(state string) {
			fmt.Fprintln(cmd.ErrOrStderr(), upgrade.ProgressPrefix+oneLine(state))
		})
		if err != nil {
			return clierr.New(clierr.ExitFailed, errors.New(oneLine(err.Error())))
		}
		return out.Encode(report)
	}
	return cmd
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
