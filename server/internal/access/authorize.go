package server

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// checkIdentityEvery is how often a stream checks whether its caller's token has expired.
const checkIdentityEvery = 10 * time.Second

// connection returns what is known of who is at the other end.
func (c *client) connection() auth.Connection {
	known := auth.Connection{Peer: c.peer}
	if c.peer == nil {
		known.Address = c.Conn.RemoteAddr().String()
	}
	if secure, ok := c.Conn.(*tls.Conn); ok {
		state := secure.ConnectionState()
		known.TLS = &state
	}
	return known
}

// authorize finds out who makes a call, and whether that caller may call the method at all. The context it returns has
// the identity, also with an error.
func (s *Server) authorize(ctx context.Context, method string) (context.Context, error) {
	if identity, isSession, err := s.identifySession(ctx); isSession {
		if err == nil {
			err = identity.CheckMethod(method)
		}
		return auth.NewContext(ctx, identity), err
	}
	var connection auth.Connection
	if c := clientOf(ctx); c != nil {
		connection = c.connection()
	}
	authorization := ""
	if values := metadata.ValueFromIncomingContext(ctx, "authorization"); len(values) > 0 {
		authorization = values[0]
	}
	identity, err := s.identify(connection, authorization)
	if err == nil {
		err = identity.CheckMethod(method)
	}
	return auth.NewContext(ctx, identity), err
}

// authorizedStream is a stream whose caller is checked with each message: what it asks for, and that its token still is
// valid.
type authorizedStream struct {
	grpc.ServerStream
	server *Server
	method string
	ctx    context.Context
}

func (s *authorizedStream) Context() context.Context { return s.ctx }

func (s *authorizedStream) SendMsg(m any) error {
	callOf(s.ctx).answers(s.ctx)
	return s.ServerStream.SendMsg(s.server.limited(s.ctx, m))
}

func (s *authorizedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	callOf(s.ctx).received(m)
	identity := auth.FromContext(s.ctx)
	if identity.MayEnd() {
		if err := identity.Check(s.server.mirror.State(), time.Now()); err != nil {
			return err
		}
	}
	return identity.CheckRequest(s.method, m)
}

// whileIdentified returns a context that ends with ctx, or when the caller's identity does. end has to be called.
func (s *Server) whileIdentified(ctx context.Context) (_ context.Context, end context.CancelFunc) {
	identity := auth.FromContext(ctx)
	if !identity.MayEnd() {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	wake, unsubscribe := s.mirror.Subscribe()
	go func() {
		defer unsubscribe()
		tick := time.NewTicker(checkIdentityEvery)
		defer tick.Stop()
		for {
			if err := identity.Check(s.mirror.State(), time.Now()); err != nil {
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

// refusalOf returns the error with which a call ends whose caller's identity ended meanwhile, or err.
func refusalOf(ctx context.Context, err error) error {
	if cause, ok := errors.AsType[*api.Error](context.Cause(ctx)); ok && err != nil && cause.Code == codes.Unauthenticated {
		return cause
	}
	return err
}

// limited returns what the caller may see of an answer.
func (s *Server) limited(ctx context.Context, answer any) any {
	identity := auth.FromContext(ctx)
	if len(identity.Pools) == 0 {
		return answer
	}
	return identity.Limit(s.mirror.State(), answer)
}

// limitedError returns what the caller may see of how a call ended.
func (s *Server) limitedError(ctx context.Context, err error) error {
	identity := auth.FromContext(ctx)
	if err == nil || len(identity.Pools) == 0 {
		return err
	}
	return identity.LimitError(s.mirror.State(), callOf(ctx).lastRequest(), err)
}

// visible returns the state with no more pools than the caller's role extends to. It is for finding what a request names, and
// for lists: what is decided needs the whole state, since limits count all pools.
func visible(ctx context.Context, st *inventory.State) *inventory.State {
	identity := auth.FromContext(ctx)
	if len(identity.Pools) == 0 {
		return st
	}
	return st.OfPools(identity.Pools)
}

// checkSecrets returns an error if the caller asks for secrets, and may not see them.
func checkSecrets(ctx context.Context, isAsked bool) error {
	if !isAsked {
		return nil
	}
	identity := auth.FromContext(ctx)
	return identity.CheckSecrets()
}
