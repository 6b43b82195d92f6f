package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/view"
	"github.com/doproxy/doproxy/inventory/schema"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (c *commands) storeCommand() *cobra.Command {
	status := c.storeStatusCommand()
	cmd := &cobra.Command{
		Use: "store", GroupID: GroupCluster,
		Short:   "Inspect or migrate the inventory store",
		Example: "  doproxy store status\n  doproxy store migrate --from etcd --to raft\n  doproxy store get pools/web",
		RunE:    status.RunE,
	}
	cmd.AddCommand(status, c.storeMigrateCommand(), c.storeRecordsCommand(), c.storeGetCommand(), c.storeDeleteCommand())
	return cmd
}

func (c *commands) storeStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show which store a node uses, and the state of the integrated store",
		Example: "  doproxy store status\n  doproxy store status -o json | jq -r .store",
		RunE: c.run(func(s *session, _ []string) error {
			res, err := s.GetStore(s.ctx, &doproxyv1.GetStoreRequest{})
			switch {
			case err != nil:
				return err
			case s.format == "table":
				return s.show(res, s.style.storeTable(s.opts.Now(), res))
			}
			return s.show(res, storePlain(s.opts.Now(), res))
		}),
	}
}

func storePlain(now time.Time, res *doproxyv1.Store) string {
	res = cleaned(res)
	var b strings.Builder
	fmt.Fprintf(&b, "store: %s (asked: %s)\n", dash(res.GetType()), dash(nodeID(res.GetNode())))
	if m := res.GetMembership(); m != nil {
		voters, healthy := view.Voters(m)
		fmt.Fprintf(&b, "raft: %s (in use: %s, members: %d, voters: %d, healthy voters: %d, tolerates: %d)\n", dash(m.GetCluster()),
			view.YesNo(res.GetType() == "raft" && res.GetUntrustedReason() == ""), len(m.GetMembers()), voters, healthy, m.GetFailureTolerance())
	}
	return b.String() + style{}.storeNotes(now, res)
}

func (st style) storeTable(now time.Time, res *doproxyv1.Store) string {
	res = cleaned(res)
	head := []string{"store " + st.bold(dash(res.GetType())), "asked " + dash(nodeID(res.GetNode()))}
	if m := res.GetMembership(); m != nil {
		head = append(head, "integrated store "+dash(m.GetCluster()))
	}
	return st.clip(strings.Join(head, st.dim("  "+st.dot()+"  "))) + "\n" + st.storeNotes(now, res)
}

// storeNotes is what the integrated store can lose, and what is wrong with it.
func (st style) storeNotes(now time.Time, res *doproxyv1.Store) string {
	m, text := res.GetMembership(), ""
	switch why := res.GetUntrustedReason(); {
	case why != "":
		text = st.note(view.Bad, why)
	case res.GetError() != "" && res.GetType() == "raft":
		return st.note(view.Bad, res.GetError())
	case res.GetError() != "":
		return st.note(view.Warn, "the integrated store is not in use and is not responding: "+res.GetError())
	}
	if m != nil {
		text += st.memberNotes(now, m)
	}
	if m != nil && res.GetType() != "raft" && res.GetUntrustedReason() == "" {
		text += st.text("It is not in use. Move the inventory there with `doproxy store migrate --from " + res.GetType() + " --to raft`.")
	}
	return text
}

func (c *commands) storeMigrateCommand() *cobra.Command {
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
	yesFlag(cmd, &yes)
	for _, flag := range []string{"from", "to"} {
		completeWith(cmd, flag, schema.OneOf[config.File]("store")...)
	}
	cmd.RunE = c.run(func(s *session, _ []string) error {
		for _, f := range [][2]string{{"--from", req.GetFrom()}, {"--to", req.GetTo()}} {
			if f[1] != "etcd" && f[1] != "raft" {
				return usage("store migrate: %s %q: must be etcd or raft", f[0], f[1])
			}
		}
		if req.GetForce() && !req.GetAbort() {
			return usage("store migrate: --force requires --abort")
		}
		if req.GetFrom() == req.GetTo() {
			return usage("store migrate: --to %s is the same as --from: choose the other store", req.GetTo())
		}
		return s.migrate(req, yes)
	})
	return cmd
}

func (s *session) migrate(req *doproxyv1.MigrateStoreRequest, yes bool) error {
	from, to := req.GetFrom(), req.GetTo()
	if !yes {
		question := fmt.Sprintf("Move the inventory from %s to %s?", from, to)
		if req.GetAbort() {
			question = fmt.Sprintf("Abort the migration from %s to %s?", from, to)
		}
		if err := s.agree(question, "add --yes"); err != nil {
			return err
		}
	}
	var res *doproxyv1.Migration
	begun := false
	// Asked for twice, it goes on; but after a failure somebody is to look first.
	err := client.Follow(s.ctx, s.Client, client.Retry{}, s.MigrateStore, req, func(m *doproxyv1.MigrateStoreResponse) (over bool) {
		begun = true
		if line := m.GetProgress(); line != "" && s.format != "json" && !s.flags.noProgress {
			fmt.Fprintln(s.err, clean(line))
		}
		res = m.GetResult()
		return res != nil
	})
	switch {
	case err != nil && begun && !req.GetAbort() && status.Code(err) != codes.FailedPrecondition: // which is a refusal
		same := fmt.Sprintf("doproxy store migrate --from %s --to %s", from, to)
		return s.fail(err, "`"+same+"` resumes the migration", "`"+same+" --abort` cancels it")
	case err != nil:
		return err
	}
	return s.show(res, migrationText(s.style, res))
}

func migrationText(st style, res *doproxyv1.Migration) string {
	res = cleaned(res)
	text := fmt.Sprintf("Success: %s holds the inventory. Both stores are verified as identical: %s, digest %s.\n", res.GetTo(),
		countedTo(res.GetRecords(), "record"), dash(res.GetDigest()))
	if res.GetAborted() {
		text = "Success: migration aborted: the inventory stays in " + res.GetFrom() + ".\n"
	} else if res.GetDelay() != nil {
		text += fmt.Sprintf("Changes were blocked for %v.\n", res.GetDelay().AsDuration().Round(time.Millisecond))
	}
	return st.text(text + strings.Join(append(res.GetNextSteps(), ""), "\n"))
}
