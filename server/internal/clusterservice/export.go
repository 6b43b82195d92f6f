package clusterservice

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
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
	if req.GetSecrets() && req.GetRecoveryData() && st.Meta != nil {
		all = append(all, exportRecoveryData(st, s.Editor.Secrets.Export(ctx, st)))
	}
	return all, nil
}

// exported returns the backup objects for a record kind.
func exported(kind *inventory.Kind, st *inventory.State, secrets bool) (objects []*pb.ExportResponse, err error) {
	switch kind {
	case inventory.SettingsKind:
		return []*pb.ExportResponse{{Object: &pb.ExportResponse_Settings{Settings: api.SettingsToProto(st.Meta, st.Settings, secrets)}}}, nil
	case inventory.PoolKind:
		for _, p := range st.SortedPools() {
			pool := api.PoolToProto(st.Meta, p, st.PoolDroplets(p.Name), secrets)
			pool.Desired = new(int32(min(max(p.SizeWithoutBounds(), p.Min), p.Max))) // schedules bound it again, and overrides end
			for _, target := range pool.GetBackend().GetSplit() {
				target.Weight = int32(p.StableWeights()[target.GetPool()])
			}
			if release.StateOf(st, p) == release.Failed {
				pool.StartFailure = view.StartFailure(st, p)
			}
			objects = append(objects, &pb.ExportResponse{Object: &pb.ExportResponse_Pool{Pool: pool}})
		}
		return objects, nil
	default:
		return nil, fmt.Errorf("backups do not support records of kind %s yet", kind.Layout)
	}
}
