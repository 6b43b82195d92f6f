package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/inventory"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/audit"
)

// defaultTrail is the file of a node whose configuration names no other.
const defaultTrail = "/var/lib/doproxy/audit.log"

func (c *commands) auditCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "audit", GroupID: GroupCluster, Short: "Verify this node's audit log, or acknowledge a gap in it",
		Long: "Verify this node's audit log. To read the entries of all nodes, use `doproxy events --audit`.",
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var node string
	verify := &cobra.Command{
		Use: "verify [FILE]", Short: "Check the audit log for tampering",
		Long: `Verify the hash chain of this node's audit log. If an agent is reachable, the end of the
log is also compared with the inventory, which detects a truncated or replaced file.
On failure the command reports the first invalid line and exits with code 9.

FILE defaults to ` + defaultTrail + `; pass the value of audit.file if the node sets it.
Rotated files in the same directory are checked too.`,
		Example: "  sudo doproxy audit verify\n  doproxy audit verify ./copy-of-lb-1/audit.log --node lb-1",
	}
	verify.Flags().StringVar(&node, "node", "", "node that wrote the log (default: the node behind the Unix socket)")
	verify.RunE = c.run(func(s *session, args []string) error {
		return s.verifyTrail(append(args, defaultTrail)[0], node)
	})
	cmd.AddCommand(verify, c.auditAcknowledgeCommand())
	return cmd
}

func (c *commands) auditAcknowledgeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "acknowledge", Short: "Acknowledge that this node's audit log is incomplete",
		Long: `Clear this node's audit.cut condition once you know why its audit log is incomplete.
Run it on the node as root. The acknowledgement is logged, and the gap stays visible.`,
		Example: "  sudo doproxy audit acknowledge",
		RunE: c.run(func(s *session, _ []string) error {
			res, err := s.AcknowledgeTrail(s.ctx, &doproxyv1.AcknowledgeTrailRequest{})
			switch {
			case err != nil:
				return err
			case res.GetAcknowledged() == "":
				return s.outcome(res, "The audit log of %s is intact: nothing to acknowledge.\n", nodeID(res.GetNode()))
			}
			return s.outcome(res, "Acknowledged for %s: %s.\n", nodeID(res.GetNode()), res.GetAcknowledged())
		}),
	}
}

// trailReport is what -o json shows.
type trailReport struct {
	audit.Report
	// Compared says that the end was compared with the inventory.
	Compared bool `json:"compared"`
}

func (s *session) verifyTrail(path, node string) error {
	report, err := audit.Verify(path, nil)
	if err != nil {
		return unreadableTrail(path, err)
	}
	known, why := s.trailHead(node, report.Node)
	if known != nil {
		if report, err = audit.Verify(path, known); err != nil {
			return unreadableTrail(path, err)
		}
	} else {
		s.warnf("cannot compare the end of the log with the inventory, so truncation would go undetected: %s", clean(why))
	}
	text := ""
	if report.Problem == nil {
		text = s.trailText(&report)
	}
	if err := s.show(trailReport{report, known != nil}, text); err != nil {
		return err
	}
	if p := report.Problem; p != nil {
		return exitWith(ExitDiffers, errors.New(clean(p.String())),
			"entries before that line are intact; compare the rest with a copy, such as syslog, and with `doproxy events --audit`")
	}
	return nil
}

func unreadableTrail(path string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return exitWith(ExitDenied, err, "run the command as root: other users cannot read "+path)
	}
	return exitWith(either(errors.Is(err, fs.ErrNotExist), ExitNotFound, 0), err,
		"pass the file that audit.file names in the node's configuration")
}

func (s *session) trailText(r *audit.Report) string {
	if r.Last == 0 {
		return "The audit log is empty.\n"
	}
	text := fmt.Sprintf("Success: entries %d to %d of %s are intact, from %s to %s.\n",
		r.First, r.Last, clean(r.Node), r.FirstTime.UTC().Format(time.RFC3339), r.LastTime.UTC().Format(time.RFC3339))
	if r.Torn > 0 {
		text += fmt.Sprintf("A crash or a full disk interrupted %s.\n", countedTo(int64(r.Torn), "write"))
	}
	if r.Missed > 0 {
		text += fmt.Sprintf("%s dropped because the disk was not writable for too long.\n", wereCounted(r.Missed))
	}
	return text
}

func wereCounted(n int) string {
	if n == 1 {
		return "1 entry was"
	}
	return fmt.Sprintf("%d entries were", n)
}

// trailHead returns what the inventory has of the end of a node's trail, or why that is not known. The agent behind the Unix
// socket says which node this is; what the files say of that could be forged.
func (s *session) trailHead(node, written string) (known *inventory.AuditHead, why string) {
	if node == "" {
		node = written
		if strings.HasPrefix(s.Via.Addresses()[0], "unix:") {
			status, err := s.getStatus(1)
			if err != nil {
				return nil, err.Error()
			}
			node = nodeID(status.GetNode())
		}
	}
	if node == "" {
		return nil, "no entry identifies the node"
	}
	record, err := s.GetRecord(s.ctx, &doproxyv1.GetRecordRequest{Key: "audit/" + nodeID(node)})
	if err != nil {
		if client.ReasonOf(err) == api.ReasonRecordNotFound {
			return nil, "it has no audit record for " + node
		}
		return nil, err.Error()
	}
	known = &inventory.AuditHead{}
	if err := json.Unmarshal(record.GetValue(), known); err != nil {
		return nil, "its record cannot be read: " + err.Error()
	}
	return known, ""
}
