package progress

import (
	"context"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// source opens a stream of progress, as WatchOperation does.
type source = client.Opener[doproxyv1.WatchOperationRequest, doproxyv1.Operation]

// operationStream adapts next to a stream.
type operationStream struct {
	grpc.ClientStream
	next func() (*doproxyv1.Operation, error)
}

func (s *operationStream) Recv() (*doproxyv1.Operation, error) { return s.next() }

// replay returns a source that delivers the stored result of a step that has succeeded, which ends the wait.
func replay(result *doproxyv1.Operation) source {
	return func(context.Context, *doproxyv1.WatchOperationRequest, ...grpc.CallOption) (
		grpc.ServerStreamingClient[doproxyv1.Operation], error,
	) {
		return &operationStream{next: func() (*doproxyv1.Operation, error) { return result, nil }}, nil
	}
}
