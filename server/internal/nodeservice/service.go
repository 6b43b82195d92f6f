package nodeservice

import (
	"context"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Service implements pb.NodeServiceServer.
type Service struct {
	pb.UnimplementedNodeServiceServer

	Store         *txn.Store
	Conditions    func() []inventory.Condition // that only this node knows
	Local         Local
	Trail         trail.Trail // nil without an audit log
	ReloadTimeout time.Duration

	RestartWarning func(ctx context.Context, node string) string

	Target func(*inventory.State, netip.Addr, string) (string, error) // may be nil
}
