package lifecycle

import (
	"fmt"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// markRestored records that ordinals below next are in use although the pool says otherwise. Outside a rebuild, that means that the
// store was restored from a backup.
func markRestored(p *draft.Proposal, next int64, why string) {
	old := p.Record().NextOrdinal
	pool := p.EditPool()
	pool.NextOrdinal = next
	if p.View.IsRebuilding() || pool.RestoredAt.Equal(p.View.Now) {
		return
	}
	scalein.MarkRestored(pool, p.View.Now)
	p.AddEvent(inventory.EventPoolRestored, fmt.Sprintf("the stored next hostname was %s, but %s: the record is stale, so serving "+
		"droplets are only removed on request", inventory.DropletName(pool.HostnamePrefix, old), why))
}

// applyKnownOrdinals detects a pool record that is older than the names in use, and drops queued droplets from before a restore.
func applyKnownOrdinals(p *draft.Proposal) {
	pool := p.Record()
	if floor := p.View.KnownOrdinal(pool.HostnamePrefix); floor > pool.NextOrdinal {
		markRestored(p, floor, fmt.Sprintf("names up to %s were seen", inventory.DropletName(pool.HostnamePrefix, floor-1)))
		pool = p.Record()
	}
	if pool.RestoredAt.IsZero() {
		return
	}
	for _, m := range p.Droplets() {
		// Its droplet may have existed since the backup, so the name is not reused.
		if m.IsStale(pool) && m.State() == observe.Queued {
			p.Drop(m, "dropped a stale record from before the inventory was restored before it was created")
		}
	}
}
