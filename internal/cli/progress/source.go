package progress

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/client"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Source opens a stream of progress: WatchOperation, or a substitute for nodes without OperationService.
type Source = client.Opener[doproxyv1.WatchOperationRequest, doproxyv1.Operation]

// operationStream adapts next to a stream. If next returns both a state and an error, the state is delivered first.
type operationStream struct {
	grpc.ClientStream
	next func() (*doproxyv1.Operation, error)
	end  error
}

func (s *operationStream) Recv() (*doproxyv1.Operation, error) {
	if s.end != nil {
		return nil, s.end
	}
	state, err := s.next()
	if state == nil {
		return nil, err
	}
	s.end = err
	return state, nil
}

// poll returns a Source that calls look every second.
func poll(look func(context.Context) (*doproxyv1.Operation, error)) Source {
	return func(ctx context.Context, _ *doproxyv1.WatchOperationRequest, _ ...grpc.CallOption) (
		grpc.ServerStreamingClient[doproxyv1.Operation], error,
	) {
		pause := time.Duration(0)
		return &operationStream{next: func() (*doproxyv1.Operation, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(pause):
				pause = time.Second
				return look(ctx)
			}
		}}, nil
	}
}
