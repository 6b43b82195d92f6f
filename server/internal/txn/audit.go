package txn

import (
	"context"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/audit"
	"github.com/doproxy/doproxy/server/internal/trail"
)

// RecordEvent records an event and attributes it to the caller.
func (s *Store) RecordEvent(ctx context.Context, event inventory.Event) {
	trail.CauseOf(ctx).Annotate(&event)
	s.Journal.Record(event)
}

// attributeChanges stores the call as the cause in each pool whose droplets it adds or removes. It returns the changes to pools and
// settings, for the audit log.
func (s *Store) attributeChanges(ctx context.Context, before *inventory.State, ops []inventory.Op) (changes []audit.Change) {
	cause := trail.CauseOf(ctx)
	if cause == nil {
		return nil
	}
	for i := range ops {
		op := &ops[i]
		kind, names := inventory.ParseKey(op.Key)
		switch kind {
		case inventory.PoolKind:
			object := api.PoolName(names[0])
			if op.Delete {
				changes = append(changes, audit.Change{Object: object, After: "deleted"})
				continue
			}
			next, err := inventory.Decode[inventory.Pool](s.Keys, inventory.KV{Key: op.Key, Value: op.Value})
			if err != nil {
				continue
			}
			old := before.Pools.Get(names[0])
			if old == nil {
				changes = append(changes, audit.Change{Object: object, After: "created"})
			}
			if old == nil || next.Desired != old.Desired || !slices.Equal(next.Remove, old.Remove) || !slices.Equal(next.Import, old.Import) {
				next.Cause = cause
				*op = inventory.Overwrite(s.Keys, next, op.Lease)
			}
			changes = append(changes, changesOf(object, api.PoolChanges(before.Meta, old, next))...)
		case inventory.SettingsKind:
			if next, err := inventory.Decode[inventory.Settings](s.Keys, inventory.KV{Key: op.Key, Value: op.Value}); err == nil {
				changes = append(changes, changesOf(api.SettingsName, api.SettingsChanges(before.Meta, before.Settings, next))...)
			}
		}
	}
	return changes
}

func changesOf(object string, fields []*pb.FieldChange) []audit.Change {
	changes := make([]audit.Change, 0, len(fields))
	for _, f := range fields {
		changes = append(changes, audit.Change{Object: object, Field: f.GetField(), Before: f.GetBefore(), After: f.GetAfter()})
	}
	return changes
}
