package inventory

import (
	"cmp"
	"time"
)

// ManualMaintenance is maintenance that `doproxy maintenance on` began.
type ManualMaintenance struct {
	By    string    `json:"by"` // an identity, such as token:ci
	Since time.Time `json:"since"`
	// StopsWork stops the scheduled jobs and the workers of all pools that share this pool's release.
	StopsWork bool `json:"stops_work,omitempty"`
}

// String says who began the maintenance and when.
func (m *ManualMaintenance) String() string {
	return "begun by " + m.By + " at " + m.Since.UTC().Format(time.RFC3339)
}

// EnablesMaintenance reports whether backend.maintenance.enabled is set. Clients may get the page without it: see Pool.IsInMaintenance.
func (b *Backend) EnablesMaintenance() bool { return b.Maintenance != nil && b.Maintenance.Enabled }

// IsInMaintenance reports whether the pool's clients get its maintenance page, because of a command or of its backend.
func (p *Pool) IsInMaintenance() bool {
	return p.ManualMaintenance != nil || p.Backend.EnablesMaintenance()
}

// WithoutMaintenance returns a copy of the pool as it is once all maintenance has ended.
func (p *Pool) WithoutMaintenance() *Pool {
	opened := *p
	opened.Backend.Maintenance = nil
	opened.ManualMaintenance = nil
	return &opened
}

// WorkStoppedBy returns the pool whose maintenance stops the scheduled jobs and the workers of p, or nil. Of several pools, it returns
// the first by name.
func (s *State) WorkStoppedBy(p *Pool) (stopper *Pool) {
	for other := range s.Pools.Values() {
		stopsWork := other.ManualMaintenance != nil && other.ManualMaintenance.StopsWork
		if !stopsWork || other.releaseSource() != p.releaseSource() {
			continue
		}
		if stopper == nil || other.Name < stopper.Name {
			stopper = other
		}
	}
	return stopper
}

// releaseSource returns the name of the pool that this one is linked to, or else its own.
func (p *Pool) releaseSource() string { return cmp.Or(p.Template.Source(), p.Name) }

// IsStopped reports whether maintenance keeps this worker pool at zero droplets.
func (p *Pool) IsStopped() bool { return p.StoppedSize != nil }

// WithoutStop returns the pool with the size that it has outside maintenance. It is a copy only if the pool is stopped.
func (p *Pool) WithoutStop() *Pool {
	if !p.IsStopped() {
		return p
	}
	resumed := *p
	resumed.Desired = min(max(*p.StoppedSize, p.Min), p.Max)
	resumed.StoppedSize = nil
	return &resumed
}

// IsEndingMaintenance reports whether the leader ends the pool's manual maintenance as soon as its declared checks pass.
func (p *Pool) IsEndingMaintenance() bool {
	if p.ManualMaintenance == nil || p.CheckRun == nil {
		return false
	}
	return p.CheckRun.IsPending && p.CheckRun.EndsMaintenance
}
