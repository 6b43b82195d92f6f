package dropletservice

import (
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

	droplets dropletViews
}
