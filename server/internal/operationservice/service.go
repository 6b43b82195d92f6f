package operationservice

import (
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// Service implements pb.OperationServiceServer.
type Service struct {
	pb.UnimplementedOperationServiceServer

	Store *txn.Store
	Views *view.Builder
}
