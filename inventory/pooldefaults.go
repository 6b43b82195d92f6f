package inventory

import "slices"

// poolDefaultFeatures are the settings that a server gives a new container pool.
var poolDefaultFeatures = []string{
	"pools/backend.health_as_client", "pools/backend.generation_affinity", "pools/policy.stream_drain_deadline",
}

// SupportsPoolDefaults reports whether every live node knows the settings that a new container pool gets.
func (s *State) SupportsPoolDefaults() bool {
	return !slices.ContainsFunc(poolDefaultFeatures, func(feature string) bool { return !s.IsKnownToAll(feature) })
}

// ChecksAsClient reports whether health checks carry the site's name and scheme.
func (b *Backend) ChecksAsClient() bool { return b.HealthAsClient != nil && *b.HealthAsClient }

// HasAffinity reports whether clients stay on one generation, with a cookie that is set only while the pool runs several images. A
// cookie that the operator has named takes its place.
func (b *Backend) HasAffinity() bool {
	hasOwnCookie := b.GenerationCookie != "" || b.StickyCookie != ""
	return b.GenerationAffinity != nil && *b.GenerationAffinity && !hasOwnCookie
}

// KeepsClientsOnGeneration reports whether the pool has either kind of generation cookie.
func (b *Backend) KeepsClientsOnGeneration() bool { return b.GenerationCookie != "" || b.HasAffinity() }

// StreamDrainTime returns the time within which a draining droplet's WebSockets and event streams are closed. It is zero if they keep the
// drain deadline. Sticky clients would only connect to the same droplet again.
func (s *PoolSpec) StreamDrainTime() Duration {
	keepsStreams := s.Backend.StickyCookie != "" || s.Backend.TCPPort != 0
	if keepsStreams || s.Policy.StreamDrainDeadline >= s.Policy.WithDefaults().DrainDeadline {
		return 0
	}
	return s.Policy.StreamDrainDeadline
}
