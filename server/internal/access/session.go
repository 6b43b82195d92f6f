package server

import (
	"context"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// Session is a caller that has proved who it is, and calls the API from within this process, as a grpc.ClientConnInterface. Its calls
// pass all that those over the network pass: roles, quotas and the audit trail. They fail with UNAUTHENTICATED once the caller's token
// or certificate has ended. Its methods may be called from any goroutine.
type Session struct {
	server   *Server
	identity auth.Identity
}

type sessionKey struct{}

// LogIn returns a session of who sends a token with a request.
func (s *Server) LogIn(r *http.Request, token string) (*Session, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+token)
	ctx, err := s.identifyHTTP(r, func(i *auth.Identity) error { return i.CheckMethod(pb.ClusterService_GetStatus_FullMethodName) })
	if err != nil {
		return nil, err
	}
	return &Session{s, auth.FromContext(ctx)}, nil
}

// Identity is who has the session.
func (c *Session) Identity() auth.Identity { return c.identity }

// Invoke implements grpc.ClientConnInterface. Of a method that streams answers it returns the last one when the stream has ended.
func (c *Session) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	ctx = context.WithValue(ctx, sessionKey{}, c.identity)
	handler := unaryHandler(method)
	if handler == nil {
		if stream := streamHandler(method); stream != nil {
			return c.server.stream(c.server, &lastAnswer{ctx: ctx, request: request.(proto.Message), answer: response.(proto.Message)},
				&grpc.StreamServerInfo{FullMethod: method, IsServerStream: true}, stream)
		}
		return status.Errorf(codes.Unimplemented, "a session cannot call %s", method)
	}
	decode := func(m any) error {
		proto.Merge(m.(proto.Message), request.(proto.Message))
		return nil
	}
	answer, err := handler(c.server, ctx, decode, c.server.unary)
	if err != nil {
		return err
	}
	proto.Merge(response.(proto.Message), answer.(proto.Message))
	return nil
}

// NewStream implements grpc.ClientConnInterface: a session follows nothing.
func (c *Session) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "a session cannot call %s, which is a stream", method)
}

// lastAnswer is a stream with one request, which keeps the last answer.
type lastAnswer struct {
	grpc.ServerStream
	ctx             context.Context
	request, answer proto.Message
}

func (s *lastAnswer) Context() context.Context { return s.ctx }

func (s *lastAnswer) RecvMsg(m any) error {
	proto.Merge(m.(proto.Message), s.request)
	return nil
}

func (s *lastAnswer) SendMsg(m any) error {
	proto.Reset(s.answer)
	proto.Merge(s.answer, m.(proto.Message))
	return nil
}

var services = []*grpc.ServiceDesc{
	&pb.PoolService_ServiceDesc, &pb.RolloutService_ServiceDesc, &pb.DropletService_ServiceDesc, &pb.ClusterService_ServiceDesc,
	&pb.NodeService_ServiceDesc, &pb.StoreService_ServiceDesc, &pb.AccessService_ServiceDesc,
	&pb.OperationService_ServiceDesc,
}

// unaryHandler returns what answers a method such as "/doproxy.v1.PoolService/ScalePool"; nil if there is none, or it is a stream.
func unaryHandler(method string) grpc.MethodHandler {
	service, name, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	for _, desc := range services {
		if desc.ServiceName != service {
			continue
		}
		for i := range desc.Methods {
			if desc.Methods[i].MethodName == name {
				return desc.Methods[i].Handler
			}
		}
	}
	return nil
}

// streamHandler returns what answers a method with a stream; nil if there is none, or the caller sends a stream too.
func streamHandler(method string) grpc.StreamHandler {
	service, name, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	for _, desc := range services {
		for _, stream := range desc.Streams {
			if desc.ServiceName == service && stream.StreamName == name && !stream.ClientStreams {
				return stream.Handler
			}
		}
	}
	return nil
}

// identifySession returns who makes a call of a Session, and whether that identity still holds. isSession is false for other calls.
func (s *Server) identifySession(ctx context.Context) (identity auth.Identity, isSession bool, err error) {
	identity, isSession = ctx.Value(sessionKey{}).(auth.Identity)
	if isSession {
		err = identity.Check(s.mirror.State(), time.Now())
	}
	return identity, isSession, err
}
