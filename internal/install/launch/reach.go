package launch

import (
	"context"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/preflight"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/inventory"
)

// warnOfUnreachablePools names the pools that are outside the region or the VPC of the planned load balancers, as `doproxy status` would.
func (pl *planner) warnOfUnreachablePools(ctx context.Context) {
	st := &inventory.State{}
	st.Members.Set("planned", &inventory.Member{Region: pl.template.Region, Droplet: 1}) // plannedNetwork ignores the ID
	var pools []*inventory.Pool
	for _, p := range pl.shared.Pools {
		pools = append(pools, &inventory.Pool{PoolSpec: p.PoolSpec})
		for _, u := range conflict.FindUnreachable(st, &p.PoolSpec) {
			pl.console.Warnf("pool %s: %s: %s", p.Name, u.Field, u.Text())
		}
	}

	separated, err := preflight.Check(ctx, plannedNetwork{pl.account, &pl.template}, st, pools...)
	if err != nil {
		pl.console.Warnf("cannot check the pools' VPCs: %v", err)
	}
	for _, c := range separated {
		pl.console.Warnf("%s; unless the VPCs are peered, use the same one in --vpc and template.vpc", c.Message)
	}
}

// plannedNetwork is a cloud.Templates for load balancers that do not exist yet.
type plannedNetwork struct {
	cloud.Catalog
	balancers *inventory.Template
}

// CheckTemplates finds no faults, because checkPoolTemplates reports them.
func (plannedNetwork) CheckTemplates(_ context.Context, all []inventory.Template) ([][]cloud.TemplateFault, error) {
	return make([][]cloud.TemplateFault, len(all)), nil
}

// VPCOf returns the VPC that every load balancer will be in, or "" if it does not exist yet.
func (n plannedNetwork) VPCOf(ctx context.Context, _ int64) (string, error) {
	if n.balancers.VPC != "" {
		return n.balancers.VPC, nil
	}
	vpcs, err := n.VPCs(ctx)
	for _, v := range vpcs {
		if v.IsDefault && v.Region == n.balancers.Region {
			return v.ID, nil
		}
	}
	return "", err
}
