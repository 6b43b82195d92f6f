package draft

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Candidate is a proposal to remove or replace a droplet.
type Candidate struct {
	*Droplet

	Reason inventory.DropletReason
	Text   string // the reason, for messages
}

// Record returns the candidate's record.
func (c Candidate) Record() *inventory.Droplet { return c.Droplet.Droplet }

// Refresh returns candidates from an earlier version of the pool with this version's droplets.
func (p *Pool) Refresh(candidates []Candidate) []Candidate {
	fresh := slices.Clone(candidates)
	for i, c := range fresh {
		fresh[i].Droplet = p.droplets[c.index]
	}
	return fresh
}

// ReportHeld reports droplets that are kept until an operator confirms their removal.
func (p *Pool) ReportHeld(what, detail, fix string, held []*Droplet) {
	names := make([]string, 0, len(held))
	for _, m := range held {
		names = append(names, m.Name)
	}
	p.Notes.AddPoolCondition(what+" "+p.Name(), condition.FleetHeld, p.Name(), detail, names...).Fix = fix
}

// HasReplacement reports whether a replacement for a droplet has been requested.
func (p *Pool) HasReplacement(d *inventory.Droplet) bool {
	return slices.ContainsFunc(p.droplets, func(m *Droplet) bool { return m.IsStaying() && m.Replaces == d.Name })
}

// IsReplacement reports whether a droplet that is removed for this reason gets a replacement.
func IsReplacement(reason inventory.DropletReason) bool {
	switch reason {
	case inventory.ReasonDown, inventory.ReasonOff, inventory.ReasonOutlier, inventory.ReasonOutdated, inventory.ReasonMisplaced,
		inventory.ReasonExpired:
		return true
	}
	return false
}

// MayBeReplaced reports whether a droplet is established, unprotected and outside failed regions.
func (p *Pool) MayBeReplaced(m *Droplet) bool {
	return m.IsEstablished() && !m.Protected && !p.AwaitsRegion(m)
}
