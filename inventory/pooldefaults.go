package inventory

import (
	"cmp"
	"time"
)

// defaultStreamDrain is the policy.stream_drain_deadline of a web container without a drain deadline.
const defaultStreamDrain = Duration(30 * time.Second)

// IsWebContainer reports whether the pool runs a container that takes HTTP requests. Its defaults suit web applications.
func (s *PoolSpec) IsWebContainer() bool {
	return s.Template.Container != nil && !s.Worker && s.Backend.TCPPort == 0
}

// ChecksAsClient reports whether health checks carry the site's name and scheme.
func (b *Backend) ChecksAsClient() bool { return b.HealthAsClient != nil && *b.HealthAsClient }

// GenerationAffinity returns backend.generation_affinity, or its default.
func (s *PoolSpec) GenerationAffinity() bool {
	if s.Backend.GenerationAffinity != nil {
		return *s.Backend.GenerationAffinity
	}
	return s.IsWebContainer()
}

// HasAffinity reports whether clients stay on one generation, with a cookie that is set only while the pool runs several images. A
// cookie that the operator has named takes its place.
func (s *PoolSpec) HasAffinity() bool {
	hasOwnCookie := s.Backend.GenerationCookie != "" || s.Backend.StickyCookie != ""
	return s.GenerationAffinity() && !hasOwnCookie
}

// KeepsClientsOnGeneration reports whether the pool has either kind of generation cookie.
func (s *PoolSpec) KeepsClientsOnGeneration() bool {
	return s.Backend.GenerationCookie != "" || s.HasAffinity()
}

// StreamDrainDeadline returns policy.stream_drain_deadline, or its default. A file that sets drain_deadline has chosen how long
// WebSockets may stay.
func (s *PoolSpec) StreamDrainDeadline() Duration {
	if s.IsWebContainer() {
		return cmp.Or(s.Policy.StreamDrainDeadline, s.Policy.DrainDeadline, defaultStreamDrain)
	}
	return cmp.Or(s.Policy.StreamDrainDeadline, s.Policy.WithDefaults().DrainDeadline)
}

// StreamDrainTime returns the time within which a draining droplet's WebSockets and event streams are closed. It is zero if they keep the
// drain deadline. Sticky clients would only connect to the same droplet again.
func (s *PoolSpec) StreamDrainTime() Duration {
	keepsStreams := s.Backend.StickyCookie != "" || s.Backend.TCPPort != 0
	deadline := s.StreamDrainDeadline()
	if keepsStreams || deadline >= s.Policy.WithDefaults().DrainDeadline {
		return 0
	}
	return deadline
}
