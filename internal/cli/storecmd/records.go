package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
)

func (c *commands) storeRecordsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "records [PREFIX]", Short: "List the raw inventory records in the store",
		Example: "  doproxy store records\n  doproxy store records droplets/web/",
		RunE: c.run(func(s *session, args []string) error {
			res, err := s.listRecords(strings.Join(args, ""))
			if err != nil {
				return err
			}
			if s.format == "json" {
				return s.show(res, "")
			}
			err = list(s, "records", res.GetRecords(), view.StoreColumns, view.RecordLine, "")
			if s.format == "table" {
				s.tell("\n" + countedTo(int64(len(res.GetRecords())), "record") + "\n")
			}
			return err
		}),
	}
}

// listRecords has the records of all pages, and the revision of the last.
func (s *session) listRecords(prefix string) (*doproxyv1.ListRecordsResponse, error) {
	all := &doproxyv1.ListRecordsResponse{}
	req := &doproxyv1.ListRecordsRequest{Prefix: prefix}
	for {
		page, err := s.ListRecords(s.ctx, req)
		if err != nil {
			return nil, err
		}
		all.Records, all.Revision = append(all.Records, page.GetRecords()...), page.GetRevision()
		if req.PageToken = page.GetNextPageToken(); req.PageToken == "" {
			return all, nil
		}
	}
}

func (c *commands) storeGetCommand() *cobra.Command {
	var secrets bool
	cmd := &cobra.Command{
		Use: "get KEY", Short: "Print a raw record, with user data replaced by hashes",
		Example: "  doproxy store get droplets/web/web-3\n  doproxy store get pools/web | jq .",
		RunE: c.run(func(s *session, args []string) error {
			res, err := s.GetRecord(s.ctx, &doproxyv1.GetRecordRequest{Key: args[0], Secrets: secrets})
			if err != nil {
				return err
			}
			if why := clean(res.GetIgnoredReason()); why != "" && s.format != "json" {
				fmt.Fprint(s.err, s.style.note(view.Warn, "the record is quarantined: "+why))
			}
			text := string(inventory.EscapeControls(res.GetValue()))
			if s.format == "table" { // nobody's record gets at the terminal
				text = clean(text)
			}
			return s.show(res, text+"\n")
		}),
	}
	cmd.Flags().BoolVar(&secrets, "secrets", false, "print user data instead of its hash")
	return cmd
}

func (c *commands) storeDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete KEY", Short: "Delete a quarantined record",
		Long: `Delete a record that was quarantined because it is unreadable or does not belong to
doproxy. Other records cannot be deleted this way: change the resource instead.`,
		Example: "  doproxy store delete droplets/web/web-3",
	}
	planning := planningFlags(cmd, "show what would be deleted")
	cmd.RunE = c.run(func(s *session, args []string) error {
		plan, err := s.DeleteRecord(s.ctx, &doproxyv1.DeleteRecordRequest{Key: args[0], ValidateOnly: true})
		if err != nil {
			return err
		}
		r := cleaned(plan.GetRecord())
		text := view.RecordLine(r) + clean(string(r.GetValue())) + "\n"
		return s.planned(planning, "record", plan.GetRecord(), text, "Delete it?", func() error {
			req := &doproxyv1.DeleteRecordRequest{Key: args[0], Revision: plan.GetRecord().GetRevision()}
			done, err := s.DeleteRecord(s.ctx, req, client.Changing)
			if client.ReasonOf(err) == api.ReasonRecordNotFound { // the answer of a first try was lost
				done, err = plan, nil
			}
			if err != nil {
				return err
			}
			return s.outcome(map[string]any{"dry_run": false, "record": protoJSON(done.GetRecord())}, "Success: %s is deleted.\n",
				done.GetRecord().GetKey())
		})
	})
	return cmd
}

func (c *commands) completeRecord(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return c.offer(1, func(s *session, _ []string) []string {
		res, _ := s.listRecords(prefix)
		return wordsOf(res.GetRecords(), func(r *doproxyv1.Record) string {
			if strings.HasPrefix(prefix, "/") {
				return r.GetKey()
			}
			key, _ := inventory.CutCluster(r.GetKey()) // without "/doproxy/{cluster}/"
			return key
		})
	})(cmd, args, prefix)
}
