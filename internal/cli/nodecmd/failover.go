package cli

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

	"github.com/doproxy/doproxy/api"
)

func (c *commands) failoverCommand() *cobra.Command {
	req := &doproxyv1.FailoverRequest{}
	var to string
	cmd := &cobra.Command{
		Use: "failover ADDRESS", GroupID: GroupCluster,
		Short: "Move a reserved IP to another node",
		Long: `Move a reserved IP (floating IP) to another eligible node and wait for DigitalOcean to
confirm. Ctrl-C stops waiting but does not cancel the move.`,
		Example:           "  doproxy failover 45.55.96.47\n  doproxy failover 45.55.96.47 --to lb-2",
		ValidArgsFunction: c.completeAddress(),
	}
	cmd.Flags().StringVar(&to, "to", "", "target node (default: any node except the current holder)")
	cmd.Flags().BoolVar(&req.NoWait, "no-wait", false, "return as soon as the request is stored")
	dryRunFlag(cmd, &req.ValidateOnly, "show the target node")
	_ = cmd.RegisterFlagCompletionFunc("to", c.completeNodes(0, false))
	cmd.RunE = c.run(func(s *session, args []string) error {
		address, err := netip.ParseAddr(strings.TrimPrefix(args[0], "reservedIps/"))
		if err != nil {
			f := usage("%q is not an IP address: specify a reserved IP such as 45.55.96.47", args[0])
			f.Op, f.Fix = "failover", []string{"list the reserved IPs with `doproxy status`"}
			return f
		}
		req.Name, req.Node = "reservedIps/"+address.String(), nodeName(to)
		return s.failover(address.String(), req)
	})
	return cmd
}

func (s *session) failover(address string, req *doproxyv1.FailoverRequest) error {
	s.op = "failover " + address
	isBrief := req.GetNoWait() || req.GetValidateOnly()
	// Sent twice, a move to any other node could become two moves.
	m, err := first(s, client.Retry{Repeat: req.GetNode() != "" || req.GetValidateOnly(), Persist: true}, s.Failover, req)
	if err != nil {
		if client.IsPassing(err) && client.DoubtOf(err) != nil {
			return s.fail(err, "check with `doproxy status` whether it moved before you retry")
		}
		return err
	}
	if !isBrief {
		last, err := s.follow(api.MoveID(m.GetReservedIp()), s.lookAtMove(m.GetReservedIp()), "check progress with `doproxy status`")
		if err != nil {
			return err
		}
		m = last.GetFailover()
	}
	return s.show(map[string]any{"dry_run": req.GetValidateOnly(), "failover": protoJSON(m)},
		failoverText(address, req, isBrief, cleaned(m)))
}

func failoverText(address string, req *doproxyv1.FailoverRequest, isBrief bool, m *doproxyv1.FailoverResponse) string {
	holder, target := nodeID(m.GetReservedIp().GetNode()), cmp.Or(nodeID(req.GetNode()), "another node")
	switch {
	case req.GetValidateOnly():
		from := ""
		if holder != "" {
			from = " from " + holder
		}
		return fmt.Sprintf("Would move %s%s to %s.\n", address, from, cmp.Or(nodeID(m.GetTargetNode()), target))
	case isBrief:
		return fmt.Sprintf("Requested: move %s to %s.\n", address, target)
	}
	return fmt.Sprintf("Success: %s is on %s.\n", address, holder)
}

// completeAddress offers the reserved IPs.
func (c *commands) completeAddress() completer {
	return c.offer(1, func(s *session, _ []string) []string {
		res, _ := s.getStatus(1)
		return wordsOf(res.GetReservedIps(), func(ip *doproxyv1.ReservedIp) string {
			return ip.GetAddress() + "\ton " + dash(nodeID(ip.GetNode()))
		})
	})
}
