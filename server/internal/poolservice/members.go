package poolservice

import (
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// checkMembersUnused rejects the deletion of a pool whose members still get requests.
func checkMembersUnused(st *inventory.State, p *inventory.Pool) error {
	hasRoutes := !p.Backend.TargetOnly
	for other := range st.Pools.Values() {
		hasRoutes = hasRoutes || slices.ContainsFunc(other.PendingRoutes, func(r inventory.PendingRoute) bool { return r.From == p.Name })
	}
	if serving, unhealthy := condition.CountServing(st, p.Name); serving == unhealthy || !hasRoutes {
		return nil
	}
	return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonPoolNotEmpty, Subject: api.PoolName(p.Name),
		Message: "the members of pool " + p.Name + " still get requests",
		Metadata: map[string]string{"fix": "replace its routes with backend.target_only, or run `doproxy drain SERVER --force --pool " +
			p.Name + "` for each member"}}
}
