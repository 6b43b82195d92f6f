package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Server serves the registered services over gRPC and as JSON over HTTP.
type Server struct {
	Register        func(grpc.ServiceRegistrar) // called once for each protocol
	Unary           grpc.UnaryServerInterceptor
	Stream          grpc.StreamServerInterceptor
	EndStreams      func() // called when shutdown begins
	Mirror          txn.Mirror
	Logger          *slog.Logger
	ShutdownTimeout time.Duration
}

// Limits of one connection.
const (
	handshakeTimeout = 10 * time.Second // until it speaks HTTP/2, TLS included
	idleTimeout      = 10 * time.Minute // without a call; clients reconnect automatically
	maxHeaders       = 16 << 10         // bytes of a call's metadata
	maxStreams       = 100              // calls at a time: others wait in the client (RFC 9113, 6.5.2 recommends no fewer)
	maxRequest       = 4 << 20          // bytes
	streamWindow     = 64 << 10         // bytes that a client may send ahead
)

// newGRPC returns a grpc.Server with all services, reflection and health.
func (s *Server) newGRPC(web *handover) (*grpc.Server, *health.Server) {
	g := grpc.NewServer(
		grpc.ChainUnaryInterceptor(countUnary, addUnaryTrailers, s.Unary),
		grpc.ChainStreamInterceptor(countStream, addStreamTrailers, s.Stream),
		grpc.Creds(newProtocols(web)),
		// Streams last for hours, so both sides may send keepalive pings.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTimeout, Time: time.Minute, Timeout: 20 * time.Second}),
		// Limits per connection. clients.go has the totals.
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxRecvMsgSize(maxRequest),
		grpc.StaticStreamWindowSize(streamWindow), // gRPC would widen it up to 16 MB
		grpc.StatsHandler(callCounter{}),
		grpc.UnknownServiceHandler(unknownMethod),
		grpc.ForceServerCodecV2(newCountingCodec()),
	)
	s.Register(g)
	h := health.NewServer()
	healthpb.RegisterHealthServer(g, h)
	reflection.Register(g)
	return g, h
}

// unknownMethod handles methods that do not exist. It runs behind the interceptors, so unauthenticated callers learn nothing.
func unknownMethod(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented, "this version of doproxy has no method %s", method)
}

// Serve serves until ctx ends or a listener fails, then closes the listeners. At shutdown, streams end immediately with UNAVAILABLE
// and other calls get ShutdownTimeout. Call it once.
func (s *Server) Serve(ctx context.Context, listeners ...net.Listener) error {
	if len(listeners) == 0 {
		return errors.New("server: no listener")
	}
	handedOver := newHandover()
	g, h := s.newGRPC(handedOver)
	web := s.newWeb(g)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var parts sync.WaitGroup
	errs := make(chan error, len(listeners))
	// Separate limits keep remote clients from starving the Unix socket.
	remote, local := newClients(maxConnections, s.Logger), newClients(maxConnections, s.Logger)
	for _, l := range listeners {
		if l.Addr().Network() == "unix" {
			l = local.listener(l)
		} else {
			l = remote.listener(l)
		}
		parts.Go(func() {
			err := g.Serve(l)
			if err != nil && !errors.Is(err, grpc.ErrServerStopped) {
				err = fmt.Errorf("serving the API on %s: %w", l.Addr(), err)
				errs <- err
				cancel(err)
			}
		})
	}
	parts.Go(func() { _ = web.Serve(handedOver) })
	parts.Go(func() { s.updateHealth(ctx, h) })
	<-ctx.Done()
	s.EndStreams()
	h.Shutdown()
	deadline := time.AfterFunc(s.ShutdownTimeout, func() {
		_ = web.Close()
		g.Stop()
	})
	// Stop the HTTP server first, because GracefulStop cannot end the gRPC calls that came through it.
	_ = web.Shutdown(context.Background())
	g.GracefulStop()
	deadline.Stop()
	parts.Wait()
	close(errs)
	var all []error
	for err := range errs {
		all = append(all, err)
	}
	return errors.Join(all...)
}

// updateHealth maintains the health service until ctx ends. The pool, rollout and droplet services are healthy only while the mirror
// follows the store.
func (s *Server) updateHealth(ctx context.Context, h *health.Server) {
	wake, cancel := s.Mirror.Subscribe()
	defer cancel()
	for _, name := range []string{"", pb.ClusterService_ServiceDesc.ServiceName, pb.NodeService_ServiceDesc.ServiceName,
		pb.StoreService_ServiceDesc.ServiceName, pb.OperationService_ServiceDesc.ServiceName} {
		h.SetServingStatus(name, healthpb.HealthCheckResponse_SERVING)
	}
	for {
		word := healthpb.HealthCheckResponse_NOT_SERVING
		if st := s.Mirror.State(); st.Listed && st.Err == nil {
			word = healthpb.HealthCheckResponse_SERVING
		}
		h.SetServingStatus(pb.PoolService_ServiceDesc.ServiceName, word)
		h.SetServingStatus(pb.RolloutService_ServiceDesc.ServiceName, word)
		h.SetServingStatus(pb.DropletService_ServiceDesc.ServiceName, word)
		select {
		case <-wake:
		case <-ctx.Done():
			return
		}
	}
}
