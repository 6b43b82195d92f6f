package warning

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// TestChangedLimit: who sets a limit sees what it comes to on all load balancers, once.
func TestChangedLimit(t *testing.T) {
	var st inventory.State
	st.Nodes.Set("lb-1", &inventory.Node{})
	limited, other := &inventory.Pool{}, &inventory.Pool{}
	limited.Backend.RateLimit, other.Backend.RateLimit = &inventory.RateLimit{Requests: 100}, &inventory.RateLimit{Requests: 100}
	if got := NoteChangedLimit(&st, nil, limited); got != nil {
		t.Errorf("with one load balancer: %v", got)
	}
	st.Nodes.Set("lb-2", &inventory.Node{})
	got := NoteChangedLimit(&st, &inventory.Pool{}, limited)
	const want = "rate limits apply per load balancer: a client may send 100 requests in 10s to one, and 200 across all 2"
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %v", got)
	}
	if got := NoteChangedLimit(&st, other, limited); got != nil {
		t.Errorf("without a change: %v", got)
	}
}
