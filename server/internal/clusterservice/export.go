package clusterservice

import (
	"context"
	"fmt"
	"maps"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Export implements pb.ClusterServiceServer.
func (s *Service) Export(req *pb.ExportRequest, stream grpc.ServerStreamingServer[pb.ExportResponse]) error {
	if err := scope.CheckSecrets(stream.Context(), req.GetSecrets()); err != nil {
		return err
	}
	st, err := s.Store.State()
	if err != nil {
		return err
	}
	all, err := s.exportState(stream.Context(), st, req)
	if err != nil {
		return err
	}
	for _, m := range all {
		m.Cluster, m.Revision, m.Node, m.StoreError = s.Cluster, int64(st.Revision), api.NodeName(s.Store.Node), condition.StoreError(st)
		if st.Meta != nil {
			m.Uid = st.Meta.UID
		}
		if err := stream.Send(m); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) exportState(ctx context.Context, st *inventory.State, req *pb.ExportRequest) ([]*pb.ExportResponse, error) {
	var all []*pb.ExportResponse
	for _, kind := range inventory.Kinds() {
		if !kind.IsBackedUp {
			continue
		}
		objects, err := exported(kind, st, req.GetSecrets())
		if err != nil {
			return nil, err
		}
		for _, m := range objects {
			m.Kind = kind.Layout
		}
		all = append(all, objects...)
	}
	if req.GetSecrets() && req.GetSiteCertificates() { // clients that do not ask cannot read them
		all = append(all, s.exportCertificates(ctx, st)...)
	}
	switch {
	case !req.GetRecoveryData() || st.Meta == nil:
		return all, nil
	case !req.GetSecrets():
		return append(all, exportSafeguards(st)...), nil
	}
	return append(all, exportRecoveryData(st, s.Editor.Secrets.Export(ctx, st))), nil
}

// exported returns the backup objects for a record kind.
func exported(kind *inventory.Kind, st *inventory.State, secrets bool) (objects []*pb.ExportResponse, err error) {
	switch kind {
	case inventory.SettingsKind:
		return []*pb.ExportResponse{{Object: &pb.ExportResponse_Settings{Settings: api.SettingsToProto(st.Meta, st.Settings, secrets)}}}, nil
	case inventory.PoolKind:
		for _, p := range st.SortedPools() {
			objects = append(objects, &pb.ExportResponse{
				Object: &pb.ExportResponse_Pool{Pool: exportedPool(st, p, secrets)}, Routing: exportedRouting(st, p),
			})
		}
		return objects, nil
	default:
		return nil, fmt.Errorf("backups do not support records of kind %s yet", kind.Layout)
	}
}

// exportedPool returns a pool with the release that serves. It has a warning if that is not the latest one, and a start failure if it is
// one that has failed.
func exportedPool(st *inventory.State, p *inventory.Pool, secrets bool) *pb.Pool {
	serving := release.AsServing(st, p)
	pool := api.PoolToProto(st.Meta, serving, st.PoolDroplets(p.Name), secrets)
	// Schedules bound the size again, and overrides end.
	pool.Desired = new(int32(min(max(serving.SizeWithoutBounds(), serving.Min), serving.Max)))
	for _, target := range pool.GetBackend().GetSplit() {
		target.Weight = int32(p.StableWeights()[target.GetPool()])
	}

	switch {
	case !serving.Template.IsEquivalent(&p.Template):
		message := "the backup has the release that serves in pool " + p.Name + ", not that of its unfinished rollout"
		pool.Warnings = []*pb.PoolWarning{{Field: "template", Message: message}}
	case release.StateOf(st, p) == release.Failed:
		pool.StartFailure = view.StartFailure(st, p)
	}
	return pool
}

// exportedRouting returns how a pool's routing differs from what it declares, or nil.
func exportedRouting(st *inventory.State, p *inventory.Pool) *pb.RoutingBackup {
	declared := inventory.WeightsOf(p.Name, p.Backend.Split)
	// Held weights are no shift: the next apply of the file must ask for the declared ones again.
	isShifted := !maps.Equal(p.StableWeights(), declared) && !p.Shift.IsHeld
	isRedirectHeld := rename.IsHeld(st.Pools, p)
	if !isShifted && !isRedirectHeld {
		return nil
	}

	m := &pb.RoutingBackup{}
	if isShifted {
		m.DeclaredWeights = weightsToProto(declared)
		m.PreviousWeights = weightsToProto(p.Shift.Previous)
	}
	if isRedirectHeld {
		r := p.Rename
		m.Rename = &pb.RenameBackup{OldHost: r.From, NewHost: r.To, HeldHosts: r.Held, Swap: r.IsSwap, Rejected: rename.IsRejected(st, p)}
	}
	return m
}

func weightsToProto(weights inventory.SplitWeights) map[string]int32 {
	m := map[string]int32{}
	for pool, weight := range weights {
		m[pool] = int32(weight)
	}
	return m
}
