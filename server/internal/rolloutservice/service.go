package rolloutservice

import (
	"context"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Service implements pb.RolloutServiceServer.
type Service struct {
	pb.UnimplementedRolloutServiceServer

	Store      *txn.Store
	Editor     *edit.Editor
	Forecaster *forecast.Forecaster
	Views      *view.Builder
	// WatchRelease follows a release as OperationService does.
	WatchRelease func(ctx context.Context, pool string, generation int64, send func(*pb.WatchRolloutResponse) error) error
}
