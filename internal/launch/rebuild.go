package launch

import (
	"context"
	"fmt"

	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/provision"
)

// planRebuild plans new load balancers for a cluster that has lost all of them. The pools' droplets prove that the token is of the
// cluster's account, and are what a rebuild adopts.
func (l *launcher) planRebuild(ctx context.Context, p *plan, known *record) error {
	pooled, err := l.account.Tagged(ctx, digitalocean.ClusterTag(known.UID))
	if p.rebuilds = len(pooled) > 0; err != nil || p.rebuilds {
		return err
	}
	why := fmt.Sprintf("all load balancers of the cluster %s (uid %s) are lost, and the account has no droplet of its pools; "+
		"nothing was created", l.spec.name, known.UID)
	if known.ReservedIP.IsValid() {
		return refused(why, allLostFix, "list its address in the new load balancers' ingress.reserved_ips: "+known.ReservedIP.String())
	}
	return refused(why, allLostFix)
}

// rebuild gives the new store of the first machine the lost cluster's uid, so that it adopts the pools' droplets.
func (l *launcher) rebuild(ctx context.Context, founder *provision.Remote, uid string) error {
	l.steps.Set(founder.Name, "adopting the droplets of cluster "+uid)
	if err := l.ask(ctx, founder, &struct{}{}, "rebuild", "--from-cloud", "--uid", uid, "--yes"); err != nil {
		return fmt.Errorf("%s: rebuild the inventory: %w", founder.Name, err)
	}
	return nil
}
