package access

import (
	"context"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// Session is an authenticated in-process grpc.ClientConnInterface. Roles, quotas and the audit log apply as they do over the network.
// Calls fail with UNAUTHENTICATED once the credential expires or is revoked. It is safe for concurrent use.
type Session struct {
	guard    *Guard
	identity auth.Identity
}

type sessionKey struct{}

// NewSession returns a session for an authenticated caller.
func (g *Guard) NewSession(identity auth.Identity) *Session { return &Session{g, identity} }

// LogIn returns a session for the holder of a token.
func (g *Guard) LogIn(r *http.Request, token string) (*Session, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	ctx, err := g.AuthenticateHTTP(r, func(i *auth.Identity) error { return i.CheckMethod(pb.ClusterService_GetStatus_FullMethodName) })
	if err != nil {
		return nil, err
	}
	return &Session{g, auth.FromContext(ctx)}, nil
}

// Identity returns the session's caller.
func (c *Session) Identity() auth.Identity { return c.identity }

// Invoke implements grpc.ClientConnInterface. For a server-streaming method, it waits for the stream to end and returns the last
// response.
func (c *Session) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	ctx = context.WithValue(ctx, sessionKey{}, c.identity)
	h := c.guard.handlers[method]
	if h.stream != nil {
		stream := &lastResponse{ctx: ctx, request: request.(proto.Message), response: response.(proto.Message)}
		return c.guard.Stream(h.service, stream, &grpc.StreamServerInfo{FullMethod: method, IsServerStream: true}, h.stream)
	}
	if h.unary == nil {
		return status.Errorf(codes.Unimplemented, "a session cannot call %s", method)
	}
	decode := func(m any) error {
		proto.Merge(m.(proto.Message), request.(proto.Message))
		return nil
	}
	answer, err := h.unary(h.service, ctx, decode, c.guard.Unary)
	if err != nil {
		return err
	}
	proto.Merge(response.(proto.Message), answer.(proto.Message))
	return nil
}

// NewStream implements grpc.ClientConnInterface. Sessions do not support it.
func (c *Session) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "a session cannot call %s, which is a stream", method)
}

// lastResponse is a stream that supplies one request and keeps the last response.
type lastResponse struct {
	grpc.ServerStream
	ctx               context.Context
	request, response proto.Message
}

func (s *lastResponse) Context() context.Context { return s.ctx }

func (s *lastResponse) RecvMsg(m any) error {
	proto.Merge(m.(proto.Message), s.request)
	return nil
}

func (s *lastResponse) SendMsg(m any) error {
	proto.Reset(s.response)
	proto.Merge(s.response, m.(proto.Message))
	return nil
}

// handler is a method that sessions can call. Either unary or stream is set.
type handler struct {
	service any
	unary   grpc.MethodHandler
	stream  grpc.StreamHandler
}

// RegisterService implements grpc.ServiceRegistrar. It makes a service available to sessions, except its client-streaming methods.
// Call it before the first session starts.
func (g *Guard) RegisterService(desc *grpc.ServiceDesc, service any) {
	if g.handlers == nil {
		g.handlers = map[string]handler{}
	}
	prefix := "/" + desc.ServiceName + "/"
	for _, m := range desc.Methods {
		g.handlers[prefix+m.MethodName] = handler{service: service, unary: m.Handler}
	}
	for _, s := range desc.Streams {
		if !s.ClientStreams {
			g.handlers[prefix+s.StreamName] = handler{service: service, stream: s.Handler}
		}
	}
}

// authenticateSession returns the identity of a Session's call, and an error if it is no longer valid. isSession is false for other
// calls.
func (g *Guard) authenticateSession(ctx context.Context) (identity auth.Identity, isSession bool, err error) {
	identity, isSession = ctx.Value(sessionKey{}).(auth.Identity)
	if isSession {
		err = identity.Check(g.Authenticator.State(), time.Now())
	}
	return identity, isSession, err
}
