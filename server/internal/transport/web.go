package transport

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/proto"
	"github.com/doproxy/doproxy/server/gateway"
)

// newWeb returns the server for JSON over HTTP. It uses the same interceptors as gRPC.
func (s *Server) newWeb(g *grpc.Server) *http.Server {
	methods := gateway.New(gateway.Options{Unary: s.Unary, Stream: s.Stream, Stats: callCounter{}, MaxRequest: maxRequest})
	s.Register(methods)
	mux := http.NewServeMux()
	mux.Handle("/", sameOrigin(methods))
	mux.HandleFunc("GET /openapi.json", s.serveDefinition)
	speaks := new(http.Protocols)
	speaks.SetHTTP1(true)
	speaks.SetUnencryptedHTTP2(true) // the listener terminates TLS
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
				g.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Cache-Control", "no-store")
			w.Header().Set("X-Content-Type-Options", "nosniff")
			mux.ServeHTTP(unreadWriter{w, clientOf(r.Context())}, r)
		}),
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return context.WithValue(ctx, clientKey{}, conn.(*client))
		},
		Protocols: speaks, ReadHeaderTimeout: handshakeTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaders,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams, MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: streamWindow,
		},
		ErrorLog: slog.NewLogLogger(s.Logger.Handler(), slog.LevelDebug),
	}
}

// sameOrigin rejects cross-origin browser requests, which could carry the user's client certificate.
func sameOrigin(next http.Handler) http.Handler {
	check := http.NewCrossOriginProtection()
	check.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		gateway.WriteError(w, 0, status.Error(codes.PermissionDenied, "cross-origin requests to the API are not allowed"))
	}))
	return check.Handler(next)
}

// serveDefinition serves the OpenAPI document to the callers who may use gRPC reflection.
func (s *Server) serveDefinition(w http.ResponseWriter, r *http.Request) {
	info := &grpc.UnaryServerInfo{FullMethod: "/API/GetOpenAPI"}
	if _, err := s.Unary(gateway.Context(r), nil, info, func(context.Context, any) (any, error) { return nil, nil }); err != nil {
		gateway.WriteError(w, 0, err)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(proto.OpenAPI)
}
