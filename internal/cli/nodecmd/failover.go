package nodecmd

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/cli/clierr"
	"github.com/doproxy/doproxy/internal/cli/command"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/progress"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func failoverCommand(c *session.CLI) *cobra.Command {
	req := &doproxyv1.FailoverRequest{}
	var to string
	cmd := &cobra.Command{
		Use: "failover ADDRESS", GroupID: command.GroupCluster,
		Short: "Move a reserved IP to another node",
		Long: `Move a reserved IP (floating IP) to another eligible node and wait for DigitalOcean to
confirm. Ctrl-C stops waiting but does not cancel the move.`,
		Example:           "  doproxy failover 45.55.96.47\n  doproxy failover 45.55.96.47 --to lb-2",
		ValidArgsFunction: completeAddress(c),
	}
	cmd.Flags().StringVar(&to, "to", "", "target node (default: any node except the current holder)")
	cmd.Flags().BoolVar(&req.Force, "force", false, "move it to the node of --to even if another node serves clients better")
	cmd.Flags().BoolVar(&req.NoWait, "no-wait", false, "return as soon as the request is stored")
	command.DryRunFlag(cmd, &req.ValidateOnly, "show the target node")
	_ = cmd.RegisterFlagCompletionFunc("to", command.CompleteNodes(c, 0, false))
	cmd.RunE = c.Run(func(s *session.Session, args []string) error {
		address, err := netip.ParseAddr(strings.TrimPrefix(args[0], "reservedIps/"))
		if err != nil {
			f := clierr.Usagef("%q is not an IP address: specify a reserved IP such as 45.55.96.47", args[0])
			f.Op, f.Fix = "failover", []string{"list the reserved IPs with `doproxy status`"}
			return f
		}
		req.Name, req.Node = "reservedIps/"+address.String(), output.NodeName(to)
		return failover(s, address.String(), req)
	})
	return cmd
}

func failover(s *session.Session, address string, req *doproxyv1.FailoverRequest) error {
	s.Op = "failover " + address
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	if req.GetForce() {
		warnOfOverride(s, func(node string) bool { return node == req.GetNode() })
	}
	m, err := progress.FirstResponse(s, progress.Idempotent, s.Failover, req)
	if err != nil {
		if client.IsPassing(err) && client.DoubtOf(err) != nil {
			return s.Fail(err, "check with `doproxy status` whether it moved before you retry")
		}
		return err
	}
	if !isBrief {
		last, err := progress.Follow(s, api.MoveID(m.GetReservedIp()), "check progress with `doproxy status`")
		if err != nil {
			return err
		}
		m = last.GetFailover()
	}
	return s.Show(map[string]any{"dry_run": req.GetValidateOnly(), "failover": output.ProtoJSON(m)},
		failoverText(address, req, isBrief, output.Sanitized(m)))
}

func failoverText(address string, req *doproxyv1.FailoverRequest, isBrief bool, m *doproxyv1.FailoverResponse) string {
	holder, target := output.NodeID(m.GetReservedIp().GetNode()), cmp.Or(output.NodeID(req.GetNode()), "another node")
	switch {
	case req.GetValidateOnly():
		from := ""
		if holder != "" {
			from = " from " + holder
		}
		return fmt.Sprintf("Would move %s%s to %s.\n", address, from, cmp.Or(output.NodeID(m.GetTargetNode()), target))
	case isBrief:
		return fmt.Sprintf("Requested: move %s to %s.\n", address, target)
	}
	return fmt.Sprintf("Success: %s is on %s.\n", address, holder)
}

// completeAddress offers the reserved IPs.
func completeAddress(c *session.CLI) command.Completer {
	return command.Complete(c, 1, func(s *session.Session, _ []string) []string {
		res, _ := s.Status(1)
		return output.Names(res.GetReservedIps(), func(ip *doproxyv1.ReservedIp) string {
			return ip.GetAddress() + "\ton " + output.OrDash(output.NodeID(ip.GetNode()))
		})
	})
}
