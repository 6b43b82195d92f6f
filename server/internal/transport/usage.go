package transport

import (
	"context"
	"net/http"
	"runtime"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	protobuf "google.golang.org/protobuf/proto"
)

// This file measures usage for clients.go, because gRPC limits neither unread responses nor incomplete requests.

// clientKey is the context key of an HTTP request's connection.
type clientKey struct{}

// clientOf returns a call's connection, or nil if it is not tracked.
func clientOf(ctx context.Context) *client {
	if c, ok := ctx.Value(clientKey{}).(*client); ok {
		return c
	}
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(clientAddr); ok {
			return a.client
		}
	}
	return nil
}

// callCounter is a stats.Handler that counts calls and incomplete requests.
type callCounter struct{}

type callKey struct{}

// countedCall is one call. gRPC reports its events one after another.
type countedCall struct {
	client         *client
	begun, reading bool
	sendsMore      bool // the request is a stream
}

func (callCounter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

func (callCounter) HandleConn(context.Context, stats.ConnStats) {}

func (callCounter) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	if c := clientOf(ctx); c != nil {
		return context.WithValue(ctx, callKey{}, &countedCall{client: c})
	}
	return ctx
}

func (callCounter) HandleRPC(ctx context.Context, event stats.RPCStats) {
	call, ok := ctx.Value(callKey{}).(*countedCall)
	if !ok {
		return
	}
	switch event := event.(type) {
	case *stats.Begin:
		call.begun, call.reading, call.sendsMore = true, true, event.IsClientStream
		call.client.begin()
	case *stats.InPayload:
		if call.reading && !call.sendsMore {
			call.reading = false
			call.client.received()
		}
	case *stats.End:
		if call.reading {
			call.client.received()
		}
		if call.begun {
			call.client.end()
		}
	}
}

// countedResponse is a message whose encoding counts against a connection until it is sent.
type countedResponse struct {
	message any
	client  *client
}

// countUnary and countStream are interceptors that wrap each response in a countedResponse.
func countUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	message, err := handler(ctx, req)
	if err != nil {
		return nil, err
	}
	return counted(ctx, message), nil
}

func countStream(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	return handler(srv, countedStream{stream})
}

func counted(ctx context.Context, message any) any {
	if c := clientOf(ctx); c != nil {
		return &countedResponse{message, c}
	}
	return message
}

// countedStream sends countedResponses.
type countedStream struct{ grpc.ServerStream }

func (s countedStream) SendMsg(m any) error { return s.ServerStream.SendMsg(counted(s.Context(), m)) }

// countingCodec encodes a countedResponse, and delegates other messages.
type countingCodec struct{ encoding.CodecV2 }

func newCountingCodec() countingCodec { return countingCodec{encoding.GetCodecV2(proto.Name)} }

func (c countingCodec) Marshal(v any) (mem.BufferSlice, error) {
	a, ok := v.(*countedResponse)
	if !ok {
		return c.CodecV2.Marshal(v)
	}
	message, ok := a.message.(protobuf.Message)
	if !ok || mem.IsBelowBufferPoolingThreshold(protobuf.Size(message)) {
		return c.CodecV2.Marshal(a.message)
	}
	data, err := protobuf.Marshal(message)
	if err != nil {
		return nil, err
	}
	size := cap(data)
	a.client.hold(size)
	// gRPC does not release buffers that it never sends.
	lost := runtime.AddCleanup(&data[0], a.client.hold, -size)
	return mem.BufferSlice{mem.NewBuffer(&data, unread{a.client, lost})}, nil
}

// unread is a mem.BufferPool that releases a response's bytes once gRPC has sent it.
type unread struct {
	client *client
	lost   runtime.Cleanup
}

func (unread) Get(length int) *[]byte { b := make([]byte, length); return &b }

func (u unread) Put(b *[]byte) {
	u.lost.Stop()
	u.client.hold(-cap(*b))
}

// unreadWriter counts an HTTP response until it is sent.
type unreadWriter struct {
	http.ResponseWriter
	client *client
}

func (w unreadWriter) Write(b []byte) (int, error) {
	w.client.hold(len(b))
	defer w.client.hold(-len(b))
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w unreadWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
