package clusterservice

import (
	"context"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/view"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// plannedState has the pools of one transaction, and the conflict.StateAfter them.
type plannedState struct {
	pools []*inventory.Pool
	state *inventory.State
}

// warnOfFile adds the warnings and notes of a whole pool: what it undoes, and what has no effect. A deploy gets only the latter, and
// only for what it causes. planned are all pools of the transaction.
func (s *Service) warnOfFile(ctx context.Context, st *inventory.State, w *edit.PoolRequest, next *inventory.Pool,
	planned plannedState, response *pb.PoolChange,
) error {
	before, caller := st.Pools.Get(next.Name), auth.FromContext(ctx).Name
	add := func(found []*pb.PoolWarning) { response.Pool.Warnings = append(response.Pool.Warnings, found...) }
	if w.Deploy != nil {
		add(warning.ForNewRisks(st, next))
		return nil
	}

	if next.Template.Source() == "" && !w.IsFileWithImage() {
		add(warning.ForAppliedImage(st, caller, w.Spec.Template.Container, before, next))
		response.Notes = warning.NoteKeptImage(w.Spec.Template.Container, before, next)
	}
	add(warning.ForPlainSecrets(before, next))
	add(warning.ForEndedMaintenance(caller, before, next))
	add(warning.ForRisks(planned.state, next))
	response.Notes = append(response.Notes, warning.NoteHeldRedirect(planned.state.Pools, next)...)
	if !w.HasDesired() {
		add(warning.ForLowerMin(before, next, func() inventory.MicroDollars { return view.SteadyCost(st, next) }))
	}
	if before != nil {
		return nil
	}

	for _, predecessor := range warning.FindPredecessors(st, next, planned.pools) {
		withdrawn, err := s.Editor.FindWithdrawnSecrets(ctx, st, predecessor, w.Spec.Template.Container)
		if err != nil {
			return err
		}
		add(warning.ForSuccessor(predecessor, next, withdrawn))
	}
	return nil
}
