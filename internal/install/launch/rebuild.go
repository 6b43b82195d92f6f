package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// planRecovery plans again for a store that needs a recovery, without the lost droplets.
func (pl *planner) planRecovery(ctx context.Context, q *request, first *plan, s *observed) (*plan, error) {
	known := pl.folder.read()
	if first.rebuilds {
		if err := pl.checkRebuild(ctx, &known, s); err != nil {
			return nil, err
		}
		pl.specifyRebuild(q, &known)
	}
	rest := *s
	rest.tagged = slices.DeleteFunc(slices.Clone(s.tagged), func(d cloud.Droplet) bool { return slices.Contains(ids(first.lost), d.ID) })
	p, err := makePlan(pl.spec, &known, &rest)
	if err != nil {
		return nil, err
	}
	p.rebuilds, p.recoverFrom, p.lost = first.rebuilds, first.recoverFrom, first.lost
	p.etcd = first.etcd
	p.before = first.before // powered-off droplets are billed too
	p.monthly.before = first.monthly.before
	return p, pl.checkPlan(ctx, q, p, s)
}

// specifyRebuild describes the new load balancers: by the flags, then the backup, then the record. A resumed rebuild keeps its choice.
func (pl *planner) specifyRebuild(q *request, known *record) {
	w, t := pl.spec, &pl.template
	w.stored, w.reserves = nil, false
	pl.shared = pl.shared.WithoutCluster() // its pools would create droplets before the existing ones are adopted
	saved := &inventory.LoadBalancers{}
	if pl.backup != nil {
		pl.shared.Settings.Ingress.ReservedIPs = pl.backup.settings.Ingress.ReservedIPs
		if !known.IsRebuilding {
			saved = cmp.Or(pl.backup.settings.LoadBalancers, saved)
		}
	}
	w.nodes = cmp.Or(q.nodes, saved.Count, known.Nodes)
	t.Size, t.Image = cmp.Or(q.size, saved.Size, t.Size), cmp.Or(q.image, saved.Image, t.Image)
}

// checkRebuild rejects a rebuild while the cluster may still run elsewhere, or in the wrong account. The pools' droplets or, with a backup,
// the marker prove that the account is the cluster's.
func (pl *planner) checkRebuild(ctx context.Context, known *record, s *observed) error {
	addresses := []netip.Addr{known.ReservedIP}
	if pl.backup != nil {
		addresses = append(addresses, pl.backup.settings.Ingress.ReservedIPs...)
	}
	for _, ip := range s.reserved {
		if !slices.Contains(addresses, ip.Address) || ip.Droplet == 0 || slices.Contains(ids(s.tagged), ip.Droplet) {
			continue
		}
		if d, err := pl.account.Droplet(ctx, ip.Droplet); err == nil {
			return refused(fmt.Sprintf("the reserved IP %s is assigned to %s, which may still run the cluster; nothing was changed",
				ip.Address, d.Name), "if it is a load balancer, tag it "+tagOf(pl.cluster)+"; otherwise unassign the address")
		} else if !errors.Is(err, cloud.ErrNotFound) {
			return err
		}
	}
	pooled, err := pl.account.Tagged(ctx, cloud.ClusterTag(known.UID))
	if pl.adopts = len(pooled) > 0; err != nil || pl.adopts || known.IsRebuilding || pl.backup != nil && s.isMarked(pl.cluster, known.UID) {
		return err
	}
	why := fmt.Sprintf("all load balancers of the cluster %s (uid %s) are lost, and the account has no droplet of its pools; "+
		"nothing was created", pl.cluster, known.UID)
	if known.ReservedIP.IsValid() {
		return refused(why, otherTeamFix, allLostFix,
			"list its address in the new load balancers' ingress.reserved_ips: "+known.ReservedIP.String())
	}
	return refused(why, otherTeamFix, allLostFix)
}

// rebuild gives the new store of the first machine the lost cluster's uid, so that it adopts the pools' droplets.
func (l *launcher) rebuild(ctx context.Context, founder *provision.Remote, uid string) error {
	l.steps.Set(founder.Name, "adopting the droplets of cluster "+uid)
	if err := l.local.ask(ctx, founder, &struct{}{}, "rebuild", "--from-cloud", "--uid", uid, "--yes"); err != nil {
		return fmt.Errorf("%s: rebuild the inventory: %w", founder.Name, err)
	}
	return nil
}
