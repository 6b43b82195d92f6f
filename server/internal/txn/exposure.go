package txn

import (
	"context"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/access"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// maxExposureBytes keeps the warnings of one response within the header limits of gRPC clients.
const maxExposureBytes = 4096

// reportExposures warns the caller of the protected URLs that a transaction makes public, and returns their events.
func (s *Store) reportExposures(ctx context.Context, before *inventory.State, ops []inventory.Op) (events []*inventory.Event) {
	if !access.HasRules(before) {
		return nil
	}
	room := maxExposureBytes
	for _, e := range access.Exposures(before, s.poolsAfter(before, ops)) {
		events = append(events, &inventory.Event{Type: condition.PoolExposed, Pool: e.To, Message: "made public by request: " + e.Subject()})
		if room > 0 {
			text := strconv.QuoteToASCII(e.Subject() + " " + e.Consequence())
			room -= len(text)
			_ = grpc.SetHeader(ctx, metadata.Pairs(api.ExposureHeader, text)) // fails outside gRPC
		}
	}
	return events
}

// PreviewExposures warns the caller of what a rejected transaction would make public once its obstacle is gone.
func (s *Store) PreviewExposures(ctx context.Context, before *inventory.State, ops []inventory.Op) {
	s.reportExposures(ctx, before, ops)
}

// poolsAfter returns the pools and settings that a transaction leaves.
func (s *Store) poolsAfter(before *inventory.State, ops []inventory.Op) *inventory.State {
	after := &inventory.State{Pools: before.Pools, Settings: before.Settings}
	for _, op := range ops {
		kv := inventory.KV{Key: op.Key, Value: op.Value}
		switch kind, names := inventory.ParseKey(op.Key); {
		case kind == inventory.PoolKind && op.Delete:
			after.Pools.Delete(names[0])
		case kind == inventory.PoolKind:
			if p, err := inventory.Decode[inventory.Pool](s.Keys, kv); err == nil {
				after.Pools.Set(p.Name, p)
			}
		case kind == inventory.SettingsKind:
			if settings, err := inventory.Decode[inventory.Settings](s.Keys, kv); err == nil {
				after.Settings = settings
			}
		}
	}
	return after
}
