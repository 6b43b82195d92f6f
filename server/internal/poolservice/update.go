package poolservice

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/patch"
	"github.com/doproxy/doproxy/server/internal/releaser"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// UpdatePool implements pb.PoolServiceServer.
func (s *Service) UpdatePool(ctx context.Context, req *pb.UpdatePoolRequest) (*pb.Pool, error) {
	name, err := api.ParsePool("pool.name", req.GetPool().GetName())
	if err != nil {
		var v api.Violations
		v.CheckPool(req.GetPool(), "pool.")
		return nil, v.Err()
	}
	body := patch.FromContext(ctx)
	req = proto.CloneOf(req)
	req.UpdateMask = body.WrittenMask(req.GetUpdateMask())
	m := txn.For(req, "update pool "+name)
	m.AddContent(body.Content())
	var changed *pb.PoolChange
	lookups := releaser.Lookups{}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Pool], err error) {
		wanted, err := s.mergedPool(st, name, req, body)
		if err != nil {
			return d, err
		}
		wanted.Lookups = lookups
		d.Named = body.Named(name, req.GetUpdateMask(), req.GetRemoveSafeguards())
		next, err := s.Editor.PlanPool(ctx, st, wanted, &d.Txn)
		if err != nil {
			return d, err
		}
		found, err := s.checkPlanned(ctx, st, wanted, next, d.Txn.Ops)
		if err != nil {
			return d, err
		}
		d.Result = view.PoolSummary(st, next)
		d.Result.Warnings = slices.Concat(warning.ForPoolChange(st, st.Settings, st.Pools.Get(name), next), wanted.Result.Warnings,
			warning.ForNewRisks(st, next))
		s.Editor.WarnOfReroutes([]*pb.Pool{d.Result}, st, []*edit.PoolRequest{wanted}, []*inventory.Pool{next})
		found.WarnPool(d.Result)
		changed, d.Event = edit.DescribeChange(st, st.Pools.Get(name), next)
		if m.DryRun {
			return d, nil
		}
		stored, err := s.Store.After(st, d.Txn)
		if err != nil {
			return d, err
		}
		asked := change.Request{HasChanges: change.IsChanged(changed), HasDesired: wanted.HasDesired()}
		asked.IsOutsideTrial = !asksForStagedField(req, body)
		d.Operation = txn.Awaiting(s.Views.PoolSteps(stored, asked, changed)...)
		return d, s.Editor.SerializeClaims(ctx, st, []*edit.PoolRequest{wanted}, []*inventory.Pool{next}, &d.Txn)
	})
	if err == nil && !m.DryRun && edit.ChangesRunningRollout(changed) {
		s.Editor.RestartDeadlines(ctx, name)
	}
	return out.Result, err
}

// checkPlanned validates the pool that an update would store, and returns its conflicts.
func (s *Service) checkPlanned(ctx context.Context, st *inventory.State, w *edit.PoolRequest, next *inventory.Pool, ops []inventory.Op,
) (*warning.Conflicts, error) {
	after := edit.ClaimsOf(st.Pools)
	after.Replace(st.Pools, next.PoolSpec)
	var v api.Violations
	edit.CheckClaims(&v, after, next.PoolSpec, w.Prefix)
	if err := v.Err(); err != nil {
		return nil, err
	}
	if err := s.Store.CheckCapacity(st, ops); err != nil {
		return nil, err
	}

	planned := []*inventory.Pool{next}
	found, err := warning.FindConflicts(ctx, st, nil, planned, func(string) string { return w.Prefix })
	if err != nil {
		return nil, err
	}
	return found, s.Editor.CheckRisks(ctx, st, []*edit.PoolRequest{w}, planned)
}

// asksForStagedField reports whether an update sets or clears a backend option that one node tries first, even to its stored value.
func asksForStagedField(req *pb.UpdatePoolRequest, body patch.Body) bool {
	if paths := req.GetUpdateMask().GetPaths(); len(paths) > 0 {
		return slices.ContainsFunc(paths, change.IsStagedField)
	}
	for field := range req.GetPool().GetBackend().ProtoReflect().Range {
		if change.IsStagedField("backend." + field.TextName()) {
			return true
		}
	}
	return slices.ContainsFunc(body.Zeros, change.IsStagedField)
}

// mergedPool applies a request's update mask to the stored pool.
func (s *Service) mergedPool(st *inventory.State, name string, req *pb.UpdatePoolRequest, body patch.Body) (*edit.PoolRequest, error) {
	merged := proto.CloneOf(req.GetPool())
	if p := st.Pools.Get(name); p != nil {
		var err error
		if merged, err = mergeUpdate(api.SpecToProto(p.PoolSpec), req, body); err != nil {
			return nil, err
		}
	} else if _, err := s.Store.FindPool(st, name, ""); err != nil && !(req.GetAllowMissing() && api.HasReason(err, api.ReasonPoolNotFound)) {
		return nil, err
	}
	var v api.Violations
	v.CheckPool(merged, "pool.")
	if err := v.Err(); err != nil {
		return nil, err
	}
	wanted := edit.NewPoolRequest(merged, "pool.")
	wanted.ETag, wanted.AtOnce = req.GetPool().GetEtag(), req.GetAtOnce()
	wanted.ReplacesSecrets = slices.Contains(req.GetUpdateMask().GetPaths(), "template.container.secrets")
	return wanted, nil
}

// mergeUpdate returns a stored pool with the changes of a request.
func mergeUpdate(stored *pb.Pool, req *pb.UpdatePoolRequest, body patch.Body) (*pb.Pool, error) {
	merged := proto.CloneOf(stored)
	api.DropDefaultNames(merged.Template)
	if err := api.Merge(merged, proto.CloneOf(req.GetPool()), req.GetUpdateMask(), "update_mask"); err != nil {
		return nil, err
	}
	if len(req.GetUpdateMask().GetPaths()) == 0 && len(req.GetPool().GetTemplate().GetVariants()) > 0 {
		api.KeepVariantFields(merged.Template, stored.Template)
	}
	body.ClearZeros(merged)

	// An unchanged backend.port follows the container's port, from which it was derived.
	derived := stored.GetTemplate().GetContainer().GetPort()
	hasDerivedPort := derived != 0 && merged.GetBackend().GetPort() == derived
	if port := merged.GetTemplate().GetContainer().GetPort(); hasDerivedPort && port != 0 {
		merged.Backend.Port = port
	}
	return merged, nil
}
