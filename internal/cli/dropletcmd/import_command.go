package dropletcmd

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
)

// importCommand imports the inventory file of the 2015 DOProxy script.
func importCommand(c *session.CLI) *cobra.Command {
	var opts importOptions
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import droplets from a DOProxy inventory file into a pool",
		Long: `Import the droplets in a DOProxy inventory file (one ID per line) into a pool. They are
tagged, health-checked and put into service like any other droplet. The command waits
until they serve; Ctrl-C stops waiting but does not cancel the import. Droplets already in
the inventory are skipped, so it is safe to run again.

Droplets without the tag doproxy-pool:POOL are listed with their name, image and creation
date, and imported only after confirmation. The cluster's load balancers are never
imported. Until doproxy droplet close, imported droplets are protected from deletion, and
no managed firewall cuts off their old load balancer.
The exit code is 3 for an unknown droplet, and 4 for other rejections.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ids, err := inventoryFile(args[0])
			if err != nil {
				return &clierr.Failure{Op: "import", Err: err, Exit: clierr.ExitUsage}
			}
			opts.IDs = ids
			return c.Run(func(s *session.Session, _ []string) error { return importDroplets(s, opts) })(cmd, nil)
		},
	}
	cmd.Flags().StringVar(&opts.Pool, "pool", "", "pool to import into (optional if there is only one)")
	cmd.Flags().BoolVar(&opts.DryRun, "dry-run", false, "show what would be imported without changing anything")
	cmd.Flags().BoolVar(&opts.NoWait, "no-wait", false, "return as soon as the request is stored")
	cmd.Flags().BoolVarP(&opts.Yes, "yes", "y", false, "import droplets that lack the pool's tag without confirmation")
	cmd.Flags().BoolVar(&opts.Unprotected, "no-protect", false, "do not protect the droplets from deletion")
	return cmd
}

// inventoryFile reads the droplet IDs in a DOProxy inventory, which must not be empty.
func inventoryFile(name string) ([]int64, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	ids, err := config.ParseInventory(name, data)
	if err == nil && len(ids) == 0 {
		err = fmt.Errorf("%s lists no droplets: put one ID on each line", name)
	}
	return ids, err
}
