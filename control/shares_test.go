package control

import (
	"testing"
	"time"
)

// TestSharesBoundAGreedyCaller: a caller that takes all that it may stays within the limits of every minute and of the hour, never stops
// for good, and takes nothing from another share.
func TestSharesBoundAGreedyCaller(t *testing.T) {
	s, began := &Shares{byName: map[string]*share{}}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var sent []time.Time
	now := began
	for now.Sub(began) < time.Hour {
		n, more := s.Left("greedy", now)
		switch {
		case n > 0:
			s.spend(Call{Share: "greedy"}, now)
			sent = append(sent, now)
		case !more.After(now) || more.Sub(now) > time.Minute:
			t.Fatalf("at %s there is more at %s", now, more)
		default:
			now = more
		}
		if i := len(sent) - 1 - sharePerMinute; i >= 0 && sent[len(sent)-1].Sub(sent[i]) < time.Minute {
			t.Fatalf("more than %d requests in the minute before %s", sharePerMinute, now)
		}
	}
	if len(sent) < 2900 || len(sent) > 3000 {
		t.Errorf("%d requests in an hour, want nearly 3000", len(sent))
	}
	if n, _ := s.Left("other", now); n != sharePerMinute {
		t.Errorf("another share has %d left", n)
	}
}
