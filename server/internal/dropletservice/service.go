package dropletservice

import (
	"context"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Service implements pb.DropletServiceServer.
type Service struct {
	pb.UnimplementedDropletServiceServer

	Store      *txn.Store
	Forecaster *forecast.Forecaster
	Views      *view.Builder
	// StoredSuccess returns the last message of an operation that has succeeded, and otherwise nil.
	StoredSuccess func(ctx context.Context, name string) *pb.Operation

	droplets dropletViews
}
