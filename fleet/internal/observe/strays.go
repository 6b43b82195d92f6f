package observe

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// Stray is a droplet that may exist but has no matching, usable record.
type Stray struct {
	State StrayState
	// Droplet is the best available description. Without a list entry, most fields may be empty.
	Droplet *cloud.Droplet
	// IsBilled means that it counts against the cluster's limits. It is false if a record or another Stray already does so for it.
	IsBilled bool
	// Reason explains the states Foreign, Invalid and Unverified.
	Reason string

	pool string // toward which it counts, if any
}

// StrayState says why a droplet has no record, and how it counts.
type StrayState uint8

// The states of a stray droplet.
const (
	// These are expected to join their pool. They count as its capacity, so that nothing is created in their place.

	Orphan        StrayState = iota // listed and confirmed, so it can be adopted
	Unconfirmed                     // listed, but the list may lag behind its deletion
	Unverified                      // listed with invalid data, and not yet looked up
	Importing                       // requested by an import, and not yet listed
	ImportBlocked                   // requested by an import, but its name is taken
	Vanished                        // seen earlier, and the cloud has not denied it since
	Held                            // known only because a node holds its server

	// These count only against their pool's max.

	Duplicate   // has the name of a recorded droplet
	Shadowed    // has the name of an unrecorded droplet, which takes precedence
	Terminating // this leader has requested its deletion
	Invalid     // listed with impossible values

	// These count toward no pool.

	Claimed     // belongs to a record that has no ID yet
	Renamed     // recorded under another name
	Deleted     // still listed after a 404
	Foreign     // has the cluster's tag, but no pool can adopt it
	Rebuildable // its pool can be rebuilt from tags
	PoolMissing // recorded in a pool that has no record
	Quarantined // its record or its pool cannot be read
)

// IsCapacity reports whether the droplet counts toward its pool's desired size.
func (s StrayState) IsCapacity() bool { return s <= Held }

// listedStrays classifies the list entries that match no record.
func (v surveyor) listedStrays() (strays []Stray) {
	if v.List == nil {
		return nil
	}
	claimed := v.claimedIDs()
	adopted := map[[2]string]bool{}
	for _, entry := range v.unmatched() {
		c := v.correctEntry(entry)
		s := v.classifyEntry(c)
		if name := [2]string{c.Pool, c.Name}; adopted[name] && (s.State == Orphan || s.State == Unconfirmed) {
			s.State = Shadowed
		} else if s.State == Orphan {
			adopted[name] = true
		}
		s.Droplet, s.IsBilled = c, s.State != Deleted && s.State != Renamed && !claimed[c.ID]
		strays = append(strays, s)
	}
	return strays
}

// claimedIDs returns the droplets that a record without an ID already counts.
func (v surveyor) claimedIDs() map[int64]bool {
	ids := map[int64]bool{}
	for _, pool := range v.pools {
		for _, d := range pool.Droplets {
			switch {
			case d.Found != nil:
				ids[d.Found.ID] = true
			case d.State == Creating && v.isListedWithoutPool(d.Record):
				ids[v.List.byName[d.Record.Name]] = true
			}
		}
	}
	return ids
}

func (v surveyor) classifyEntry(c *cloud.Droplet) Stray {
	pool := v.pools[c.Pool]
	node := v.State.LoadBalancer(c.ID, c.PrivateIPv4, c.PublicIPv4)
	switch {
	case v.Lookup(c.ID).Result == NotFound:
		return Stray{State: Deleted}
	case v.RecordOf(c.ID) != "":
		return Stray{State: Renamed}
	case c.Problem != "":
		return v.classifyInvalid(c)
	case v.isImplausible(c):
		return Stray{State: Invalid, pool: c.Pool, Reason: "its name has an ordinal that the pool has not assigned yet"}
	case node != "":
		return Stray{State: Foreign, Reason: "is load balancer " + node + " of this cluster"}
	case c.Pool == "":
		return Stray{State: Foreign, Reason: "has the cluster's tag but no pool tag"}
	case pool == nil && v.canRebuildPool(c):
		return Stray{State: Rebuildable}
	case pool == nil:
		return Stray{State: Foreign, Reason: fmt.Sprintf("is tagged with pool %q, which does not exist", c.Pool)}
	case inventory.ValidHostname(c.Name) != nil:
		return Stray{State: Foreign, Reason: "has a name that is not a hostname"}
	case pool.IsQuarantined || v.quarantinedDroplets[c.Name]:
		return Stray{State: Quarantined}
	}
	switch record := v.State.Droplets.Get(c.Name); {
	case record == nil:
		return Stray{State: v.classifyOrphan(c), pool: c.Pool}
	case slices.Contains(pool.Record.Import, c.ID):
		return Stray{State: ImportBlocked, pool: c.Pool}
	case record.Pool != c.Pool:
		return Stray{State: Foreign, Reason: "has the same name as a droplet in pool " + record.Pool}
	case record.ID == 0 && v.List.byName[c.Name] == c.ID:
		return Stray{State: Claimed}
	}
	return Stray{State: Duplicate, pool: c.Pool}
}

func (v surveyor) classifyInvalid(c *cloud.Droplet) Stray {
	isKnown := v.State.Droplets.Get(c.Name) != nil || v.facts.vanished[c.Name] != nil
	if !isKnown && v.Lookup(c.ID).SentAt.Before(v.LookupCutoff()) {
		return Stray{State: Unverified, pool: poolOfEntry(v.State, c), Reason: c.Problem}
	}
	return Stray{State: Invalid, pool: c.Pool, Reason: c.Problem}
}

// classifyOrphan decides whether a droplet with a free name can be adopted. That takes a GET, except in a rebuild, which would need one
// for every droplet. A mistake there only delays a create, because the scale-in guard holds any surplus.
func (v surveyor) classifyOrphan(c *cloud.Droplet) StrayState {
	lookup, cutoff := v.Lookup(c.ID), v.List.Sent
	if HasAddress(&lookup.Droplet.Droplet) { // otherwise it may have got one since
		cutoff = v.LookupCutoff()
	}
	switch first := v.List.byName[c.Name]; {
	case first != c.ID && v.Lookup(first).Result != NotFound:
		return Shadowed
	case v.Now.Before(v.DeletionDeadline(c.ID)):
		return Terminating
	case lookup.Result == Found && !lookup.SentAt.Before(cutoff), v.IsRebuilding() && v.HasList():
		return Orphan
	}
	return Unconfirmed
}

func (v surveyor) canRebuildPool(c *cloud.Droplet) bool {
	return v.IsRebuilding() && v.HasList() && !v.quarantinedPools[c.Pool] &&
		inventory.ValidName(c.Pool) == nil && inventory.ValidHostname(c.Name) == nil
}
