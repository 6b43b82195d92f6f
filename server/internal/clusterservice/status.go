package clusterservice

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/view"
)

// GetStatus implements pb.ClusterServiceServer. It responds even without an inventory.
func (s *Service) GetStatus(ctx context.Context, req *pb.GetStatusRequest) (*pb.GetStatusResponse, error) {
	if req.GetEvents() < 0 {
		return nil, api.Invalid("events", req.GetEvents(), "must not be negative")
	}
	st := s.Store.Mirror.State()
	own := scope.Visible(ctx, st)
	resp := &pb.GetStatusResponse{
		Cluster:    s.Cluster,
		Store:      s.StoreName,
		Revision:   int64(st.Revision),
		Leader:     api.NodeName(st.Leader.Name),
		StoreError: condition.StoreError(st),
		Node:       api.NodeName(s.Store.Node),
		CloudError: cloudError(own),
		Usage:      api.UsageToProto(st),
		Settings:   api.SettingsToProto(st.Meta, st.Settings, false),
		Pause:      api.PauseToProto(st.Pause),

		Backup:      backupStatus(st),
		ReservedIps: api.ReservedIPsToProto(st),
		DnsRecords:  api.DNSRecordsToProto(st, nil),
	}
	reported := condition.FoldWaitingNames(st, condition.Reported(st))
	resp.Conditions = api.ConditionsToProto(slices.Concat(s.Conditions(), condition.VersionSkew(st, own), reported))
	if st.Meta != nil {
		resp.Uid = st.Meta.UID
	}
	resp.LaunchName = launchedetcd.Name(st)
	if st.Machines != nil {
		resp.LaunchName = cmp.Or(st.Machines.Cluster, resp.LaunchName)
	}
	if st.Err != nil {
		resp.StoreErrorTime = api.Timestamp(st.Since)
	}
	now := time.Now()
	resp.Health = condition.Diagnose(st, s.Conditions(), auth.FromContext(ctx), now)
	for _, id := range api.NodeIDs(st) {
		resp.Nodes = append(resp.Nodes, api.NodeToProto(st, id, now))
	}
	for _, p := range own.SortedPools() {
		resp.Pools = append(resp.Pools, s.Views.ListedPool(st, p))
		resp.Conditions = append(resp.Conditions, api.ConditionsToProto(running.Compare(st, p).Conditions())...)
		resp.InventoryRevision = max(resp.InventoryRevision, int64(p.Mod))
	}
	view.SetPoolURLs(resp, st, now)
	resp.CostHourlyMicros = int64(api.Cost(st))
	resp.SteadyCostHourlyMicros = new(int64(view.TotalSteadyCost(st)))
	resp.LoadBalancersCostHourlyMicros = view.LoadBalancersCost(st)
	resp.NamesAwaitingDns = view.NamesAwaitingDNS(st)
	for d := range st.WithUpstreams().Droplets.Values() {
		resp.InventoryRevision = max(resp.InventoryRevision, int64(d.Mod))
	}
	resp.Events = api.EventsToProto(s.lastEvents(ctx, own, int(cmp.Or(req.GetEvents(), 10))))
	for key, reason := range lists.ByKey(own.Unreadable) {
		resp.Unreadable = append(resp.Unreadable, &pb.UnreadableRecord{Key: key, Error: reason})
	}
	truncateStatus(resp)
	return resp, nil
}

// cloudError returns the error of the leader's last cloud call or, before its first report, the reason for a create backoff.
func cloudError(st *inventory.State) string {
	if st.Report != nil {
		return st.Report.CloudError
	}
	for _, p := range st.SortedPools() {
		if p.Reason != "" {
			return p.Reason
		}
	}
	return ""
}

// StandingConditions returns every active condition that this node knows of, reported or derived from the inventory.
func (s *Service) StandingConditions() []inventory.Condition {
	st := s.Store.Mirror.State()
	return slices.Concat(s.Conditions(), condition.Active(st), condition.OfHealth(st, time.Now()))
}

// Problems returns the conditions behind the cluster's verdict, most severe first.
func (s *Service) Problems() []inventory.Condition {
	return condition.ForIncidents(s.Store.Mirror.State(), s.Conditions(), time.Now())
}
