package inventory

// RolloutCheck is a request that must succeed after a change.
type RolloutCheck struct {
	Path   string `json:"path"`
	Status string `json:"status,omitempty"`
}

// RolloutChecks returns the pool's declared checks, which replace the probe that doproxy would guess.
func (p *Pool) RolloutChecks() []RolloutCheck { return nil }

// MaxErrorRate returns the share of requests that a change to the pool may fail, from 0 to 1.
func (p *Pool) MaxErrorRate() float64 { return 0.25 }
