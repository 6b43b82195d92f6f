package server

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/access"
	"github.com/doproxy/doproxy/server/internal/accessservice"
	"github.com/doproxy/doproxy/server/internal/alertmanager"
	"github.com/doproxy/doproxy/server/internal/clusterservice"
	"github.com/doproxy/doproxy/server/internal/operationservice"
	"github.com/doproxy/doproxy/server/internal/poolservice"
	"github.com/doproxy/doproxy/server/internal/transport"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Server embeds the services by these names, which promotes their RPCs and nothing else.
type (
	poolRPCs      = pb.PoolServiceServer
	rolloutRPCs   = pb.RolloutServiceServer
	dropletRPCs   = pb.DropletServiceServer
	clusterRPCs   = pb.ClusterServiceServer
	nodeRPCs      = pb.NodeServiceServer
	storeRPCs     = pb.StoreServiceServer
	accessRPCs    = pb.AccessServiceServer
	operationRPCs = pb.OperationServiceServer
)

// Server is the API. Calling its RPC methods directly bypasses authorization and error conversion: use Serve or a Session.
type Server struct {
	poolRPCs
	rolloutRPCs
	dropletRPCs
	clusterRPCs
	nodeRPCs
	storeRPCs
	accessRPCs
	operationRPCs

	services   []service
	pools      *poolservice.Service
	cluster    *clusterservice.Service
	access     *accessservice.Service
	operations *operationservice.Service
	guard      *access.Guard
	transport  *transport.Server
	endStreams func()
}

// service is a gRPC service and its implementation.
type service struct {
	desc           *grpc.ServiceDesc
	implementation any
}

// New returns a server. It starts nothing.
func New(o Options) (*Server, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o.setDefaults()
	stopping := make(chan struct{})
	s := &Server{endStreams: sync.OnceFunc(func() { close(stopping) })}
	s.guard = &access.Guard{
		Mirror: o.Mirror, Quotas: o.Quotas, Trail: o.Trail, Logger: o.Logger, Stopping: stopping,
		Authenticator: &auth.Authenticator{Roles: o.Roles, Worker: o.Worker, State: o.CredentialState, Now: time.Now},
	}
	s.transport = &transport.Server{
		Register: s.Register, Unary: s.guard.Unary, Stream: s.guard.Stream, EndStreams: s.endStreams,
		Mirror: o.Mirror, Logger: o.Logger, ShutdownTimeout: o.ShutdownTimeout,
	}
	s.buildServices(&o, &txn.Store{
		Node: o.Node, Keys: o.Keys, Backend: o.Store, Leaser: o.Leaser, Mirror: txn.WithoutKept(o.Mirror), Journal: o.Journal,
		Logger: o.Logger, CallTimeout: o.CallTimeout, Stopping: stopping,
	})
	s.Register(s.guard)
	return s, nil
}

// Register registers all services of the API.
func (s *Server) Register(r grpc.ServiceRegistrar) {
	for _, one := range s.services {
		r.RegisterService(one.desc, one.implementation)
	}
}

// Serve serves the API until ctx ends or a listener fails, then closes the listeners. At shutdown, streams end immediately and
// other calls get Options.ShutdownTimeout. Call it once.
func (s *Server) Serve(ctx context.Context, listeners ...net.Listener) error {
	return s.transport.Serve(ctx, listeners...)
}

// EndStreams ends current and future streams with UNAVAILABLE, so that clients resume on another node. Serve calls it at shutdown.
func (s *Server) EndStreams() { s.endStreams() }

// KeepCertificates renews the node's API certificate for hosts, and maintains the API CA on the leader, until ctx ends.
// Without hosts, the node gets no certificate from that CA.
func (s *Server) KeepCertificates(ctx context.Context, hosts []string) error {
	return s.access.KeepCertificates(ctx, hosts)
}

// RecordResults stores the results of the changes that no client watches, until ctx ends.
func (s *Server) RecordResults(ctx context.Context) error { return s.operations.RecordResults(ctx) }

// LogIn returns a session for the holder of a token.
func (s *Server) LogIn(r *http.Request, token string) (*Session, error) {
	return s.guard.LogIn(r, token)
}

// OpenPageLink redeems a single-use login link, and returns a session for its creator.
func (s *Server) OpenPageLink(r *http.Request, code string) (*Session, error) {
	return s.access.OpenPageLink(r, code)
}

// MonitoringHandler admits requests from loopback, and from callers who may view all pools.
func (s *Server) MonitoringHandler(next http.Handler) http.Handler {
	return s.guard.MonitoringHandler(next)
}

// AlertsHandler receives Alertmanager's webhooks, and sets a pool's minimum size while an alert fires.
func (s *Server) AlertsHandler() http.Handler {
	return (&alertmanager.Receiver{Guard: s.guard, Pools: s.pools}).Handler()
}

// PoolSizes returns each pool's name, droplet counts and last scaling decision. It is much cheaper than GetStatus.
func (s *Server) PoolSizes() []*pb.Pool { return s.pools.PoolSizes() }

// StandingConditions returns every active condition that this node knows of.
func (s *Server) StandingConditions() []inventory.Condition { return s.cluster.StandingConditions() }

// ExportComplete returns the objects of a backup with all secrets, or an error if one is missing. It checks no permissions.
func (s *Server) ExportComplete(ctx context.Context, st *inventory.State) ([]*pb.ExportResponse, error) {
	return s.cluster.ExportComplete(ctx, st)
}

// Problems returns the conditions behind the cluster's health, most severe first.
func (s *Server) Problems() []inventory.Condition { return s.cluster.Problems() }
