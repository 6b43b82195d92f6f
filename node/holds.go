package node

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// reportHolds reports what the scale-in guard holds, and records events when that changes.
// It says whether a pool's held servers are others than before.
func (b *Balancer) reportHolds(holds []scalein.HeldServers, held []*inventory.Droplet) (isNew bool) {
	before := b.o.Reporter.Conditions(SourceScaleInGuard)
	if len(holds) == 0 && len(before) == 0 {
		return false
	}
	now := make([]inventory.Condition, 0, len(holds))
	for _, h := range holds {
		c := inventory.Condition{
			Key: "guard " + h.Pool, Type: condition.NodeHeld, Pool: h.Pool, Node: b.o.Node,
			Message: heldMessage(h), Fix: heldFix(h), Since: timestamp(b.o.Now), Names: h.Names,
		}
		if i := slices.IndexFunc(before, func(old inventory.Condition) bool { return old.Key == c.Key }); i >= 0 {
			c.Since = before[i].Since
			if c.Message == before[i].Message && slices.Equal(c.Names, before[i].Names) {
				now = append(now, c)
				continue
			}
		}
		now, isNew = append(now, c), true
		b.o.Logger.Error("the scale-in guard blocks the removal of servers", "message", c.Message)
		b.o.Journal.Record(inventory.Event{Type: c.Type, Pool: c.Pool, Node: c.Node, Message: c.Message, Fix: c.Fix})
	}
	if len(now) == 0 {
		b.o.Logger.Info("the scale-in guard no longer blocks any removal")
		b.o.Journal.Record(inventory.Event{
			Type: condition.NodeReleased, Node: b.o.Node, Message: "the scale-in guard no longer blocks any removal",
		})
	}
	b.o.Reporter.set(func(f *facts) { f.conditions[SourceScaleInGuard], f.held = now, held })
	return isNew
}

// heldMessage says what is held and why.
func heldMessage(h scalein.HeldServers) string {
	shown := prose.List(h.Names, 5)
	return fmt.Sprintf("the scale-in guard keeps servers of pool %s in HAProxy, %d in total: %s (%s)", h.Pool, len(h.Names), h.Reason, shown)
}

// heldFix says what a person can do about it.
func heldFix(h scalein.HeldServers) string {
	return fmt.Sprintf("to remove them, run `doproxy confirm %s`; "+
		"otherwise see `doproxy help docs/troubleshooting.md#the-scale-in-guard-blocks-a-removal`", h.Pool)
}
