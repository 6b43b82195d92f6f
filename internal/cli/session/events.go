package session

import doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"

func (s *Session) MarkStoredEvents(shown *RecentIDs) error {
	events, err := s.Events(&doproxyv1.ListEventsRequest{})
	for _, e := range events {
		shown.Add(e.GetId())
	}
	return err
}

// RecentIDs remembers the last ids, so many.
type RecentIDs struct {
	ids  map[string]bool
	ring []string
	next int
}

func NewRecentIDs(n int) *RecentIDs {
	return &RecentIDs{ids: map[string]bool{}, ring: make([]string, n)}
}

// Add is false when id was there.
func (r *RecentIDs) Add(id string) bool {
	if r.ids[id] {
		return false
	}
	delete(r.ids, r.ring[r.next])
	r.ids[id], r.ring[r.next] = true, id
	r.next = (r.next + 1) % len(r.ring)
	return true
}
