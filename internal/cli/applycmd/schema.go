package applycmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
)

// schemaCommand returns `doproxy schema`.
func schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "schema {pools | config}",
		Short: "Print the JSON Schema of pool files or of doproxy.yml",
		Long: `Print a JSON Schema, with which editors complete and validate keys: "pools" for the
files of ` + "`doproxy apply`" + `, or "config" for doproxy.yml. The package installs both in
/usr/share/doproxy/schema. To use one, start the YAML file with:

  # yaml-language-server: $schema=pools.json

A schema checks keys, types and ranges. ` + "`doproxy apply --dry-run`" + ` checks everything.`,
		Example:   "  doproxy schema pools > pools.json\n  doproxy schema config > config.json",
		Args:      cobra.ArbitraryArgs,
		ValidArgs: []string{"pools", "config"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := session.CheckOutput(cmd); err != nil {
				return err
			}
			name := strings.Join(args, " ")
			data, err := config.JSONSchema(name)
			if err != nil {
				return &clierr.Failure{Err: fmt.Errorf("unknown schema %q: use pools or config", name), Exit: clierr.ExitUsage}
			}
			_, err = cmd.OutOrStdout().Write(data)
			return err
		},
	}
}
