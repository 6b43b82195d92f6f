package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// Limits of one connection.
const (
	handshakeTimeout = 10 * time.Second // until it speaks HTTP/2, TLS included
	idleTimeout      = 10 * time.Minute // without a call; clients connect anew by themselves
	maxHeaders       = 16 << 10         // bytes of a call's metadata
	maxStreams       = 100              // calls at a time: others wait in the client (RFC 9113, 6.5.2 recommends no fewer)
	maxRequest       = 4 << 20          // bytes
	streamWindow     = 64 << 10         // bytes that a client may send ahead
)

// newGRPC is a grpc.Server with all services, reflection and health.
//
// Health: "" and the services that answer from what the node knows
// (ClusterService, NodeService, OperationService), and StoreService, serve until the node shuts
// down. PoolService, RolloutService and DropletService, which write, serve only while the mirror
// is in step with the store.
func (s *Server) newGRPC(web *handover) (*grpc.Server, *health.Server) {
	g := grpc.NewServer(
		grpc.ChainUnaryInterceptor(countAnswer, s.unary),
		grpc.ChainStreamInterceptor(countAnswers, s.stream),
		grpc.Creds(newProtocols(web)),
		// Streams live for hours: a client may ask whether the other side still
		// is there, and so does the server.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTimeout, Time: time.Minute, Timeout: 20 * time.Second}),
		// What one connection may take. What all may take together is in clients.go.
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxRecvMsgSize(maxRequest),
		grpc.StaticStreamWindowSize(streamWindow), // gRPC would widen it up to 16 MB
		grpc.StatsHandler(callCounter{}),
		grpc.UnknownServiceHandler(unknownMethod),
		grpc.ForceServerCodecV2(newAnswerCodec()),
	)
	s.Register(g)
	h := health.NewServer()
	healthpb.RegisterHealthServer(g, h)
	reflection.Register(g)
	return g, h
}

// unknownMethod answers calls of methods that there are not. It is called as those of others are, so that who is not identified
// learns nothing.
func unknownMethod(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented, "this version of doproxy has no method %s", method)
}

// Serve answers on the listeners, which it closes, until ctx ends or one fails.
// At the end calls that follow something end at once with UNAVAILABLE, others
// have ShutdownTimeout. Call it once.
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
	// Strangers at the ports take nothing from the Unix socket, which is root's.
	remote, local := newClients(maxConnections, s.logger), newClients(maxConnections, s.logger)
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
	parts.Go(func() { s.tellHealth(ctx, h) })
	<-ctx.Done()
	s.EndStreams()
	h.Shutdown()
	deadline := time.AfterFunc(s.shutdownTimeout, func() {
		_ = web.Close()
		g.Stop()
	})
	// gRPC calls that came over web are over before gRPC's own server ends: it cannot end these.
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

// tellHealth keeps the health service in step with the mirror until ctx ends.
func (s *Server) tellHealth(ctx context.Context, h *health.Server) {
	wake, cancel := s.mirror.Subscribe()
	defer cancel()
	for _, name := range []string{"", pb.ClusterService_ServiceDesc.ServiceName, pb.NodeService_ServiceDesc.ServiceName,
		pb.StoreService_ServiceDesc.ServiceName, pb.OperationService_ServiceDesc.ServiceName} {
		h.SetServingStatus(name, healthpb.HealthCheckResponse_SERVING)
	}
	for {
		word := healthpb.HealthCheckResponse_NOT_SERVING
		if st := s.mirror.State(); st.Listed && st.Err == nil {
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

func (s *Server) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
	ctx, refused := s.authorize(s.beginCall(ctx, info.FullMethod), info.FullMethod)
	callOf(ctx).received(req)
	err = s.guard(ctx, info.FullMethod, func() (err error) {
		identity := auth.FromContext(ctx)
		if refused != nil {
			return refused
		}
		if err := identity.CheckRequest(info.FullMethod, req); err != nil {
			return err
		}
		if resp, err = handler(ctx, req); err == nil {
			resp = s.limited(ctx, resp)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

func (s *Server) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	name := info.FullMethod
	if srv == nil { // it is for unknownMethod
		name = unknownCall
	}
	ctx := s.beginCall(stream.Context(), name)
	if srv == nil {
		callOf(ctx).about(info.FullMethod)
	}
	ctx, refused := s.authorize(ctx, info.FullMethod)
	if refused != nil {
		return s.guard(ctx, info.FullMethod, func() error { return refused })
	}
	ctx, end := s.whileIdentified(ctx)
	defer end()
	if !strings.HasPrefix(info.FullMethod, "/doproxy.") {
		// Our own streams end by themselves at shutdown, once what they write is
		// written; health's would go on for ever.
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		ended := make(chan struct{})
		defer close(ended)
		go func() {
			select {
			case <-s.stopping:
				cancel()
			case <-ended:
			}
		}()
	}
	stream = &authorizedStream{stream, s, info.FullMethod, ctx}
	return s.guard(ctx, info.FullMethod, func() error { return refusalOf(ctx, handler(srv, stream)) })
}

// guard runs a call: it survives a panic, turns the error into a status and
// tells the log how it went.
func (s *Server) guard(ctx context.Context, method string, call func() error) (err error) {
	start := time.Now()
	defer func() {
		if p := recover(); p != nil {
			s.logger.Error("a call panicked", "method", method, "panic", p, "stack", string(debug.Stack()))
			err = toStatus(&api.Error{Code: codes.Internal, Reason: api.ReasonInternal, Message: "internal error; see the node's log for " +
				"details"})
		}
		err = s.limitedError(ctx, callOf(ctx).end(ctx, err))
		s.log(ctx, method, time.Since(start), err)
	}()
	err = s.withinQuota(ctx, method, call)
	if cause := err; cause != nil {
		err = toStatus(cause)
		if status.Code(err) == codes.Internal || errors.Is(cause, inventory.ErrUnavailable) {
			s.logger.Warn("a call failed", "method", method, "error", cause)
		}
	}
	return err
}

func (s *Server) log(ctx context.Context, method string, took time.Duration, err error) {
	if !s.logger.Enabled(ctx, slog.LevelDebug) {
		return
	}
	identity := auth.FromContext(ctx)
	s.logger.Debug("call", "method", method, "code", status.Code(err).String(), "took", took,
		"identity", identity.Name, "from", identity.Address)
}
