package storeservice

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/inventory"
)

// restartCount counts the store's voters for the restart of one node.
type restartCount struct {
	voters    int
	stopping  int // run on the node
	remaining int // are known to be healthy, and run elsewhere
}

// RestartWarning returns why restarting a node would end the store's quorum, or "".
func (s *Service) RestartWarning(ctx context.Context, name string) string {
	const fix = "; see `doproxy cluster member list` first"
	var count restartCount
	switch node := s.Store.Mirror.State().Members.Get(name); {
	case s.StoreName == "raft" && s.StoreAdmin != nil:
		membership, err := s.members(ctx, s.StoreAdmin)
		if err != nil {
			return fmt.Sprintf("cannot check whether the store's quorum needs %s: %v", name, err) + fix
		}
		count = countRaftVoters(membership, name)
	case s.EtcdStatus != nil && node != nil:
		count = countEtcdVoters(s.EtcdStatus(ctx), node)
	}

	if count.stopping == 0 || count.remaining >= quorum(count.voters) {
		return ""
	}
	return fmt.Sprintf("restarting %s would stop scaling and failover until it is back: the store's quorum is %d of %d, and "+
		"the number of other voters known to be healthy is %d", name, quorum(count.voters), count.voters, count.remaining) + fix
}

func countRaftVoters(membership inventory.Membership, node string) (count restartCount) {
	for _, m := range membership.Members {
		if !m.Voter {
			continue
		}
		count.voters++
		if m.Node == node {
			count.stopping++
		} else if m.Healthy {
			count.remaining++
		}
	}
	return count
}

func countEtcdVoters(status etcdhealth.Status, node *inventory.Member) (count restartCount) {
	isOfNode := func(host string) bool {
		address, err := netip.ParseAddr(host)
		return err == nil && slices.Contains([]netip.Addr{node.PrivateIPv4, node.PublicIPv4, node.PublicIPv6}, address)
	}
	for _, m := range status.Members {
		if !m.IsVoter {
			continue
		}
		count.voters++
		if slices.ContainsFunc(m.Hosts, isOfNode) {
			count.stopping++
		} else if m.State == etcdhealth.Healthy {
			count.remaining++
		}
	}
	return count
}
