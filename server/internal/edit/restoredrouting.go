package edit

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// checkRestoredRouting validates the restored_routing of a request for a pool, if it has one.
func checkRestoredRouting(v *api.Violations, req *pb.ApplyRequest, spec *inventory.PoolSpec) {
	saved := req.GetRestoredRouting()
	if saved == nil {
		return
	}

	const fix = ": use an unchanged backup, or remove the pool from its routing_state"
	field := req.GetPool().GetName() + ".restored_routing"
	v.Check(req.GetFromBackup() && !req.GetDeploy(), field, "", "applies only to a restore")
	if len(saved.GetDeclaredWeights()) > 0 {
		const rule = "must share 100 percent between the pools of backend.split"
		v.Check(areWeightsOf(spec, saved.GetDeclaredWeights()), field+".declared_weights", "", rule+fix)
		v.Check(areWeightsOf(spec, saved.GetPreviousWeights()), field+".previous_weights", "", rule+fix)
	}
	if r := saved.GetRename(); r != nil {
		isKnown := func(host string) bool {
			return host == r.GetOldHost() || routing.HasHost(spec.Backend.RedirectHosts, host)
		}
		areHeldKnown := len(r.GetHeldHosts()) > 0 && !slices.ContainsFunc(r.GetHeldHosts(), func(host string) bool { return !isKnown(host) })
		v.Check(inventory.IsHostHeader(r.GetOldHost()), field+".rename.old_host", r.GetOldHost(), "must be a host name"+fix)
		v.Check(areHeldKnown, field+".rename.held_hosts", "", "must be names in backend.redirect_hosts"+fix)
	}
}

func areWeightsOf(spec *inventory.PoolSpec, weights map[string]int32) bool {
	sum := 0
	for pool, weight := range weights {
		if weight <= 0 || !slices.Contains(spec.SplitPools(), pool) {
			return false
		}
		sum += int(weight)
	}
	return sum == 100
}

func weightsFromProto(m map[string]int32) inventory.SplitWeights {
	weights := inventory.SplitWeights{}
	for pool, weight := range m {
		weights[pool] = int(weight)
	}
	return weights
}

// checkRoutingAccess returns an error if the request has the routing of a backup, and the caller may not restore that. Only admins
// create pools, so a new one needs no check.
func (w *PoolRequest) checkRoutingAccess(ctx context.Context) error {
	if w.routing == nil {
		return nil
	}
	identity := auth.FromContext(ctx)
	return identity.CheckRestoredRouting()
}

// restoreShift turns the weights that next declares back into the shift that they were before the request's backup. current is the
// pool's shift, which may be nil.
func (w *PoolRequest) restoreShift(next *inventory.Pool, current *inventory.Shift, now time.Time) {
	declared := weightsFromProto(w.routing.GetDeclaredWeights())
	isHeld := next.Shift != nil && next.Shift.IsHeld // a hold ends with the declared weights, so those must be the shifted ones
	if len(declared) == 0 || isHeld {
		return
	}

	shifted := next.SplitWeights()
	next.Backend.Split = slices.Clone(next.Backend.Split)
	for i := range next.Backend.Split {
		target := &next.Backend.Split[i]
		target.Weight = declared[target.Pool]
	}

	next.Shift = &inventory.Shift{Started: now, Weights: shifted, Previous: weightsFromProto(w.routing.GetPreviousWeights())}
	hasEnded := current != nil && !current.IsActive() && !current.IsHeld
	if hasEnded && maps.Equal(current.Weights, shifted) && isDeclaredIn(next, current.Previous) {
		next.Shift = current // a repeated restore changes nothing
	}
}

// isDeclaredIn reports whether all pools with a weight are in a pool's split.
func isDeclaredIn(p *inventory.Pool, weights inventory.SplitWeights) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Keys(weights)), func(pool string) bool { return !slices.Contains(p.SplitPools(), pool) })
}

// restoreRename makes the redirects of a new pool wait as they did before the request's backup. A pool that exists needs none of this,
// because its own hosts show what is renamed.
func (w *PoolRequest) restoreRename(next *inventory.Pool) {
	saved := w.routing.GetRename()
	if saved == nil {
		return
	}

	r := inventory.Rename{
		From: saved.GetOldHost(), To: saved.GetNewHost(), Since: next.Created, Held: saved.GetHeldHosts(), IsSwap: saved.GetSwap(),
	}
	next.Rename = rename.Restored(next, r, saved.GetRejected())
}
