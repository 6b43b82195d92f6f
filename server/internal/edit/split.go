package edit

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// holdWeights keeps a pool's current weights in effect if those of next would fail its clients. The leader ends the hold. It returns the
// obstacle if the weights cannot be held.
func holdWeights(st *inventory.State, p, next *inventory.Pool) *serving.Obstacle {
	current := p.SplitWeights()
	if maps.Equal(current, next.SplitWeights()) {
		return nil
	}
	o := serving.CheckMove(st, p.Name, current, next.SplitWeights())
	if o == nil {
		return nil
	}
	if target := st.Pools.Get(o.Pool); target != nil && target.StartsOnDemand() && target.Desired == 0 { // only requests wake it
		return nil
	}

	isRemoved := func(pool string) bool { return current[pool] > 0 && !slices.Contains(next.SplitPools(), pool) }
	switch {
	case !slices.ContainsFunc(p.SplitPools(), isRemoved):
		next.Shift = &inventory.Shift{Started: time.Now().UTC(), Weights: current, Previous: current, IsHeld: true}
		return nil
	case serving.IsInMaintenance(next): // its clients get the maintenance page at any weights
		return nil
	}
	return o
}

// trafficWouldFail rejects weights that would take a site down.
func trafficWouldFail(next *inventory.Pool, o *serving.Obstacle) error {
	return &api.Error{
		Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped, Subject: api.PoolName(next.Name), Claim: api.NothingChanged,
		Message: fmt.Sprintf("backend.split of pool %s would move its traffic to %s, where it would fail: %s",
			next.Name, next.SplitWeights(), o),
		Metadata: map[string]string{"fix": o.Fix + ", and then apply this change"},
	}
}

// warnOfSplits adds a warning to each changed pool whose declared weights are held, or take effect although they fail clients.
func warnOfSplits(changed []*pb.Pool, st *inventory.State, pools inventory.Pools) {
	after := *st
	after.Pools = pools
	for _, m := range changed {
		name, _ := api.ParsePool("name", m.GetName())
		p, next := st.Pools.Get(name), pools.Get(name)
		switch {
		case p == nil || next == nil || len(p.Backend.Split)+len(next.Backend.Split) == 0:
		case next.Shift != nil && next.Shift.IsHeld:
			if o := serving.CheckDeclared(&after, next); o != nil {
				m.Warnings = append(m.Warnings, &pb.PoolWarning{Field: "backend.split",
					Message: fmt.Sprintf("%s, so traffic stays with %s until it can serve", o, next.SplitWeights())})
			}
		default:
			if o := serving.CheckMove(&after, name, p.SplitWeights(), next.SplitWeights()); o != nil {
				m.Warnings = append(m.Warnings, &pb.PoolWarning{Field: "backend.split", Disruptive: true,
					Message: fmt.Sprintf("traffic moves to %s and will fail, because %s: %s", next.SplitWeights(), o, o.Fix)})
			}
		}
	}
}
