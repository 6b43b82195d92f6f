package transport

import (
	"context"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// These trailers repeat parts of an error's ErrorInfo as text, for clients that do not decode grpc-status-details-bin.
const (
	reasonTrailer  = "doproxy-reason"
	outcomeTrailer = "doproxy-outcome"
)

func addUnaryTrailers(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	response, err := handler(ctx, req)
	_ = grpc.SetTrailer(ctx, trailersOf(err)) // fails if the caller has disconnected
	return response, err
}

func addStreamTrailers(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	err := handler(srv, stream)
	stream.SetTrailer(trailersOf(err))
	return err
}

// trailersOf returns nil unless err has a reason.
func trailersOf(err error) metadata.MD {
	for _, detail := range status.Convert(err).Details() {
		info, ok := detail.(*errdetails.ErrorInfo)
		if !ok {
			continue
		}
		trailers := metadata.Pairs(reasonTrailer, info.GetReason())
		if outcome := info.GetMetadata()["outcome"]; outcome != "" {
			trailers.Set(outcomeTrailer, outcome)
		}
		return trailers
	}
	return nil
}
