package agent

import (
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/config"
)

// HAProxyCheckCommand is `doproxy haproxy-check`, which doproxy-check@.service runs for
// each request of an agent that is not root.
func HAProxyCheckCommand() *cobra.Command {
	var binary, file string
	cmd := &cobra.Command{
		Use:    "haproxy-check",
		Short:  "Handle one agent request to check files that only root can read",
		Args:   cobra.NoArgs,
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			conn := struct {
				io.Reader
				io.Writer
			}{cmd.InOrStdin(), cmd.OutOrStdout()}
			if binary == "" {
				binary = haproxy.FindBinary()
			}
			loaded, err := config.DropInFile()
			if err != nil {
				return err
			}
			if loaded != "" && !cmd.Flags().Changed("config-file") {
				file = loaded
			}
			// The unit sets no flag for this, so that an earlier version of the program still runs under it.
			return haproxy.CheckService{Binary: binary, ConfigFile: file, CopyDir: os.Getenv("STATE_DIRECTORY")}.Answer(cmd.Context(), conn)
		},
	}
	cmd.Flags().StringVar(&binary, "binary", "", "path to the HAProxy binary, if it is not in PATH or /usr/sbin")
	cmd.Flags().StringVar(&file, "config-file", "/etc/haproxy/haproxy.cfg", "HAProxy configuration file whose drafts may be checked")
	return cmd
}
