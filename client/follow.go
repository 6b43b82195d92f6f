package client

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// firstAnswer is how long a server may take to put a request on record.
const firstAnswer = 15 * time.Second

// Opener is a method of the API that answers with a stream, such as c.WatchEvents of a Client.
type Opener[Req, Res any] func(context.Context, *Req, ...grpc.CallOption) (grpc.ServerStreamingClient[Res], error)

// Follow opens a stream and gives each message to seen, until that says that it is over. A stream that is lost is opened again as far as
// r goes: its first messages then come anew.
func Follow[Req, Res any](ctx context.Context, c *Client, r Retry, open Opener[Req, Res], request *Req, seen func(*Res) (over bool)) error {
	return c.Try(ctx, r, func(ctx context.Context, contact func()) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var silent atomic.Bool
		guard := time.AfterFunc(firstAnswer, func() { silent.Store(true); cancel() })
		defer guard.Stop()
		stream, err := open(ctx, request)
		if err != nil {
			return err
		}
		for {
			m, err := stream.Recv()
			switch {
			case silent.Load():
				return status.Errorf(codes.DeadlineExceeded, "no response within %v", firstAnswer)
			case err != nil:
				return EndOfStream(err)
			}
			guard.Stop()
			contact()
			if seen(m) {
				return nil
			}
		}
	})
}

// EndOfStream makes an orderly end, which a stream that is followed never has, into a loss.
func EndOfStream(err error) error {
	if errors.Is(err, io.EOF) {
		return errEnded
	}
	return err
}
