package server

import (
	"cmp"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/accessservice"
	"github.com/doproxy/doproxy/server/internal/applogservice"
	"github.com/doproxy/doproxy/server/internal/cloudtokenservice"
	"github.com/doproxy/doproxy/server/internal/clusterservice"
	"github.com/doproxy/doproxy/server/internal/dropletservice"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/jobservice"
	"github.com/doproxy/doproxy/server/internal/memberservice"
	"github.com/doproxy/doproxy/server/internal/nodeservice"
	"github.com/doproxy/doproxy/server/internal/operationservice"
	"github.com/doproxy/doproxy/server/internal/poolservice"
	"github.com/doproxy/doproxy/server/internal/releaser"
	"github.com/doproxy/doproxy/server/internal/rolloutservice"
	"github.com/doproxy/doproxy/server/internal/routeservice"
	"github.com/doproxy/doproxy/server/internal/statisticsservice"
	"github.com/doproxy/doproxy/server/internal/storeservice"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// buildServices gives each service its dependencies. A row in s.services serves it over gRPC, over HTTP and to sessions.
func (s *Server) buildServices(o *Options, store *txn.Store) {
	views := new(view.Builder)
	routes := &routeservice.Service{Store: store}
	editor := &edit.Editor{Releaser: releaser.Releaser{Store: store, Registry: o.Registry, Secrets: o.Secrets}, Logger: o.Logger}
	if statistics, ok := o.Statistics.(*statisticsservice.Service); ok {
		editor.Traffic = statistics
		routes.Baseline = statistics.ShiftBaseline
	}
	forecaster := &forecast.Forecaster{Keys: o.Keys, Logger: o.Logger, Preflight: o.Preflight}

	s.operations = &operationservice.Service{Store: store, Views: views}
	store.ConcludeEarlier = s.operations.ConcludeEarlier

	s.pools = &poolservice.Service{Store: store, Conditions: o.Conditions, Editor: editor, Forecaster: forecaster, Views: views}
	s.cluster = &clusterservice.Service{
		Store: store, Editor: editor, Forecaster: forecaster, Views: views, Logger: o.Logger,
		Cluster: o.Cluster, StoreName: o.StoreName, Account: o.Account, Sealer: o.Sealer, Webhooks: o.Webhooks,
		Conditions: o.Conditions, VerifyConditions: o.VerifyConditions, VerifyTimeout: o.ReloadTimeout, EtcdStatus: o.EtcdStatus,
	}
	s.access = &accessservice.Service{
		Store: store, Guard: s.guard, Logger: o.Logger, Cluster: o.Cluster, PageURL: o.PageURL,
		Sealer: o.Sealer, Certificate: o.Certificate, OnAuthorities: o.OnAuthorities,
	}
	s.poolRPCs, s.clusterRPCs, s.accessRPCs = s.pools, s.cluster, s.access
	s.rolloutRPCs = &rolloutservice.Service{
		Store: store, Editor: editor, Forecaster: forecaster, Views: views, WatchRelease: s.operations.WatchRelease,
	}
	s.dropletRPCs = &dropletservice.Service{Store: store, Forecaster: forecaster, Views: views, StoredSuccess: s.operations.StoredSuccess}
	stores := &storeservice.Service{
		Store: store, Logger: o.Logger, StoreName: o.StoreName, StoreAdmin: o.StoreAdmin, Migrator: o.Migrator,
		ReplacementWarning: o.Local.ReplacementWarning, EtcdStatus: o.EtcdStatus,
	}
	s.storeRPCs = stores
	s.nodeRPCs = &nodeservice.Service{
		Store: store, Conditions: o.Conditions, Local: o.Local, Trail: o.Trail, ReloadTimeout: o.ReloadTimeout, Target: o.Target,
		RestartWarning: stores.RestartWarning,
	}
	s.operationRPCs = s.operations

	s.services = []service{
		{&pb.PoolService_ServiceDesc, s.poolRPCs},
		{&pb.RolloutService_ServiceDesc, s.rolloutRPCs},
		{&pb.RouteService_ServiceDesc, routes},
		{&pb.JobService_ServiceDesc, &jobservice.Service{Store: store}},
		{&pb.MemberService_ServiceDesc, &memberservice.Service{Store: store}},
		{&pb.DropletService_ServiceDesc, s.dropletRPCs},
		{&pb.ClusterService_ServiceDesc, s.clusterRPCs},
		{&pb.CustomCertificateService_ServiceDesc, &clusterservice.CustomCertificates{Cluster: s.cluster}},
		{&pb.NodeService_ServiceDesc, s.nodeRPCs},
		{&pb.StoreService_ServiceDesc, s.storeRPCs},
		{&pb.AccessService_ServiceDesc, s.accessRPCs},
		{&pb.CloudTokenService_ServiceDesc, &cloudtokenservice.Service{Store: store, Tokens: o.CloudTokens}},
		{&pb.AppLogService_ServiceDesc, &applogservice.Service{Store: store, Units: o.Units}},
		{&pb.OperationService_ServiceDesc, s.operationRPCs},
		{&pb.StatisticsService_ServiceDesc, cmp.Or[pb.StatisticsServiceServer](o.Statistics, pb.UnimplementedStatisticsServiceServer{})},
	}
}
