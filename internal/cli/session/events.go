package session

import doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

// MarkStoredEvents adds the IDs of the stored events to shown.
func (s *Session) MarkStoredEvents(shown *RecentIDs) error {
	events, err := s.Events(&doproxyv1.ListEventsRequest{})
	for _, e := range events {
		shown.Add(e.GetId())
	}
	return err
}

// RecentIDs is a bounded set that evicts its oldest ID.
type RecentIDs struct {
	ids  map[string]bool
	ring []string
	next int
}

// NewRecentIDs returns a set with capacity n.
func NewRecentIDs(n int) *RecentIDs {
	return &RecentIDs{ids: map[string]bool{}, ring: make([]string, n)}
}

// Add inserts id and reports whether it was new.
func (r *RecentIDs) Add(id string) bool {
	if r.ids[id] {
		return false
	}
	delete(r.ids, r.ring[r.next])
	r.ids[id], r.ring[r.next] = true, id
	r.next = (r.next + 1) % len(r.ring)
	return true
}
