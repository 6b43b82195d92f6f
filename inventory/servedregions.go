package inventory

import (
	"cmp"
	"slices"
	"strings"
	"sync"
)

// ServedRegion is a region in which a pool has droplets that serve.
type ServedRegion struct {
	Pool, Region string
	Serving      int // droplets

	revisions []Revision // of their records, ascending
}

// servedRegions are made when they are asked for.
type servedRegions struct {
	once sync.Once
	all  []ServedRegion
}

// ServedRegions returns those of pools that serve in more than one, by pool and region. The slice is shared.
func (s *State) ServedRegions() []ServedRegion {
	o := s.WithUpstreams().ordered()
	o.regions.once.Do(func() { o.regions.all = servedRegionsOf(o.sorted) })
	return slices.Clip(o.regions.all)
}

func servedRegionsOf(droplets []*Droplet) []ServedRegion {
	type place struct{ pool, region string }
	found := map[place]*ServedRegion{}
	regions := map[string]int{} // by pool
	for _, d := range droplets {
		if d.Phase != Serving || d.Region == "" {
			continue
		}
		at := place{d.Pool, d.Region}
		if found[at] == nil {
			found[at] = &ServedRegion{Pool: d.Pool, Region: d.Region}
			regions[d.Pool]++
		}
		found[at].Serving++
		found[at].revisions = append(found[at].revisions, d.Mod)
	}
	var all []ServedRegion
	for at, r := range found {
		if regions[at.pool] > 1 {
			slices.Sort(r.revisions)
			all = append(all, *r)
		}
	}
	slices.SortFunc(all, ServedRegion.compare)
	return all
}

func (r ServedRegion) compare(other ServedRegion) int {
	return cmp.Or(strings.Compare(r.Pool, other.Pool), strings.Compare(r.Region, other.Region))
}

// CountUp returns how many of the droplets in each of ServedRegions a node finds up. It looks only at those that the node's report names.
func (s *State) CountUp(n *Node) []int {
	s = s.WithUpstreams()
	regions := s.ServedRegions()
	counts := make([]int, len(regions))
	for i, r := range regions {
		if n.HAProxy == "running" {
			counts[i], _ = slices.BinarySearch(r.revisions, n.AppliedServers()+1)
		}
	}
	for name, server := range n.Servers {
		d := s.Droplets.Get(name)
		if d == nil || d.Phase != Serving {
			continue
		}
		i, isServed := slices.BinarySearchFunc(regions, ServedRegion{Pool: d.Pool, Region: d.Region}, ServedRegion.compare)
		if !isServed {
			continue
		}
		if n.isUsuallyUp(d) {
			counts[i]--
		}
		if server.Health == Up {
			counts[i]++
		}
	}
	return counts
}
