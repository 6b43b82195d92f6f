//test:schedule quiet
package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

func TestHeaviest(t *testing.T) {
	now := time.Now()
	a := func(host string, calls, held int64, silent time.Duration) *client {
		return &client{host: host, calls: calls, held: held, lastRead: now.Add(-silent)}
	}
	one := func(*client) int64 { return 1 }
	held := func(c *client) int64 { return c.held }
	for name, test := range map[string]struct {
		use   func(*client) int64
		conns []*client // the first is to go
	}{
		"the longest silent":                 {one, []*client{a("a", 0, 0, 3), a("a", 0, 0, 1), a("a", 0, 0, 2)}},
		"one without a call before others":   {one, []*client{a("a", 0, 0, 1), a("a", 1, 0, 9), a("a", 5, 0, 8)}},
		"of the address that has most":       {one, []*client{a("b", 3, 0, 2), a("a", 0, 0, 9), a("b", 4, 0, 1)}},
		"that holds most":                    {held, []*client{a("a", 1, 9, 1), a("a", 0, 8, 5), a("a", 0, 0, 9)}},
		"of the address that holds most":     {held, []*client{a("b", 1, 6, 1), a("a", 0, 7, 5), a("b", 0, 5, 9)}},
		"the only one, whatever it is doing": {one, []*client{a("a", 1, 0, 0)}},
	} {
		if got := heaviest(test.conns, test.use); got != test.conns[0] {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// figuresOf returns a function that waits until the sums of all clients are as wanted.
func figuresOf(t *testing.T, all *clients) func(what string, want func() bool) {
	return func(what string, want func() bool) {
		t.Helper()
		for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
			runtime.GC()
			all.mu.Lock()
			good, now := want(), fmt.Sprintf("%d calls, %d bytes", all.calls, all.held)
			all.mu.Unlock()
			if good {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s: %s", what, now)
			}
		}
	}
}

// openServer returns a server whose interceptors admit every call.
func openServer() *Server {
	return &Server{
		Logger: slog.New(slog.DiscardHandler),
		Register: func(r grpc.ServiceRegistrar) {
			pb.RegisterAccessServiceServer(r, pb.UnimplementedAccessServiceServer{})
		},
		Unary: func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, h grpc.UnaryHandler) (any, error) {
			return h(ctx, req)
		},
		Stream: func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, h grpc.StreamHandler) error {
			return h(srv, s)
		},
	}
}

// TestClientsAreCounted: what a connection has counted against it is gone when its
// calls are over, however they end, so that a client that lives for months is never
// taken for one that takes too much.
func TestClientsAreCounted(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	all := newClients(maxConnections, slog.New(slog.DiscardHandler))
	s := openServer()
	g, _ := s.newGRPC(newHandover())
	served := make(chan error, 1)
	go func() { served <- g.Serve(all.listener(auth.AsPeer(l, auth.SocketPeer{}))) }()
	defer func() { g.Stop(); <-served }()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithStaticConnWindowSize(64<<10))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	figures := figuresOf(t, all)
	// A file's description is an answer of some kilobytes.
	question := &reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_FileContainingSymbol{FileContainingSymbol: "doproxy.v1.PoolService"}}
	ask := func(ctx context.Context, times int) reflectionpb.ServerReflection_ServerReflectionInfoClient {
		t.Helper()
		stream, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for range times {
			err = errors.Join(err, stream.Send(question))
		}
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	for range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		for range 50 { // each with more than a client takes that does not read
			ask(ctx, 50)
		}
		figures("answers that are not read", func() bool { return all.calls == 50 && all.held > 1<<20 })
		cancel()
		// gRPC may refer to one answer until the connection has another call.
		figures("calls that were cancelled", func() bool { return all.calls == 0 && all.held < 64<<10 })
		stream := ask(t.Context(), 1)
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
		if err := stream.CloseSend(); err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		figures("a call that ended", func() bool { return all.calls == 0 && all.held == 0 })
	}
}

// TestHTTPIsCounted: so it is with what comes over HTTP.
func TestHTTPIsCounted(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	all := newClients(maxConnections, slog.New(slog.DiscardHandler))
	s := openServer()
	web := newHandover()
	g, _ := s.newGRPC(web)
	ended := make(chan error, 2)
	go func() { ended <- g.Serve(all.listener(auth.AsPeer(l, auth.SocketPeer{}))) }()
	h := s.newWeb(g)
	go func() { ended <- h.Serve(web) }()
	defer func() { h.Close(); g.Stop(); <-ended; <-ended }()
	figures := figuresOf(t, all)
	for _, whole := range []bool{false, true} {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		body := `{"role": "` + strings.Repeat("x", 1<<20)
		if _, err := fmt.Fprintf(conn, "POST /v1/pageLinks HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body)+1, body); err != nil {
			t.Fatal(err)
		}
		figures("a request that is not whole", func() bool { return all.calls == 1 && all.held > 1<<19 })
		if whole {
			if _, err := io.WriteString(conn, "}"); err != nil {
				t.Fatal(err)
			}
			figures("a call that ended", func() bool { return all.calls == 0 && all.held == 0 && len(all.conns) == 1 })
		}
		conn.Close()
		figures("a connection that ended", func() bool { return all.calls == 0 && all.held == 0 && len(all.conns) == 0 })
	}
}

// TestLimit: for one connection more than there may be, the one that was silent for
// longest goes, and the new one is served.
func TestLimit(t *testing.T) {
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Limit(raw, 3, slog.New(slog.DiscardHandler))
	defer l.Close()
	var here, there []net.Conn
	for i := range 5 {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()
		here, there = append(here, conn), append(there, accepted)
		if i == 2 { // the first says something
			if _, err := here[0].Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
			if _, err := there[0].Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, open := range []bool{true, false, false, true, true} {
		if _, err := there[i].Write([]byte("y")); (err == nil) != open {
			t.Errorf("connection %d: %v, want it open: %t", i, err, open)
		}
	}
}
