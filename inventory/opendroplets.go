package inventory

import "slices"

// IsOpen reports whether a droplet was imported, and its owner has not closed it to its old load balancer yet.
func (s *State) IsOpen(d *Droplet) bool {
	p := s.Pools.Get(d.Pool)
	return p != nil && slices.Contains(p.OpenDroplets, d.ID)
}

// OpenDroplets returns the hostnames of a pool's open droplets.
func (s *State) OpenDroplets(p *Pool) (names []string) {
	if len(p.OpenDroplets) == 0 {
		return nil
	}
	for _, d := range s.PoolDroplets(p.Name) {
		if s.IsOpen(d) {
			names = append(names, d.Name)
		}
	}
	return names
}

// WithoutOpen returns a copy of the pool in which some droplets are not open.
func (p *Pool) WithoutOpen(ids ...int64) *Pool {
	next := *p
	next.OpenDroplets = nil
	for _, id := range p.OpenDroplets {
		if !slices.Contains(ids, id) {
			next.OpenDroplets = append(next.OpenDroplets, id)
		}
	}
	return &next
}

// CloseCommand closes the open droplets of a pool.
func CloseCommand(pool string) string { return "doproxy droplet close --pool " + pool }

// StrandsText says what the deletion of an open droplet does.
const StrandsText = "deleting an open droplet strands the old load balancer, which never learns of replacements"
