package clusterservice

import (
	"context"
	"log/slog"
	"time"

	"github.com/doproxy/doproxy/internal/model/etcdhealth"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
	"github.com/doproxy/doproxy/webhook"
)

// Service implements pb.ClusterServiceServer.
type Service struct {
	pb.UnimplementedClusterServiceServer

	Store      *txn.Store
	Editor     *edit.Editor
	Forecaster *forecast.Forecaster
	Views      *view.Builder
	Logger     *slog.Logger

	Cluster          string
	StoreName        string
	Account          Account // nil without a DigitalOcean token
	Sealer           inventory.Sealer
	Webhooks         webhook.Sender
	Conditions       func() []inventory.Condition
	VerifyConditions []inventory.EventType
	VerifyTimeout    time.Duration
	EtcdStatus       func(context.Context) etcdhealth.Status // nil unless the inventory is in etcd
}
