package storeservice

import (
	"context"
	"log/slog"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Service implements pb.StoreServiceServer.
type Service struct {
	pb.UnimplementedStoreServiceServer

	Store              *txn.Store
	Logger             *slog.Logger
	StoreName          string
	StoreAdmin         StoreAdmin // nil without raft.address
	Migrator           Migrator   // nil unless both stores are configured
	ReplacementWarning func() string
	EtcdStatus         func(context.Context) etcdhealth.Status // nil unless the inventory is in etcd
}
