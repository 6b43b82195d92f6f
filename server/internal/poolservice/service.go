package poolservice

import (
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Service implements pb.PoolServiceServer.
type Service struct {
	pb.UnimplementedPoolServiceServer

	Store      *txn.Store
	Conditions func() []inventory.Condition // that only this node knows
	Editor     *edit.Editor
	Forecaster *forecast.Forecaster
	Views      *view.Builder
}
