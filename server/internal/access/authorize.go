package access

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/transport"
)

// checkIdentityEvery is how often a stream checks whether its caller's token has expired.
const checkIdentityEvery = 10 * time.Second

// authorize authenticates the caller and checks that it may call the method. The returned context has the identity even on error.
func (g *Guard) authorize(ctx context.Context, method string) (context.Context, error) {
	if identity, isSession, err := g.authenticateSession(ctx); isSession {
		if err == nil {
			err = identity.CheckMethod(method)
		}
		return auth.NewContext(ctx, identity), err
	}
	authorization := ""
	if values := metadata.ValueFromIncomingContext(ctx, "authorization"); len(values) > 0 {
		authorization = values[0]
	}
	identity, err := g.authenticate(transport.ConnectionOf(ctx), authorization)
	if err == nil {
		err = identity.CheckMethod(method)
	}
	return auth.NewContext(ctx, identity), err
}

// authorizedStream authorizes each received message, and checks that the caller's credential is still valid.
type authorizedStream struct {
	grpc.ServerStream
	guard  *Guard
	method string
	ctx    context.Context
}

func (s *authorizedStream) Context() context.Context { return s.ctx }

func (s *authorizedStream) SendMsg(m any) error {
	trail.FromContext(s.ctx).Flush(s.ctx)
	return s.ServerStream.SendMsg(s.guard.filterResponse(s.ctx, m))
}

func (s *authorizedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	trail.FromContext(s.ctx).AddRequest(m)
	identity := auth.FromContext(s.ctx)
	if identity.MayEnd() {
		if err := identity.Check(s.guard.Authenticator.State(), time.Now()); err != nil {
			return err
		}
	}
	return identity.CheckRequest(s.method, m)
}

// whileAuthenticated returns a context that is also cancelled when the caller's credential expires or is revoked. The caller must call
// end.
func (g *Guard) whileAuthenticated(ctx context.Context) (_ context.Context, end context.CancelFunc) {
	identity := auth.FromContext(ctx)
	if !identity.MayEnd() {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	wake, unsubscribe := g.Mirror.Subscribe()
	go func() {
		defer unsubscribe()
		tick := time.NewTicker(checkIdentityEvery)
		defer tick.Stop()
		for {
			if err := identity.Check(g.Authenticator.State(), time.Now()); err != nil {
				cancel(err)
				return
			}
			select {
			case <-wake:
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// authErrorOr returns the authentication error that cancelled ctx, or otherwise err.
func authErrorOr(ctx context.Context, err error) error {
	if cause, ok := errors.AsType[*api.Error](context.Cause(ctx)); ok && err != nil && cause.Code == codes.Unauthenticated {
		return cause
	}
	return err
}

// filterResponse removes what the caller may not see from a response.
func (g *Guard) filterResponse(ctx context.Context, answer any) any {
	identity := auth.FromContext(ctx)
	if len(identity.Pools) == 0 {
		return answer
	}
	return identity.Limit(g.Mirror.State(), answer)
}

// filterError removes what the caller may not see from an error.
func (g *Guard) filterError(ctx context.Context, err error) error {
	identity := auth.FromContext(ctx)
	if err == nil || len(identity.Pools) == 0 {
		return err
	}
	return identity.LimitError(g.Mirror.State(), trail.FromContext(ctx).LastRequest(), err)
}
