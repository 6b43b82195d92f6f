package access

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/quota"
)

// Guard applies authentication, roles, quotas and the audit log to every call, whatever its protocol.
type Guard struct {
	Mirror        txn.Mirror
	Authenticator *auth.Authenticator
	Quotas        *quota.Quotas
	Trail         trail.Trail // nil without an audit log
	Logger        *slog.Logger
	Stopping      <-chan struct{} // closed when streams must end

	failures quota.Failures
	handlers map[string]handler // by full method name
}

// Unary is the interceptor for unary calls.
func (g *Guard) Unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (resp any, err error) {
	ctx, refused := g.authorize(g.BeginCall(ctx, info.FullMethod), info.FullMethod)
	trail.FromContext(ctx).AddRequest(req)
	err = g.runCall(ctx, info.FullMethod, func() (err error) {
		identity := auth.FromContext(ctx)
		if refused != nil {
			return refused
		}
		if err := identity.CheckRequest(info.FullMethod, req); err != nil {
			return err
		}
		if resp, err = handler(ctx, req); err == nil {
			resp = g.filterResponse(ctx, resp)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// Stream is the interceptor for streaming calls.
func (g *Guard) Stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	name := info.FullMethod
	if srv == nil { // the handler for unknown methods
		name = trail.UnknownMethod
	}
	ctx := g.BeginCall(stream.Context(), name)
	if srv == nil {
		trail.FromContext(ctx).SetTarget(info.FullMethod)
	}
	ctx, refused := g.authorize(ctx, info.FullMethod)
	if refused != nil {
		return g.runCall(ctx, info.FullMethod, func() error { return refused })
	}
	ctx, end := g.whileAuthenticated(ctx)
	defer end()
	if !strings.HasPrefix(info.FullMethod, "/doproxy.") {
		// The API's streams end at shutdown, after their writes. Health streams have to be cancelled.
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		ended := make(chan struct{})
		defer close(ended)
		go func() {
			select {
			case <-g.Stopping:
				cancel()
			case <-ended:
			}
		}()
	}
	stream = &authorizedStream{stream, g, info.FullMethod, ctx}
	return g.runCall(ctx, info.FullMethod, func() error { return authErrorOr(ctx, handler(srv, stream)) })
}

// runCall runs a call within its quota, recovers from panics, converts the error to a status and logs the result.
func (g *Guard) runCall(ctx context.Context, method string, call func() error) (err error) {
	start := time.Now()
	defer func() {
		if p := recover(); p != nil {
			g.Logger.Error("a call panicked", "method", method, "panic", p, "stack", string(debug.Stack()))
			err = apierror.ToStatus(&api.Error{Code: codes.Internal, Reason: api.ReasonInternal, Message: "internal error; see the node's log for " +
				"details"})
		}
		err = g.filterError(ctx, trail.FromContext(ctx).End(ctx, err))
		g.log(ctx, method, time.Since(start), err)
	}()
	err = g.withinQuota(ctx, method, call)
	if cause := err; cause != nil {
		err = apierror.ToStatus(cause)
		if status.Code(err) == codes.Internal || errors.Is(cause, inventory.ErrUnavailable) {
			g.Logger.Warn("a call failed", "method", method, "error", cause)
		}
	}
	return err
}

func (g *Guard) log(ctx context.Context, method string, took time.Duration, err error) {
	if !g.Logger.Enabled(ctx, slog.LevelDebug) {
		return
	}
	identity := auth.FromContext(ctx)
	g.Logger.Debug("call", "method", method, "code", status.Code(err).String(), "took", took,
		"identity", identity.Name, "from", identity.Address)
}

// BeginCall assigns a call its ID and starts its audit log entry.
func (g *Guard) BeginCall(ctx context.Context, method string) context.Context {
	return trail.Begin(ctx, g.Trail, method, func(text string) string { return g.Mirror.State().Meta.HashSecret(text) })
}
