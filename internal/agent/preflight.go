package agent

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/preflight"
	"github.com/doproxy/doproxy/inventory"
)

// preflight asks DigitalOcean what would keep the next droplets of pools from being made or reached, for a dry run at this node.
func (a *agent) preflight(ctx context.Context, st *inventory.State, pools ...*inventory.Pool) ([]inventory.Condition, error) {
	if a.budget.Allowances(time.Now())[cloud.Poll].N == 0 {
		return nil, errors.New("the account's remaining API rate limit is reserved for more urgent calls")
	}
	uid := noCluster
	if st.Meta != nil {
		uid = st.Meta.UID
	}
	api, err := a.digitalOcean(uid)
	if err != nil {
		return nil, err
	}
	return preflight.Check(ctx, api, st, pools...)
}
