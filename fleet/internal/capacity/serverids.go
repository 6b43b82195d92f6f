package capacity

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/inventory"
)

// assignServerIDs gives each droplet a unique server ID. IDs follow the hostname's ordinal and are rarely reused, so consistent hashing
// spreads a removed droplet's clients over the whole pool.
func assignServerIDs(p *draft.Proposal) {
	owners := make(map[uint32]*draft.Droplet, len(p.Droplets()))
	var without []*draft.Droplet
	for _, m := range p.Droplets() {
		id := m.ServerID
		switch other := owners[id]; {
		case m.IsDropped() || id == 0 && m.Phase == inventory.Deleting:
		case id == 0 || id > inventory.MaxServerID:
			without = append(without, m)
		case other == nil:
			owners[id] = m
		case draft.NewestFirst(other.Droplet, m.Droplet) < 0: // m is the older one
			owners[id] = m
			without = append(without, other)
		default:
			without = append(without, m)
		}
	}
	slices.SortFunc(without, func(a, b *draft.Droplet) int { return cmp.Compare(a.Name, b.Name) })
	for _, m := range without {
		id := firstServerID(p.Record().HostnamePrefix, m.Droplet)
		for owners[id] != nil || p.Steady().HasServerID(id) {
			id = id%inventory.MaxServerID + 1
		}
		owners[id] = m
		p.Edit(m).ServerID = id
	}
}

// firstServerID returns a droplet's preferred server ID.
func firstServerID(prefix string, d *inventory.Droplet) uint32 {
	n := d.ID
	if ordinal, ok := inventory.Ordinal(prefix, d.Name); ok {
		n = ordinal
	}
	return uint32(n%inventory.MaxServerID) + 1
}
