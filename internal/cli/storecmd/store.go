package storecmd

import (
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/render"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory/schema"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func storeCommand(c *session.CLI) *cobra.Command {
	cmd := &cobra.Command{
		Use: "store", GroupID: command.GroupCluster,
		Short:   "Inspect or migrate the inventory store",
		Example: "  doproxy store status\n  doproxy store migrate --from etcd --to raft\n  doproxy store show pools/web",
	}
	cmd.AddCommand(storeMigrateCommand(c), storeGetCommand(c), storeDeleteCommand(c))
	command.Add(c, cmd, []command.Spec{{
		Use: "status", Short: "Show which store a node uses, and the state of its members",
		Example: "  doproxy store status\n  doproxy store status -o json | jq -r .store",
		Run:     runStoreStatus, Default: true,
	}, {
		Use: "list [PREFIX]", Short: "List the raw inventory records in the store",
		Example: "  doproxy store list\n  doproxy store list droplets/web/",
		Run:     runStoreRecords,
	}})
	return cmd
}

func runStoreStatus(s *session.Session, _ []string) error {
	res, err := s.GetStore(s.Ctx, &doproxyv1.GetStoreRequest{})
	switch {
	case err != nil:
		return err
	case s.Format == "table":
		return s.Show(res, render.StoreTable(s.Style, s.Options.Now(), res))
	}
	return s.Show(res, render.StorePlain(s.Options.Now(), res))
}

func storeMigrateCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.MigrateStoreRequest{}
	var yes bool
	cmd := &cobra.Command{
		Use: "migrate --from STORE --to STORE", Short: "Migrate the inventory between etcd and Raft without downtime",
		Long: `Migrate the live inventory between etcd and the integrated store (raft), and verify the
copy. Traffic is not affected; changes are blocked briefly. Both stores must be running:
create the integrated store with doproxy cluster.

Ctrl-C interrupts the migration. Run the command again to resume, or add --abort to
cancel it and keep the inventory in the source store.`,
		Example: "  doproxy store migrate --from etcd --to raft\n  doproxy store migrate --from etcd --to raft --abort",
	}
	cmd.Flags().StringVar(&req.From, "from", "", "source store: etcd or raft")
	cmd.Flags().StringVar(&req.To, "to", "", "destination store: etcd or raft")
	cmd.Flags().BoolVar(&req.Abort, "abort", false, "cancel a migration in progress")
	cmd.Flags().BoolVar(&req.Force, "force", false, "with --abort, proceed even if the destination store is permanently unreachable")
	command.YesFlag(cmd, &yes)
	for _, flag := range []string{"from", "to"} {
		command.CompleteWith(cmd, flag, schema.OneOf[config.File]("store")...)
	}
	cmd.RunE = c.Run(func(s *session.Session, _ []string) error {
		for _, f := range [][2]string{{"--from", req.GetFrom()}, {"--to", req.GetTo()}} {
			if f[1] != "etcd" && f[1] != "raft" {
				return clierr.Usagef("store migrate: %s %q: must be etcd or raft", f[0], f[1])
			}
		}
		if req.GetForce() && !req.GetAbort() {
			return clierr.Usagef("store migrate: --force requires --abort")
		}
		if req.GetFrom() == req.GetTo() {
			return clierr.Usagef("store migrate: --to %s is the same as --from: choose the other store", req.GetTo())
		}
		return migrate(s, req, yes)
	})
	return cmd
}

func migrate(s *session.Session, req *doproxyv1.MigrateStoreRequest, yes bool) error {
	from, to := req.GetFrom(), req.GetTo()
	if !yes {
		question := fmt.Sprintf("Move the inventory from %s to %s?", from, to)
		if req.GetAbort() {
			question = fmt.Sprintf("Abort the migration from %s to %s?", from, to)
		}
		if err := s.Confirm(question, "add --yes"); err != nil {
			return err
		}
	}
	var res *doproxyv1.Migration
	begun := false
	// A repeated request resumes the migration, but the operator should inspect a failure first.
	err := client.Follow(s.Ctx, s.Client, client.Retry{}, s.MigrateStore, req, func(m *doproxyv1.MigrateStoreResponse) (over bool) {
		begun = true
		if line := m.GetProgress(); line != "" && s.Format != "json" && !s.Flags.NoProgress {
			fmt.Fprintln(s.ErrOut, output.Sanitize(line))
		}
		res = m.GetResult()
		return res != nil
	})
	switch {
	case err != nil && begun && !req.GetAbort() && status.Code(err) != codes.FailedPrecondition: // not a rejection
		same := fmt.Sprintf("doproxy store migrate --from %s --to %s", from, to)
		return s.Fail(err, "`"+same+"` resumes the migration", "`"+same+" --abort` cancels it")
	case err != nil:
		return err
	}
	return s.Show(res, render.MigrationText(s.Style, res))
}
