package accessservice

import (
	"log/slog"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth/authority"
	"github.com/doproxy/doproxy/server/internal/access"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Service implements pb.AccessServiceServer.
type Service struct {
	pb.UnimplementedAccessServiceServer

	Store         *txn.Store
	Guard         *access.Guard
	Logger        *slog.Logger
	Cluster       string
	PageURL       string
	Sealer        inventory.Sealer
	Certificate   *authority.NodeCertificate // nil without a TLS listener
	OnAuthorities func(inventory.NodeAuthorities)

	authorities inventory.NodeAuthorities // last reported; only KeepCertificates uses it
	pageLinks   pageLinks
}
